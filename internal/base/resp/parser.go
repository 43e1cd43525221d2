package resp

import "errors"

// Parser decodes commands from the bytes of a connection. It can resume anywhere within a command.
//
// If a command is completely in the buffer, it is copied in one step, with at most two allocations (fast.go). Otherwise
// its arguments are copied to data as their bytes arrive, one after the other, so the buffer stays small whatever the
// size of the command.
//
//	data:   [ SET | key | val.. ]     marks: [3 6]    bulkLeft: 125    argsLeft: 1
//
// Invariant: argsLeft == 0 between commands; inBulk only while argsLeft > 0; data and marks are empty while
// refused is set.
type Parser struct {
	limits Limits

	in         buffer
	shared     shared
	direct     bool // The last Space was memory in data instead of the buffer.
	spaceBytes int  // The length of the last Space.
	failed     error

	argsLeft int  // Arguments of the current command that are not complete.
	argCount int  // All of its arguments.
	inBulk   bool // The header of an argument was read, its bytes and line end not yet.
	bulkLeft int  // Bytes of that argument still to come.
	bytes    int  // Declared sizes of its arguments so far, together.
	data     []byte
	marks    []int32 // Ends of the complete arguments in data.
	refused  *TooLargeError
}

// NewParser returns a parser for a new connection.
func NewParser(limits Limits) *Parser {
	limits.check()
	return &Parser{limits: limits}
}

// SetLimits changes the limits, for example once a client has authenticated. They apply to the lengths that are read
// after that.
func (p *Parser) SetLimits(limits Limits) {
	limits.check()
	p.limits = limits
}

// Space returns at least minBytes (> 0) of memory for the caller to read into. It is valid until the next call of any
// method except [Parser.Commit]. Call it only after [Parser.Next] has returned [ErrIncomplete]: otherwise the buffer
// grows with the waiting commands.
func (p *Parser) Space(minBytes int) []byte {
	space := p.directSpace(minBytes)
	p.direct = space != nil
	if !p.direct {
		space = p.in.space(minBytes)
	}
	p.spaceBytes = len(space)
	return space
}

// directSpace returns memory in the command's own data into which the socket can be read directly, so that the rest of
// a large argument is not copied through the read buffer. The memory ends with the argument, since the bytes after it
// must be parsed. It returns nil if the command is being discarded, if buffered bytes must be consumed first, or if too
// little has arrived or is missing to be worth a separate read.
func (p *Parser) directSpace(minBytes int) []byte {
	received := len(p.data)
	if !p.inBulk || p.refused != nil || len(p.in.unread()) > 0 ||
		p.bulkLeft < directBytes || received < directBytes {
		return nil
	}
	p.data = reserve(p.data, 0, p.expectedBytes())
	end := min(cap(p.data), received+p.bulkLeft)
	if end-received < minBytes {
		return nil
	}
	return p.data[received:end]
}

// Commit adds the first n bytes of the last [Parser.Space] to the input, after the caller has read them from the
// socket. If that memory was part of a large argument, the bytes are already in their final place, and only need to be
// counted.
func (p *Parser) Commit(n int) {
	checkCommit(n, p.spaceBytes)
	p.spaceBytes = 0
	if p.direct {
		p.data = p.data[:len(p.data)+n]
		p.bulkLeft -= n
		return
	}
	p.in.commit(n)
}

// Next returns the arguments of the next command. There is at least one, and the memory belongs to the caller. Commands
// without arguments are skipped, as in Redis.
//
// It returns [ErrIncomplete] when more bytes are needed. A [*TooLargeError] reports a command that was discarded;
// Next may be called again. Any other error, a [*ProtocolError] or a [*ForeignError], is final: every later call
// returns it.
func (p *Parser) Next() ([][]byte, error) {
	if p.failed != nil {
		return nil, p.failed
	}
	args, err := p.next()
	if err != nil && isFinal(err) {
		*p = Parser{limits: p.limits, failed: err}
	}
	return args, err
}

// isFinal reports whether the connection's input cannot be parsed any further after err. The parser can continue only
// after incomplete input, and after an oversized command, which it has skipped.
func isFinal(err error) bool {
	if errors.Is(err, ErrIncomplete) {
		return false
	}
	var tooLarge *TooLargeError
	return !errors.As(err, &tooLarge)
}

// Pending reports whether a command has begun and is not complete. If the connection ends now, it was cut off.
func (p *Parser) Pending() bool { return p.argsLeft > 0 || len(p.in.unread()) > 0 }

// HeldBytes returns how much memory the buffer and the incomplete command take.
func (p *Parser) HeldBytes() int { return cap(p.in.data) + cap(p.data) + 4*cap(p.marks) }

