package pubsub

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
)

// minSharedPayloadBytes is the size from which the encodings of a message share its payload. A smaller one is cheaper
// to copy.
const minSharedPayloadBytes = 1 << 10

// pushFramingBytes is enough for the type and the lengths of a push, so that its buffer need not grow.
const pushFramingBytes = 48

// output is an encoded push, which may be in the queues of many connections, or the replies of one. Only holders
// changes after it was queued.
type output struct {
	data []byte
	// tail, unless nil, is sent after data. Several outputs may have the same tail.
	tail    *output
	isReply bool
	// hash is the key in [Budget.interned], or zero.
	hash uint64
	// holders counts the queue entries that refer to a push, or the queued pushes that refer to a tail.
	holders atomic.Int32
}

// size returns how many bytes are sent.
func (o *output) size() int {
	if o.tail == nil {
		return len(o.data)
	}
	return len(o.data) + len(o.tail.data)
}

func (o *output) appendTo(dst []byte) []byte {
	dst = append(dst, o.data...)
	if o.tail != nil {
		dst = append(dst, o.tail.data...)
	}
	return dst
}

// encodings is the [channels.Message.Cache] of a published message.
type encodings struct {
	// byProtocol has the pushes for the subscribers of one channel or pattern.
	kind       channels.Kind
	pattern    string
	byProtocol [2]*output
	// payload is the tail of all pushes of a large message.
	payload *output
}

// pushOf returns a published message as subscribers with this RESP version receive it: its type, the matching pattern
// for a pattern subscription, the channel and the payload. Subscribers of the same name share the result.
func pushOf(m *channels.Message, protocol int) *output {
	e, cached := m.Cache.(*encodings)
	if !cached {
		e = new(encodings)
		m.Cache = e
	}
	if e.kind != m.Kind || e.pattern != m.Pattern {
		*e = encodings{kind: m.Kind, pattern: m.Pattern, payload: e.payload}
	}
	push := &e.byProtocol[protocol&1]
	if *push == nil {
		*push = e.encode(m, protocol)
	}
	return *push
}

func (e *encodings) encode(m *channels.Message, protocol int) *output {
	isShared := len(m.Data) >= minSharedPayloadBytes
	size := pushFramingBytes + len(m.Pattern) + len(m.Channel)
	if !isShared {
		size += len(m.Data)
	}
	w := resp.NewWriter(make([]byte, 0, size), protocol)
	elements := 3
	if m.Kind == channels.Pattern {
		elements++
	}
	w.PushHeader(elements)
	w.BulkString([...]string{"message", "smessage", "pmessage"}[m.Kind])
	if m.Kind == channels.Pattern {
		w.BulkString(m.Pattern)
	}
	w.BulkString(m.Channel)
	if !isShared {
		w.Bulk(m.Data)
		return &output{data: w.Bytes()}
	}
	if e.payload == nil {
		const framingBytes = 16
		payload := resp.NewWriter(make([]byte, 0, len(m.Data)+framingBytes), protocol)
		payload.Bulk(m.Data)
		e.payload = &output{data: payload.Bytes()}
	}
	return &output{data: w.Bytes(), tail: e.payload}
}
