package resp

import (
	"bytes"
	"errors"
)

// ReplyParser decodes RESP2 and RESP3 replies from the bytes of a connection. It can resume anywhere within a reply.
// Incomplete aggregates wait on a stack, the outermost first.
//
// Streamed strings and aggregates ("$?", "*?") are refused; no server sends them.
type ReplyParser struct {
	limits ReplyLimits

	in         buffer
	spaceBytes int
	begun      bool // the first bytes were looked at
	failed     error

	stack    []aggregate
	attrs    []Value // Attributes of the value that comes next.
	elements int     // Declared elements of the current reply, together.
	bytes    int     // Bytes of its bulk strings and lines, together.

	bulkKind byte // The kind of the bulk string being received; zero for none.
	bulkLeft int
	data     []byte
}

// aggregate is an array, map, set or push with left elements still missing.
type aggregate struct {
	value      Value
	left       int
	attributes bool // These are not a value, but the attributes of the next one.
}

// NewReplyParser returns a parser for a new connection.
func NewReplyParser(limits ReplyLimits) *ReplyParser {
	limits.check()
	return &ReplyParser{limits: limits}
}

// Space returns at least minBytes (> 0) of memory for the caller to read into, as [Parser.Space] does.
func (p *ReplyParser) Space(minBytes int) []byte {
	space := p.in.space(minBytes)
	p.spaceBytes = len(space)
	return space
}

// Commit adds the first n bytes of the last [ReplyParser.Space] to the input.
func (p *ReplyParser) Commit(n int) {
	checkCommit(n, p.spaceBytes)
	p.spaceBytes = 0
	p.in.commit(n)
}

// Next returns the next reply, in memory that belongs to the caller. An error reply of the server is a reply, too, of
// [KindError]. If more bytes are needed, Next returns [ErrIncomplete]. A [*ProtocolError] or a [*ForeignError] is
// final: close the connection.
func (p *ReplyParser) Next() (Value, error) {
	if p.failed != nil {
		return Value{}, p.failed
	}
	var value Value
	err := p.begin()
	if err == nil {
		value, err = p.next()
	}
	if err != nil && !errors.Is(err, ErrIncomplete) {
		*p = ReplyParser{limits: p.limits, failed: err}
	}
	return value, err
}

// begin checks whether the first bytes from the server are TLS or HTTP, so that a client that has connected to the
// wrong port gets a clear error. It returns [ErrIncomplete] while the bytes could still become "HTTP/". Once the check
// has passed, it does nothing.
func (p *ReplyParser) begin() error {
	if p.begun {
		return nil
	}
	const http = "HTTP/"
	first := p.in.unread()
	switch {
	case len(first) == 0:
		return ErrIncomplete
	case first[0] == tlsAlert:
		return &ForeignError{Protocol: "TLS", Server: true}
	case bytes.HasPrefix(first, []byte(http)):
		return &ForeignError{Protocol: "HTTP", Server: true}
	case bytes.HasPrefix([]byte(http), first):
		return ErrIncomplete
	}
	p.begun = true
	return nil
}

// tlsAlert is the first byte with which a TLS server answers other protocols (RFC 8446, section 5.1). No reply begins
// with it.
const tlsAlert = 21

// Pending reports whether a reply has begun and is not complete, or bytes are waiting.
func (p *ReplyParser) Pending() bool {
	return len(p.stack) > 0 || p.bulkKind != 0 || p.attrs != nil || len(p.in.unread()) > 0
}

// next parses items from the buffered input until a top-level reply is complete, and returns it. Unfinished arrays and
// maps are kept on p.stack instead of the call stack, so that parsing can resume after [ErrIncomplete].
func (p *ReplyParser) next() (Value, error) {
	for {
		value, opened, err := p.item()
		if err != nil {
			return Value{}, err
		}
		if opened {
			continue
		}
		if value, ok := p.attach(value); ok {
			// The limits apply to each reply separately.
			p.elements, p.bytes = 0, 0
			return value, nil
		}
	}
}