// ComingBytes returns by how much the memory of the incomplete command will exceed [Parser.HeldBytes]: for the slices
// of its arguments, and for the input of the next read. A large argument counts whole once a part of it has arrived.
// Before that, a client may declare a length and send nothing.
func (p *Parser) ComingBytes() int {
	if p.argsLeft == 0 || p.refused != nil {
		return 0
	}
	capacity := cap(p.data)
	if capacity-len(p.data) < max(cap(p.in.data), minBufferBytes) { // the next read may fill it
		filled := max(capacity, len(p.data)+min(len(p.data), minBufferBytes))
		capacity = max(capacity, min(2*filled, p.expectedBytes()))
	}
	isUnderWay := p.inBulk && p.bulkLeft >= directBytes && len(p.data) >= directBytes
	switch {
	case !isUnderWay:
	case p.argsLeft-1 > fewArgs:
		capacity = max(capacity, len(p.data)+p.bulkLeft)
	default:
		capacity = max(capacity, p.expectedBytes())
	}
	return capacity - cap(p.data) + len(p.marks)*ArgBytes
}

// Declared returns the number of arguments of the incomplete command, and the bytes of those that have begun.
func (p *Parser) Declared() (args, bytes int) { return p.argCount, p.bytes }

// Skipping reports whether the incomplete command is too large, so that its further input is discarded.
func (p *Parser) Skipping() bool { return p.refused != nil }

// BufferBytes returns the part of [Parser.HeldBytes] that the buffer takes.
func (p *Parser) BufferBytes() int { return cap(p.in.data) }

// BufferedBytes returns the number of bytes in the buffer that are not parsed yet.
func (p *Parser) BufferedBytes() int { return len(p.in.unread()) }

// ShrinkBuffer replaces a buffer of more than keptBytes by a copy of its unread bytes, if those are few. The next
// [Parser.Space] then allocates one of the first size.
func (p *Parser) ShrinkBuffer(keptBytes int) {
	unread := p.in.unread()
	p.in.want = 0
	if cap(p.in.data) > keptBytes && len(unread) <= minBufferBytes/2 {
		p.in.data, p.in.read = append([]byte(nil), unread...), 0
	}
}

// PendingBytes returns the number of bytes that were received and not returned as commands.
func (p *Parser) PendingBytes() int { return len(p.in.unread()) + len(p.data) }

// next parses the next command from the buffered input. Between commands, it handles an inline command, or tries the
// fast path for a RESP array that has arrived completely. Otherwise it parses one argument after the other, and keeps
// its state in p, so that it can resume after [ErrIncomplete]. The first loop skips empty commands.
func (p *Parser) next() ([][]byte, error) {
	for p.argsLeft == 0 {
		unread := p.in.unread()
		if len(unread) == 0 {
			return nil, ErrIncomplete
		}
		if unread[0] != '*' {
			args, err := p.inline()
			if err != nil || len(args) > 0 {
				return args, err
			}
			continue
		}
		if args := p.parseComplete(unread); args != nil {
			return args, nil
		}
		if err := p.beginCommand(); err != nil {
			return nil, err
		}
	}
	for p.argsLeft > 0 {
		if err := p.argument(); err != nil {
			return nil, err
		}
	}
	return p.endCommand()
}

// header consumes the header line of a RESP array or bulk string, such as "$128\r\n", and returns its number. kind is
// the expected first byte, and name is Redis's word for it in errors. It returns [ErrIncomplete] until the line has
// arrived. A line that is too long for any number is an error, so that a client cannot make the buffer grow.
func (p *Parser) header(kind byte, name string) (int64, error) {
	if unread := p.in.unread(); len(unread) > 0 && unread[0] != kind {
		return 0, unexpected(kind, unread[0])
	}
	line, ok := p.in.line(maxHeaderBytes)
	if !ok {
		if len(p.in.unread()) >= maxHeaderBytes {
			return 0, protocolErrorf("invalid %s length", name)
		}
		return 0, ErrIncomplete
	}
	n, ok := int64(0), false
	if end := len(line) - 1; end > 0 && line[end] == '\r' {
		n, ok = parseInteger(line[1:end])
	}
	if !ok {
		return 0, protocolErrorf("invalid %s length", name)
	}
	p.in.consume(len(line) + 1)
	return n, nil
}

// beginCommand parses the array header "*<count>\r\n" of a command. A command with more than MaxArgs arguments is
// skipped, and the connection stays usable. If even its smallest possible encoding exceeds MaxSkipBytes, that is a
// protocol error.
func (p *Parser) beginCommand() error {
	count, err := p.header('*', "multibulk")
	if err != nil {
		return err
	}
	if count > int64(max(p.limits.MaxArgs, p.limits.MaxSkipBytes/minArgBytes)) {
		return &ProtocolError{Message: "invalid multibulk length", TooLarge: true}
	}
	// A negative count is an empty command, as in Redis.
	p.argsLeft = int(max(count, 0))
	p.argCount = p.argsLeft
	if p.argCount > p.limits.MaxArgs {
		p.refuse(TooLargeError{Arg: -1, Args: p.argCount, LimitArgs: p.limits.MaxArgs})
	}
	return nil
}

