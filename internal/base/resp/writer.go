package resp

import (
	"math"
	"strconv"
	"weak"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
)

// The versions of the protocol, as HELLO names them.
const (
	Protocol2 = 2
	Protocol3 = 3
)

// Writer appends replies to a byte slice, in the protocol of its connection. For types that RESP2 does not have, it
// writes what Redis sends to RESP2 clients. After the header of an aggregate, write as many replies as the header says.
type Writer struct {
	protocol     int
	resp2Modules bool
	buf          []byte
	peak         int // the highest length of buf before a Discard
	refusal      *katakv.Error
	// released is the last large buffer, until the garbage collector frees it.
	released weak.Pointer[[]byte]
}

// NewWriter returns a writer for Protocol2 or Protocol3. It appends to buf, which it owns from then on and which may be
// nil.
func NewWriter(buf []byte, protocol int) *Writer {
	w := &Writer{buf: buf}
	w.SetProtocol(protocol)
	return w
}

// SetProtocol changes the protocol for the replies that follow.
func (w *Writer) SetProtocol(protocol int) {
	invariant.Check(protocol == Protocol2 || protocol == Protocol3, "writer of RESP%d", protocol)
	w.protocol = protocol
}

// Protocol returns Protocol2 or Protocol3.
func (w *Writer) Protocol() int { return w.protocol }

// SetRESP2Modules makes [Writer.ModuleProtocol] return Protocol2 in either protocol.
func (w *Writer) SetRESP2Modules(on bool) { w.resp2Modules = on }

// ModuleProtocol returns the protocol that determines the shape of JSON and search replies.
func (w *Writer) ModuleProtocol() int {
	if w.resp2Modules {
		return Protocol2
	}
	return w.protocol
}

// Bytes returns what was written since the last [Writer.Reset]. It is valid until the next write or reset.
func (w *Writer) Bytes() []byte { return w.buf }

// Len returns the length of [Writer.Bytes].
func (w *Writer) Len() int { return len(w.buf) }

// HeldBytes returns the size of the buffer.
func (w *Writer) HeldBytes() int { return cap(w.buf) }

// Peak returns the highest [Writer.Len] since the last [Writer.Reset].
func (w *Writer) Peak() int { return max(w.peak, len(w.buf)) }

// Free releases the part of the buffer that is not in use.
func (w *Writer) Free() { w.buf = append([]byte(nil), w.buf...) }

// Reset removes what was written. It keeps the memory, unless that has grown large.
func (w *Writer) Reset() {
	if cap(w.buf) > maxRetainedBytes {
		w.released, w.buf = weak.Make(new(w.buf)), nil
	}
	w.buf, w.peak = w.buf[:0], 0
}

// reclaim is called before n bytes are written. If they need a large buffer, it takes the released one back, unless
// that is far too large. So a series of large replies allocates once in each cycle of the garbage collector.
func (w *Writer) reclaim(n int) {
	needed := len(w.buf) + n
	if needed <= max(cap(w.buf), maxRetainedBytes) {
		return
	}
	if old := w.released.Value(); old != nil && needed <= cap(*old) && cap(*old) <= 2*needed {
		w.buf, *old = append((*old)[:0], w.buf...), nil
	}
}

// Discard removes the first n bytes, which have been sent.
func (w *Writer) Discard(n int) {
	w.peak = w.Peak()
	w.buf = w.buf[:copy(w.buf, w.buf[n:])]
}

// NoteRefusal notes that the current reply contains a refusal at a limit. The note survives [Writer.Reset], since a
// long reply is sent in parts.
func (w *Writer) NoteRefusal(err *katakv.Error) { w.refusal = err }

// TakeRefusal removes and returns the last noted refusal, or nil.
func (w *Writer) TakeRefusal() (err *katakv.Error) {
	err, w.refusal = w.refusal, nil
	return err
}

// Raw appends encoded replies.
func (w *Writer) Raw(b []byte) {
	w.reclaim(len(b))
	w.buf = append(w.buf, b...)
}

// SimpleString writes s, such as "OK". Line breaks become spaces.
func (w *Writer) SimpleString(s string) { w.line('+', s) }

// Error writes an error reply; message begins with its prefix, such as "ERR". Line breaks become spaces.
func (w *Writer) Error(message string) { w.line('-', message) }

// line writes a reply of one line. It replaces line breaks, because text from outside could otherwise forge replies.
func (w *Writer) line(kind byte, s string) {
	w.buf = append(w.buf, kind)
	for i := range len(s) {
		c := s[i]
		if c == '\r' || c == '\n' {
			c = ' '
		}
		w.buf = append(w.buf, c)
	}
	w.buf = append(w.buf, '\r', '\n')
}