// item parses the next RESP item of a reply. It returns a complete value, or sets opened if it has read the header of
// an aggregate or of attributes, whose elements follow. If an earlier call stopped within a bulk string (p.bulkKind is
// set), item resumes there instead of reading a header.
func (p *ReplyParser) item() (value Value, opened bool, err error) {
	if p.bulkKind == 0 {
		line, err := p.line()
		if err != nil {
			return Value{}, false, err
		}
		kind, text := line[0], line[1:]
		switch {
		case isBulkKind(kind):
			null, err := p.beginBulk(kind, text)
			if err != nil || null {
				return p.withAttributes(Value{}), false, err
			}
		case aggregateKinds[kind] != 0 || kind == '|':
			return p.open(kind, text)
		default:
			value, err := scalar(kind, text)
			return p.withAttributes(value), false, err
		}
	}
	value, err = p.bulk()
	if err != nil {
		return Value{}, false, err
	}
	return p.withAttributes(value), false, nil
}

// line consumes the next line of a reply, and returns it without "\r\n". The line has at least its type byte, and is
// valid until the next Space. A line can carry a value, so it counts toward the size limits like a bulk string.
func (p *ReplyParser) line() ([]byte, error) {
	limit := min(p.limits.MaxBulkBytes, p.limits.MaxReplyBytes-p.bytes) + 3 // The kind and the line end.
	unread := p.in.unread()
	line, ok := p.in.line(limit)
	if !ok {
		if len(unread) >= limit {
			return nil, protocolErrorf("too big line in reply")
		}
		return nil, ErrIncomplete
	}
	p.in.consume(len(line) + 1)
	end := len(line) - 1
	if end < 1 || line[end] != '\r' {
		return nil, protocolErrorf("invalid line in reply")
	}
	p.bytes += end - 1
	return line[:end], nil
}

// withAttributes adds the attributes that came before the value.
func (p *ReplyParser) withAttributes(value Value) Value {
	value.Attributes, p.attrs = p.attrs, nil
	return value
}

// aggregateKinds maps first bytes to kinds.
var aggregateKinds = [256]Kind{'*': KindArray, '%': KindMap, '~': KindSet, '>': KindPush}

// firstElems is the most elements for which memory is allocated before they have arrived.
const firstElems = 16

// open handles the header of a RESP array, map, set, push or attribute list ('|'). kind is its type byte, and text is
// its count. Normally it pushes the aggregate on the stack and returns opened, because elements follow. A null array or
// an empty aggregate is returned as a complete value. Attributes are never a value: they annotate the next one.
func (p *ReplyParser) open(kind byte, text []byte) (value Value, opened bool, err error) {
	count, ok := parseInteger(text)
	if ok && count == -1 && kind == '*' {
		return p.withAttributes(Value{}), false, nil
	}
	if !ok || count < 0 || count > int64(p.limits.MaxElements) {
		return Value{}, false, protocolErrorf("invalid multibulk length")
	}
	n := int(count)
	if kind == '%' || kind == '|' {
		n *= 2
	}
	if p.elements += n; p.elements > p.limits.MaxElements {
		return Value{}, false, protocolErrorf("too many elements in reply")
	}
	if len(p.stack) >= p.limits.MaxDepth {
		return Value{}, false, protocolErrorf("reply nested too deeply")
	}
	if kind == '|' {
		if p.attrs != nil {
			return Value{}, false, protocolErrorf("attributes after attributes in reply")
		}
		if n > 0 {
			p.stack = append(p.stack, aggregate{left: n, attributes: true})
		}
		return Value{}, true, nil
	}
	value = p.withAttributes(Value{Kind: aggregateKinds[kind]})
	if n == 0 {
		return value, false, nil
	}
	// A declared count alone must not allocate much memory.
	value.Elems = make([]Value, 0, min(n, firstElems))
	p.stack = append(p.stack, aggregate{value: value, left: n})
	return Value{}, true, nil
}

// attach adds a complete value to the innermost unfinished aggregate. If that completes the aggregate, it is added to
// its own parent in turn. Once the outermost value is complete, attach returns it with ok set. A completed list of
// RESP3 attributes is not an element of its parent: it is saved for the next value.
func (p *ReplyParser) attach(value Value) (reply Value, ok bool) {
	for len(p.stack) > 0 {
		top := &p.stack[len(p.stack)-1]
		top.value.Elems = append(top.value.Elems, value)
		if top.left--; top.left > 0 {
			return Value{}, false
		}
		complete := *top
		*top = aggregate{}
		p.stack = p.stack[:len(p.stack)-1]
		if complete.attributes {
			p.attrs = complete.value.Elems
			return Value{}, false
		}
		value = complete.value
	}
	return value, true
}