// argument continues to parse the current bulk string of a command. It moves the bytes that have arrived from the read
// buffer to p.data, or drops them if the command is being skipped as too large. It returns nil once the argument is
// complete, and [ErrIncomplete] if more input is needed.
func (p *Parser) argument() error {
	if !p.inBulk {
		if err := p.beginBulk(); err != nil {
			return err
		}
	}
	if unread := p.in.unread(); p.bulkLeft > 0 && len(unread) > 0 {
		chunk := unread[:min(p.bulkLeft, len(unread))]
		if p.refused == nil {
			if p.data == nil { // the command is incomplete, so all input belongs to it
				p.data = make([]byte, 0, min(len(unread), p.expectedBytes()))
			}
			p.data = append(reserve(p.data, len(chunk), p.expectedBytes()), chunk...)
		} else if p.argsLeft == p.argCount {
			p.refused = p.refused.withName(chunk)
		}
		p.bulkLeft -= len(chunk)
		p.in.consume(len(chunk))
	}
	end := p.in.unread()
	if p.bulkLeft > 0 || len(end) < 2 {
		return ErrIncomplete
	}
	// Redis skips these two bytes unchecked. They are checked here, because a wrong length would otherwise turn the
	// rest of a value into commands.
	if end[0] != '\r' || end[1] != '\n' {
		return protocolErrorf("expected a line end after the bulk")
	}
	p.in.consume(2)
	if p.refused == nil {
		p.marks = append(p.marks, int32(len(p.data))) // see maxDeclaredBytes
	}
	p.inBulk = false
	p.argsLeft--
	return nil
}

// beginBulk parses the header "$<length>\r\n" of an argument, and checks the size limits before any of its bytes are
// stored. If the argument or the command is too large, the rest of the command is skipped, so that the client gets an
// error and keeps its connection. Beyond MaxSkipBytes it is a protocol error, which closes the connection.
func (p *Parser) beginBulk() error {
	length, err := p.header('$', "bulk")
	if err != nil {
		return err
	}
	most := p.limits.MaxBulkBytes
	if length < 0 || length > int64(max(most, p.limits.MaxSkipBytes)) {
		return &ProtocolError{Message: "invalid bulk length", TooLarge: length > 0}
	}
	p.inBulk = true
	p.bulkLeft = int(length)
	p.bytes += p.bulkLeft
	if p.refused == nil {
		switch {
		case p.bulkLeft > most:
			p.refuse(TooLargeError{Arg: p.argCount - p.argsLeft, Bytes: p.bulkLeft, LimitBytes: most})
		case p.bytes > p.limits.MaxCommandBytes:
			p.refuse(TooLargeError{Arg: -1, LimitBytes: p.limits.MaxCommandBytes})
		}
	}
	if p.refused != nil && p.bytes > p.limits.MaxSkipBytes {
		return &ProtocolError{Message: "invalid bulk length", TooLarge: true}
	}
	return nil
}

// refuse discards the current command: what was received of it, and what follows.
func (p *Parser) refuse(why TooLargeError) {
	if p.refused = &why; len(p.marks) > 0 {
		p.refused = p.refused.withName(p.data[:p.marks[0]])
	}
	p.data, p.marks = nil, nil
}

// fewArgs is the most remaining arguments for which [Parser.expectedBytes] estimates their sizes.
const fewArgs = 8

// expectedBytes estimates the total size of the current command's arguments, so that p.data can be allocated with
// little copying or waste. It adds the rest of the current argument and a small guess for each later one. If many
// arguments are missing it returns the limit, so that p.data grows geometrically.
func (p *Parser) expectedBytes() int {
	const argGuessBytes = 64
	later := p.argsLeft - 1
	if later > fewArgs {
		return p.limits.MaxCommandBytes
	}
	return len(p.data) + p.bulkLeft + later*argGuessBytes
}

// endCommand finishes a command that was parsed incrementally, and resets the parser for the next one. It slices the
// received bytes into arguments at the recorded end offsets (marks), without spare capacity, so that an append to one
// argument cannot overwrite the next. For a command that was skipped as too large it returns the [TooLargeError].
func (p *Parser) endCommand() ([][]byte, error) {
	data, marks, refused, bytes := p.data, p.marks, p.refused, p.bytes
	p.data, p.marks, p.refused = nil, marks[:0], nil
	p.argCount, p.bytes = 0, 0
	if cap(marks) > keptMarks {
		p.marks = nil
	}
	if refused != nil {
		// The size of the whole command is known only now.
		if refused.Arg < 0 {
			refused.Bytes = bytes
		}
		return nil, refused
	}
	if data == nil {
		data = []byte{} // All arguments are empty, and an empty argument is not a missing one.
	}
	args := make([][]byte, len(marks))
	start := int32(0)
	for i, end := range marks {
		args[i] = data[start:end:end]
		start = end
	}
	return args, nil
}