// Int writes an integer.
func (w *Writer) Int(n int64) {
	w.buf = append(w.buf, ':')
	w.buf = strconv.AppendInt(w.buf, n, 10)
	w.buf = append(w.buf, '\r', '\n')
}

// Bulk writes a bulk string of any bytes. A nil slice is an empty string; see [Writer.Null].
func (w *Writer) Bulk(b []byte) {
	w.reclaim(len(b))
	w.buf = appendBulk(w.buf, b)
}

// BulkHeader begins a bulk string whose n bytes and line end the caller sends itself.
func (w *Writer) BulkHeader(n int) { w.buf = appendHeader(w.buf, '$', n) }

// BulkString is [Writer.Bulk] for a string.
func (w *Writer) BulkString(s string) { w.buf = appendBulk(w.buf, s) }

// Null writes the absence of a value.
func (w *Writer) Null() {
	if w.protocol == Protocol2 {
		w.buf = append(w.buf, "$-1\r\n"...)
		return
	}
	w.buf = append(w.buf, "_\r\n"...)
}

// NullArray writes a null array. RESP2 encodes it differently from a null string, while RESP3 has only one null.
func (w *Writer) NullArray() {
	if w.protocol == Protocol2 {
		w.buf = append(w.buf, "*-1\r\n"...)
		return
	}
	w.Null()
}

// ArrayHeader begins an array of n replies.
func (w *Writer) ArrayHeader(n int) { w.header('*', '*', n, 1) }

// MapHeader begins a map of n pairs: key, value, key, value. RESP2 has an array of 2n instead.
func (w *Writer) MapHeader(n int) { w.header('%', '*', n, 2) }

// SetHeader begins a set of n replies; an array in RESP2.
func (w *Writer) SetHeader(n int) { w.header('~', '*', n, 1) }

// PushHeader begins a push message of n elements, the first of which is its kind. In RESP2 it is an array.
func (w *Writer) PushHeader(n int) { w.header('>', '*', n, 1) }

// header writes the header of an aggregate with n elements. kind3 and kind2 are its type bytes in RESP3 and RESP2.
// RESP2 has only arrays, so there each element counts as perElement replies: two for a pair of a map.
func (w *Writer) header(kind3, kind2 byte, n, perElement int) {
	if n < 0 {
		// Check is called only on failure, because its arguments would be allocated for every reply.
		invariant.Check(false, "aggregate of %d replies", n)
	}
	if w.protocol == Protocol2 {
		w.buf = appendHeader(w.buf, kind2, n*perElement)
		return
	}
	w.buf = appendHeader(w.buf, kind3, n)
}

// Bool writes a truth value; 1 or 0 in RESP2.
func (w *Writer) Bool(b bool) {
	switch {
	case w.protocol == Protocol2 && b:
		w.Int(1)
	case w.protocol == Protocol2:
		w.Int(0)
	case b:
		w.buf = append(w.buf, "#t\r\n"...)
	default:
		w.buf = append(w.buf, "#f\r\n"...)
	}
}

// Double writes a floating-point number in the fewest digits that read back the same; a bulk string in RESP2.
func (w *Writer) Double(f float64) {
	var scratch [32]byte
	text := appendDouble(scratch[:0], f)
	if w.protocol == Protocol2 {
		w.Bulk(text)
		return
	}
	w.buf = append(w.buf, ',')
	w.buf = append(w.buf, text...)
	w.buf = append(w.buf, '\r', '\n')
}

// DoubleText writes a floating-point number that is already formatted.
func (w *Writer) DoubleText(text string) {
	if w.protocol == Protocol2 {
		w.BulkString(text)
		return
	}
	w.line(',', text)
}

// appendDouble appends the shortest text that parses back to f, with RESP's spelling of infinity and NaN.
func appendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, 64)
}

// Verbatim writes text to be shown to a person as it is; format is three bytes, "txt" or "mkd". It is a bulk
// string in RESP2.
func (w *Writer) Verbatim(format, text string) {
	if len(format) != verbatimFormatBytes {
		invariant.Check(false, "verbatim format %q", format)
	}
	if w.protocol == Protocol2 {
		w.BulkString(text)
		return
	}
	w.buf = appendHeader(w.buf, '=', len(format)+1+len(text))
	w.buf = append(w.buf, format...)
	w.buf = append(w.buf, ':')
	w.buf = append(w.buf, text...)
	w.buf = append(w.buf, '\r', '\n')
}

// verbatimFormatBytes is the length of the format before a verbatim string's colon.
const verbatimFormatBytes = 3
