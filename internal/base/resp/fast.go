package resp

// minArgBytes is the least that an argument occupies on the wire: "$0\r\n\r\n".
const minArgBytes = 6

// parseComplete is the parser's fast path. It parses and consumes the RESP array at the start of b, the unread input,
// if all its bytes have arrived and no limit is exceeded. Otherwise it returns nil and consumes nothing, and the
// incremental parser takes over and reports any error. It runs once for each command, so its work is linear in the
// bytes received.
func (p *Parser) parseComplete(b []byte) [][]byte {
	count, at, ok := parseLength(b, 1)
	// The last test keeps a large declared count from allocating memory before the arguments have arrived.
	if !ok || count < 1 || count > p.limits.MaxArgs || count > len(b)/minArgBytes {
		return nil
	}
	// The arguments first point into the read buffer, which will be reused. Once their total size is known, they are
	// copied into one block.
	args := p.shared.args(count)
	total := 0
	for i := range args {
		if at >= len(b) || b[at] != '$' {
			return nil
		}
		length, start, ok := parseLength(b, at+1)
		if !ok || length > p.limits.MaxBulkBytes || length > len(b)-start-2 {
			return nil
		}
		end := start + length
		if b[end] != '\r' || b[end+1] != '\n' {
			return nil
		}
		args[i] = b[start:end]
		total += length
		at = end + 2
	}
	if total > p.limits.MaxCommandBytes {
		return nil
	}
	p.in.consume(at)
	data := p.shared.take(count, total, at, len(b)-at)
	for i, arg := range args {
		start := len(data)
		data = append(data, arg...)
		args[i] = data[start:len(data):len(data)]
	}
	return args
}

const (
	// maxSharedBytes and maxSharedArgs bound the commands that share memory with others. Keeping one of them keeps the
	// memory of all, which is at most sharedCommands times as much.
	maxSharedBytes = 64
	maxSharedArgs  = 4
	sharedCommands = 16
)

// shared is memory for the next commands of a pipeline. Allocating it for each small command would cost more than
// parsing.
type shared struct {
	slices [][]byte
	bytes  []byte
}

// Arena is reusable memory for the arguments of small commands. See [Parser.Lend].
type Arena struct {
	shared
	// lastInput is how many unread bytes the parser had when the arena was last lent.
	lastInput int
}

const (
	// maxArenaBytes is the most input that an Arena grows to hold: a pipeline of about a hundred GETs.
	maxArenaBytes = 4 << 10
	// usualArgBytes is how much input an argument of a small command takes, with its length.
	usualArgBytes = 12
)

// Lend makes the parser allocate the arguments of the next commands from a reusable arena, as far as they fit, so that
// a pipeline of small reads needs no allocation. That lasts until Lend is called with another arena or nil. Lend the
// same arena again only once nothing refers to those arguments any more. It then grows to fit as much input as was
// waiting the last time, up to maxArenaBytes.
func (p *Parser) Lend(arena *Arena) {
	p.shared = shared{}
	if arena == nil {
		return
	}
	if size := max(min(arena.lastInput, maxArenaBytes), maxSharedBytes); len(arena.bytes) < size {
		size = min(max(size, 2*len(arena.bytes)), maxArenaBytes)
		arena.shared = shared{make([][]byte, size/usualArgBytes), make([]byte, size)}
	}
	arena.lastInput = len(p.in.unread())
	p.shared = arena.shared
}

// args returns a slice for the arguments of a command. take then marks its memory as used.
func (s *shared) args(count int) [][]byte {
	if count <= len(s.slices) {
		return s.slices[:count:count]
	}
	return make([][]byte, count)
}

// take returns an empty slice with capacity for the argument bytes of a parsed command, from the preallocated memory if
// it fits. It also marks the count slice headers that args has returned as used. wire is the command's encoded size,
// and left is the size of the buffered input after it. If that suggests a pipeline of similar small commands, take
// preallocates memory for several of them, which saves two allocations for each.
func (s *shared) take(count, bytes, wire, left int) []byte {
	if count <= len(s.slices) {
		s.slices = s.slices[count:]
	}
	var data []byte
	if bytes > 0 && bytes <= len(s.bytes) {
		data, s.bytes = s.bytes[:0:bytes], s.bytes[bytes:]
	} else {
		data = make([]byte, 0, bytes)
	}
	switch {
	case left == 0:
		*s = shared{} // an idle connection must not retain the memory
	case left >= 2*wire && count <= maxSharedArgs && bytes <= maxSharedBytes:
		alike := min(left/wire, sharedCommands)
		if len(s.slices) < count {
			s.slices = make([][]byte, alike*count)
		}
		if len(s.bytes) < bytes {
			s.bytes = make([]byte, alike*bytes)
		}
	}
	return data
}
