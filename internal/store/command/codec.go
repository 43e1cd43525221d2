package command

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Nodes forward an operation in a binary form, which holds the database and the arguments as the client sent them:
//
//	+----------+---------------------------+-----------------+-----------------+
//	| database | [retention, request id]   | count (uvarint) | argument *count |
//	| 1 B      | see request_id.go         | 1..3 B          | uvarint + bytes |
//	+----------+---------------------------+-----------------+-----------------+
//
// An operation with [Operation.NoTouch] begins with the byte noTouchMark, and a dated read with the byte dated. One
// that reports the reads of its scripts has the byte reportsReads, and one that may use any slot of its shard the byte
// anySlot. The byte limitsReplies stands for [Operation.LimitsReplies], and encodedMark precedes the byte of an
// [Operation.Encoding]. They come in this order.
//
// The highest bit of the database byte says that a request id follows. The next bit says that the access rules for its
// scripts (uvarint + bytes) come before the count, and the third one that the operation is internal.
const (
	requestIDMark = 0x80
	rulesMark     = 0x40
	internalMark  = 0x20
	allMarks      = requestIDMark | rulesMark | internalMark

	noTouchMark, dated, reportsReads, anySlot = 0x1f, 0x1e, 0x1d, 0x1c // no database has these numbers
	encodedMark, limitsReplies                = 0x1b, 0x1a
)

// ErrMalformed is wrapped by every decoding error of this package.
var ErrMalformed = errors.New("malformed encoding")

// ErrInvalidOperation is wrapped by the error for an operation whose encoding is intact, but which this program cannot
// execute, such as an unknown command.
var ErrInvalidOperation = errors.New("invalid operation")

// AppendOperation appends the binary form in which op is forwarded to another node, and returns the extended slice,
// which does not alias op. Some options are optional prefix bytes, whose values are not database
// numbers. The others are flags in the high bits of the database byte.
func AppendOperation(dst []byte, op *Operation) []byte {
	if op.NoTouch {
		dst = append(dst, noTouchMark)
	}
	if op.Dated {
		dst = append(dst, dated)
	}
	if op.ReportsReads {
		dst = append(dst, reportsReads)
	}
	if op.AnySlot {
		dst = append(dst, anySlot)
	}
	if op.LimitsReplies {
		dst = append(dst, limitsReplies)
	}
	if op.Encoding != NoEncoding {
		dst = append(dst, encodedMark, byte(op.Encoding))
	}
	at := len(dst)
	dst = append(dst, op.DB)
	if op.Idempotent != nil {
		dst[at] |= requestIDMark
		dst = appendRequestID(dst, op.Idempotent)
	}
	if op.Internal {
		dst[at] |= internalMark
	}
	if len(op.ScriptRules) > 0 {
		dst[at] |= rulesMark
		dst = AppendBytes(dst, op.ScriptRules)
	}
	dst = binary.AppendUvarint(dst, uint64(len(op.Args)))
	for _, arg := range op.Args {
		dst = AppendBytes(dst, arg)
	}
	return dst
}

// DecodeOperation decodes and validates one forwarded operation from the start of data, and returns the bytes after it.
// The operation aliases data. Errors wrap [ErrMalformed]. An error also wraps [ErrInvalidOperation] if the encoding is
// intact but this program cannot execute the command. Then rest is valid, so that the caller can reject the request
// without closing the connection, and op has its arguments but perhaps no Spec.
func DecodeOperation(data []byte) (op Operation, rest []byte, err error) {
	op, rest, err = DecodeUnresolved(data)
	if err != nil {
		return op, nil, err
	}
	resolved, refusal := newOperation(op.Args)
	if refusal != nil {
		err = Malformed("command %s: %v", syntax.Printable(op.Args[0]), refusal)
	} else {
		op.Spec, op.Args, op.Wait = resolved.Spec, resolved.Args, resolved.Wait
		err = op.Check()
	}
	if err != nil {
		err = fmt.Errorf("%w: %w", ErrInvalidOperation, err)
	}
	return op, rest, err
}

