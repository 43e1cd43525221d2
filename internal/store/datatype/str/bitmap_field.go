package str

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// fieldOperation is one operation of BITFIELD, which executes several in order.
type fieldOperation struct {
	field
	action   fieldAction
	overflow overflow
	value    int64 // the value of SET or the increment of INCRBY
}

// field says where an integer is within a string, in bits, and how it is encoded. Unsigned integers have at most 63
// bits.
type field struct {
	offset int
	width  int
	signed bool
}

type fieldAction uint8

const (
	fieldGet fieldAction = iota
	fieldSet
	fieldAdd
)

// overflow says what happens if a result does not fit into its field.
type overflow uint8

const (
	overflowWrap overflow = iota
	overflowSaturate
	overflowFail
)

var (
	errFieldType = syntax.Invalidf(
		"Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
	errFieldOverflow = syntax.Invalidf("Invalid OVERFLOW type specified")
	errFieldReadOnly = syntax.Invalidf("BITFIELD_RO only supports the GET subcommand")
)

// parseFields parses the GET, SET and INCRBY operations of BITFIELD. OVERFLOW is not an operation: it sets the mode for
// all operations after it, which is why next is reused.
func parseFields(args [][]byte) (list []fieldOperation, err *katakv.Error) {
	next := fieldOperation{}
	for args = args[2:]; len(args) > 0; {
		length := 4
		switch word := args[0]; {
		case syntax.EqualFold(word, "overflow") && len(args) >= 2:
			if next.overflow, err = parseOverflow(args[1]); err != nil {
				return nil, err
			}
			args = args[2:]
			continue
		case syntax.EqualFold(word, "get"):
			next.action, length = fieldGet, 3
		case syntax.EqualFold(word, "set"):
			next.action = fieldSet
		case syntax.EqualFold(word, "incrby"):
			next.action = fieldAdd
		default:
			return nil, syntax.ErrSyntax
		}
		if len(args) < length {
			return nil, syntax.ErrSyntax
		}
		if next.field, err = parseField(args[1], args[2]); err != nil {
			return nil, err
		}
		if next.action != fieldGet {
			var ok bool
			if next.value, ok = syntax.ParseInt(args[3]); !ok {
				return nil, syntax.ErrNotInteger
			}
		}
		list, args = append(list, next), args[length:]
	}
	return list, nil
}

// parseOverflow parses the operand of BITFIELD's option OVERFLOW, which says what happens if a result does not fit.
func parseOverflow(word []byte) (overflow, *katakv.Error) {
	switch {
	case syntax.EqualFold(word, "wrap"):
		return overflowWrap, nil
	case syntax.EqualFold(word, "sat"):
		return overflowSaturate, nil
	case syntax.EqualFold(word, "fail"):
		return overflowFail, nil
	}
	return 0, errFieldOverflow
}

// parseField parses the location of an integer for BITFIELD: an encoding, such as i16 or u8, and an offset. The offset
// counts bits, or multiples of the width if it begins with #. u64 is rejected, because replies are signed 64-bit
// integers.
func parseField(encoding, offset []byte) (f field, err *katakv.Error) {
	if len(encoding) == 0 || encoding[0] != 'i' && encoding[0] != 'u' {
		return f, errFieldType
	}
	f.signed = encoding[0] == 'i'
	width, ok := syntax.ParseInt(encoding[1:])
	if !ok || width < 1 || width > 64 || width == 64 && !f.signed {
		return f, errFieldType
	}
	f.width = int(width)
	if len(offset) == 0 || offset[0] != '#' {
		f.offset, err = parseBitOffset(offset)
		return f, err
	}
	f.offset, err = parseBitOffset(offset[1:])
	f.offset *= f.width
	if f.offset >= bitOffsetLimit {
		err = errBitOffset
	}
	return f, err
}

func checkBitFieldRO(args [][]byte) *katakv.Error {
	list, err := parseFields(args)
	if err == nil && slices.ContainsFunc(list, func(o fieldOperation) bool { return o.action != fieldGet }) {
		err = errFieldReadOnly
	}
	return err
}

var _ = bitmapCommands.Add(&command.Spec{
	Name: "bitfield", Arity: -2, Flags: command.SpecWrite | command.SpecDenyOOM, Since: "3.2.0",
	Complexity: "O(N) for N integers", Access: "RW access update variable_flags", Exec: requireString(bitField),
	Options: syntax.Check(parseFields), VariableNeeds: bitFieldNeeds,
	VariableAccess: func(args [][]byte) string { return accessFor[bitFieldNeeds(args)] },
	Syntax: "key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET encoding offset value | INCRBY encoding " +
		"offset increment> ...]",
	Summary: "Returns, sets and adds to integers of 1 to 64 bits within a value",
})

var _ = bitmapCommands.Add(&command.Spec{
	Name: "bitfield_ro", Syntax: "key [GET encoding offset ...]", Arity: -2,
	Flags: command.SpecReadOnly | command.SpecFast, Since: "6.0.0", Complexity: "O(N) for N integers",
	Exec: requireString(bitField), Options: checkBitFieldRO,
	Summary: "Returns integers of 1 to 64 bits within a value",
})

// bitField implements BITFIELD and BITFIELD_RO: it executes operations on integers within a string in order, and
// returns a reply for each. Changes are buffered and written at the end, because a command must read strings before its
// first write. As in Redis, the string is extended to contain every field that an operation may write, even if OVERFLOW
// FAIL then prevents the write.
func bitField(tx command.Tx, args [][]byte) command.Reply {
	list, _ := parseFields(args)
	b := bitmap{tx: tx, key: args[1], size: tx.Find(args[1]).Size, changed: map[int]byte{}}
	length := b.size
	for _, o := range list {
		if o.action != fieldGet {
			length = max(length, (o.offset+o.width+7)/8)
		}
	}
	if length > b.size && length > tx.MaxValueBytes() {
		return command.ErrorReply(command.ErrTooLong)
	}
	b.grows = length > b.size
	array := make([]command.Reply, len(list))
	for i := range list {
		array[i] = b.execute(&list[i])
	}
	// Only changed bytes are written, so a zero in the last byte is needed to extend the string.
	if _, ok := b.changed[length-1]; !ok && b.grows {
		b.changed[length-1] = 0
	}
	b.write()
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// bitmap is a string with the changes that BITFIELD has made so far. [bitmap.write] writes them at the end.
type bitmap struct {
	tx      command.Tx
	key     []byte
	size    int
	changed map[int]byte // new bytes by position
	grows   bool
	notify  bool // report an event: a SET or INCRBY has succeeded, and it has changed a value or the string grows
}

// execute executes one GET, SET or INCRBY of a BITFIELD. The reply is nil if the value overflows after OVERFLOW FAIL.
func (b *bitmap) execute(o *fieldOperation) command.Reply {
	old := o.decode(b.load(o.offset) >> (64 - o.width))
	if o.action == fieldGet {
		return command.IntReply(old)
	}
	next, fits := o.result(old)
	if !fits && o.overflow == overflowFail {
		return command.Reply{}
	}
	b.notify = b.notify || b.grows || next != old
	b.store(o.offset, o.width, uint64(next))
	if o.action == fieldSet {
		return command.IntReply(old)
	}
	return command.IntReply(next)
}

// decode returns the integer in the lowest bits of bits.
func (f *field) decode(bits uint64) int64 {
	unused := 64 - f.width
	if f.signed {
		return int64(bits<<unused) >> unused
	}
	return int64(bits << unused >> unused)
}

// result computes the new value of an integer for SET or INCRBY of BITFIELD, and reports whether the exact result fits
// into the field. If it does not, next is saturated for OVERFLOW SAT, and otherwise wraps around.
func (o *fieldOperation) result(old int64) (next int64, fits bool) {
	most := int64(math.MaxInt64) >> (64 - o.width)
	least := -most - 1
	if !o.signed {
		most, least = int64(uint64(math.MaxUint64)>>(64-o.width)), 0
	}
	next = o.value
	above, below := next > most, next < least
	// Redis treats two kinds of too small values in SET as too large: any negative one for an unsigned field, and one
	// for which its subtraction most-value overflows.
	if below && (!o.signed || next < most-math.MaxInt64) {
		above, below = true, false
	}
	if o.action == fieldAdd {
		next = old + o.value
		above = o.value > 0 && (next < old || next > most)
		below = o.value < 0 && (next > old || next < least)
	}
	switch {
	case !above && !below:
		return next, true
	case o.overflow != overflowSaturate:
		return o.decode(uint64(next)), false
	case above:
		return most, false
	}
	return least, false
}

// window returns nine bytes of the string from byte position at on, including the changes that BITFIELD has buffered. A
// field of 64 bits that does not begin on a byte boundary spans nine bytes.
func (b *bitmap) window(at int) []byte {
	data := readPadded(b.tx, b.key, b.size, at, 9)
	for i := range data {
		if c, ok := b.changed[at+i]; ok {
			data[i] = c
		}
	}
	return data
}

// load returns the 64 bits from an offset on.
func (b *bitmap) load(offset int) uint64 {
	data, shift := b.window(offset/8), offset%8
	return binary.BigEndian.Uint64(data)<<shift | uint64(data[8])>>(8-shift)
}

// store buffers a write of BITFIELD: it replaces width bits from a bit offset on by the lowest bits of value. An
// unaligned field may reach into a ninth byte. Only bytes that differ are recorded.
func (b *bitmap) store(offset, width int, value uint64) {
	old, shift := b.window(offset/8), offset%8
	value, mask := value<<(64-width), uint64(math.MaxUint64)<<(64-width)
	next := binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(old)&^(mask>>shift)|value>>shift)
	next = append(next, old[8]&^byte(mask<<(8-shift))|byte(value<<(8-shift)))
	for i := range next {
		if next[i] != old[i] {
			b.changed[offset/8+i] = next[i]
		}
	}
}

// maxGapBytes is the largest gap between two changes that are written together. To write a gap of that size again costs
// no more than another write.
const maxGapBytes = 4 << 10

// write writes the bytes that BITFIELD has changed, and emits the keyspace event. Changes that lie close together are
// joined into one write, with the old bytes between them. All those bytes are read first, because a command must read
// strings before its first write.
func (b *bitmap) write() {
	type run struct {
		at   int
		data []byte
	}
	var runs []run
	for _, at := range slices.Sorted(maps.Keys(b.changed)) {
		if n := len(runs); n > 0 {
			last := &runs[n-1]
			if end := last.at + len(last.data); at-end <= maxGapBytes {
				last.data = append(last.data, readPadded(b.tx, b.key, b.size, end, at-end)...)
				last.data = append(last.data, b.changed[at])
				continue
			}
		}
		runs = append(runs, run{at, []byte{b.changed[at]}})
	}
	for _, r := range runs {
		b.tx.Write(b.key, r.at, r.data)
	}
	if b.notify {
		b.tx.Event(keyevent.String, "setbit", b.key)
	}
}
