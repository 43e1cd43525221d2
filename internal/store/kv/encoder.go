package kv

import (
	"bytes"
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/respreply"
)

const (
	// maxEncodedValues is the expected size up to which a brief read encodes its reply. A larger reply is charged in
	// advance instead, so that a read which lacks the memory becomes a long read before it has done any work.
	maxEncodedValues = 1 << 14
	// pieceBytes is how much an encoder collects before it charges and copies it.
	pieceBytes = 32 << 10
)

// encoder is the [command.Sink] of a brief read. It builds a [command.Spooled] reply that is all in memory, which takes
// a few allocations instead of one for each element.
type encoder struct {
	meter *meter
	// The elements are in pieces, followed by buffer. The header is added last, when their number is known.
	pieces [][]byte
	buffer *resp.Writer
	added  int
}

// beginEncoding reports whether the elements of the current reply go to t.encoder, and prepares that if so. Encoding
// holds large values twice, so it is only for reads that become long reads when their memory is short.
func (t *tx) beginEncoding(expected int) bool {
	if t.mode != modeRead || t.meter.granted == 0 || expected > maxEncodedValues {
		return false
	}
	encoding := cmp.Or(t.op.Encoding, t.encoding)
	if encoding == command.NoEncoding || !t.op.MaySpool() {
		return false
	}
	if t.encoder == nil {
		t.encoder = &encoder{buffer: resp.NewWriter(nil, resp.Protocol2)}
	}
	t.encoder.meter = &t.meter
	respreply.SetEncoding(t.encoder.buffer, encoding)
	return true
}

// Emit implements [command.Sink].
func (e *encoder) Emit(kind command.ReplyKind, element command.Reply) {
	if e.beginElement(kind, valueBytes(&element)) {
		respreply.Write(e.buffer, &element, func(err *katakv.Error) { e.buffer.Error(err.Error()) })
	}
}

// EmitBulk implements [command.Sink].
func (e *encoder) EmitBulk(kind command.ReplyKind, element []byte) {
	if e.beginElement(kind, len(element)) {
		e.buffer.Bulk(element)
	}
}

// beginElement makes room for an element of about n bytes. It returns false if the command lacks the memory.
func (e *encoder) beginElement(kind command.ReplyKind, n int) bool {
	if e.buffer.Len()+n > pieceBytes {
		// A piece is charged together with its copy in the finished reply.
		if !e.meter.hold(2*e.buffer.Len()) || !e.meter.fits(2*n) {
			return false
		}
		e.pieces = append(e.pieces, bytes.Clone(e.buffer.Bytes()))
		e.buffer.Reset()
	}
	respreply.BeginElement(e.buffer, kind, e.added)
	e.added++
	return true
}

// finish replaces a command's reply by its encoded form, unless the command has failed or emitted nothing.
func (e *encoder) finish(reply *command.Reply) {
	if n := e.buffer.Len(); e.added > 0 && reply.Err == nil && e.meter.hold(n) {
		respreply.Header(e.buffer, reply.Kind, e.added)
		last, header := e.buffer.Bytes()[:n], e.buffer.Bytes()[n:]
		parts := append(append(make([][]byte, 0, 2), header), e.pieces...)
		*reply = command.Spooled{Head: bytes.Join(append(parts, last), nil)}.Reply()
	}
	e.pieces, e.added = nil, 0
	e.buffer.Reset()
}