// DecodeUnresolved is [DecodeOperation] for a caller that resolves and validates the command itself. op has no Spec.
func DecodeUnresolved(data []byte) (op Operation, rest []byte, err error) {
	isNoTouch, data := takeMark(data, noTouchMark)
	isDated, data := takeMark(data, dated)
	reports, data := takeMark(data, reportsReads)
	usesAnySlot, data := takeMark(data, anySlot)
	isLimited, data := takeMark(data, limitsReplies)
	encoding, data := takeEncoding(data)
	if len(data) < 2 || data[0]&^allMarks > slot.Indexes {
		return op, nil, Malformed("operation of %d bytes", len(data))
	}
	var idempotent *Idempotent
	var rules []byte
	database, marks := data[0]&^allMarks, data[0]
	data = data[1:]
	if marks&requestIDMark != 0 {
		if idempotent, data, err = takeRequestID(data); err != nil {
			return op, nil, err
		}
	}
	if marks&rulesMark != 0 {
		var ok bool
		if rules, data, ok = TakeBytes(data, katakv.MaxCommandBytes); !ok {
			return op, nil, Malformed("rules with %d bytes left", len(data))
		}
	}
	count, data, ok := takeCount(data)
	if !ok || count == 0 || count > len(data) { // each takes a byte at least
		return op, nil, Malformed("number of arguments in %d bytes", len(data))
	}
	args := make([][]byte, count)
	for i := range args {
		if args[i], data, ok = TakeBytes(data, len(data)); !ok {
			return op, nil, Malformed("argument with %d bytes left", len(data))
		}
	}
	op.Args, op.LimitsReplies = args, isLimited
	op.DB, op.Idempotent, op.ScriptRules, op.Internal = database, idempotent, rules, marks&internalMark != 0
	op.NoTouch, op.Dated, op.ReportsReads, op.AnySlot, op.Encoding = isNoTouch, isDated, reports, usesAnySlot, encoding
	return op, data, nil
}

// takeMark removes a byte from the front of data if it is there.
func takeMark(data []byte, mark byte) (found bool, rest []byte) {
	if len(data) > 0 && data[0] == mark {
		return true, data[1:]
	}
	return false, data
}

// takeEncoding removes encodedMark and a known encoding from the front of data if they are there.
func takeEncoding(data []byte) (e Encoding, rest []byte) {
	if len(data) > 1 && data[0] == encodedMark && data[1] >= byte(RESP2) && data[1] <= byte(RESP3WithRESP2Modules) {
		return Encoding(data[1]), data[2:]
	}
	return NoEncoding, data
}

// Check returns an error if an operation from another node has a key that is too long, is a write with
// [Operation.Dated], or has a request id that is invalid or not allowed for this command. Dated is only for reads: it
// asks since which shard version their keys are unchanged. Errors wrap [ErrMalformed].
func (op *Operation) Check() error {
	for i := range op.NumKeys() {
		if key := op.Key(i); len(key) > katakv.MaxKeyBytes {
			return Malformed("key of %d bytes", len(key))
		}
	}
	if op.Dated && op.Writes() {
		return Malformed("dated write")
	}
	if op.Encoding != NoEncoding && !op.MaySpool() && !op.Spec.Flags.Has(SpecScript) {
		return Malformed("%s with an encoding", op.Spec.FullName())
	}
	return checkRequestID(op)
}

// AppendBytes appends the length of b, then b.
func AppendBytes(dst, b []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// TakeBytes reads a length and that many bytes, at most limit. The result has no spare capacity, so that an append
// cannot overwrite the rest of data.
func TakeBytes(data []byte, limit int) (b, rest []byte, ok bool) {
	n, data, ok := TakeUvarint(data)
	if !ok || n > uint64(limit) || n > uint64(len(data)) {
		return nil, nil, false
	}
	return data[:n:n], data[n:], true
}

// takeCount reads a number of elements, at most MaxCommandArgs.
func takeCount(data []byte) (n int, rest []byte, ok bool) {
	u, rest, ok := TakeUvarint(data)
	if !ok || u > katakv.MaxCommandArgs {
		return 0, nil, false
	}
	return int(u), rest, true
}

// TakeUvarint reads a number from the front of data.
func TakeUvarint(data []byte) (n uint64, rest []byte, ok bool) {
	if len(data) > 0 && data[0] < 0x80 { // nearly always
		return uint64(data[0]), data[1:], true
	}
	n, size := binary.Uvarint(data)
	if size <= 0 {
		return 0, nil, false
	}
	return n, data[size:], true
}

func takeVarint(data []byte) (n int64, rest []byte, ok bool) {
	n, size := binary.Varint(data)
	if size <= 0 {
		return 0, nil, false
	}
	return n, data[size:], true
}

// Malformed returns an error that wraps [ErrMalformed].
func Malformed(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
}

func checkEncodable(ok bool, what string) { invariant.Check(ok, "encode reply: %s", what) }

// DecodeType reads the number of a known type, or of TypeNone.
func DecodeType(d *codec.Decoder) Type {
	t := Type(d.Uvarint(maxType))
	if t != TypeNone && t.DataType() == nil {
		d.Fail()
	}
	return t
}
