package str

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// bitOffsetLimit is the first offset that is refused, as in Redis: a string has at most 512 MiB.
const bitOffsetLimit = 1 << 32

var (
	errBitOffset = syntax.Invalidf("bit offset is not an integer or out of range")
	errBit       = syntax.Invalidf("bit is not an integer or out of range")
	errBitWanted = syntax.Invalidf("The bit argument must be 1 or 0.")
	errBitNot    = syntax.Invalidf("BITOP NOT must be called with a single source key.")
)

func parseBitOffset(text []byte) (int, *katakv.Error) {
	n, ok := syntax.ParseInt(text)
	if !ok || n < 0 || n >= bitOffsetLimit {
		return 0, errBitOffset
	}
	return int(n), nil
}

// readPadded returns n bytes of a string from position at on. Bytes after the end of the string are zero.
func readPadded(tx command.Tx, key []byte, size, at, n int) []byte {
	data := make([]byte, n)
	if at < size {
		copy(data, tx.Peek(key, at, min(at+n, size)))
	}
	return data
}

func checkGetBit(args [][]byte) *katakv.Error {
	_, err := parseBitOffset(args[2])
	return err
}

var _ = bitmapCommands.Add(&command.Spec{
	Name: "getbit", Syntax: "key offset", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.2.0",
	Complexity: "O(1)", Exec: requireString(getBit), Options: checkGetBit,
	Summary: "Returns a bit of a value",
})

func getBit(tx command.Tx, args [][]byte) command.Reply {
	offset, _ := parseBitOffset(args[2])
	data := readPadded(tx, args[1], tx.Find(args[1]).Size, offset/8, 1)
	return command.FlagReply(data[0]&(0x80>>(offset%8)) != 0)
}

// checkSetBit validates the arguments of SETBIT: the bit offset, and the value, which must be 0 or 1.
func checkSetBit(args [][]byte) *katakv.Error {
	if _, err := parseBitOffset(args[2]); err != nil {
		return err
	}
	if n, ok := syntax.ParseInt(args[3]); !ok || n&^1 != 0 {
		return errBit
	}
	return nil
}

var _ = bitmapCommands.Add(&command.Spec{
	Name: "setbit", Syntax: "key offset bit", Arity: 4, Flags: command.SpecWrite | command.SpecDenyOOM,
	Since: "2.2.0", Complexity: "O(1)", Exec: requireString(setBit), Options: checkSetBit,
	Summary: "Sets a bit of a value, with zeros before it if the value is shorter, and returns what it was",
})

// setBit implements SETBIT: it sets one bit of a string, counted from the most significant bit of the first byte, and
// returns the old bit. An offset beyond the end extends the string with zeros, even if the new bit is zero. Otherwise
// an unchanged bit causes no write.
func setBit(tx command.Tx, args [][]byte) command.Reply {
	offset, _ := parseBitOffset(args[2])
	at, mask, size := offset/8, byte(0x80)>>(offset%8), tx.Find(args[1]).Size
	// A string that already exceeds a lowered size limit may still be changed, but may not grow.
	if at >= max(size, tx.MaxValueBytes()) {
		return command.ErrorReply(command.ErrTooLong)
	}
	data := readPadded(tx, args[1], size, at, 1)
	old, next := data[0]&mask != 0, args[3][0] == '1'
	if old != next {
		data[0] ^= mask
	}
	if old != next || at >= size {
		tx.Write(args[1], at, data)
		tx.Event(keyevent.String, "setbit", args[1])
	}
	return command.FlagReply(old)
}

// parseUnit parses BYTE or BIT and returns the number of bits of the unit.
func parseUnit(word []byte) (int64, *katakv.Error) {
	switch {
	case syntax.EqualFold(word, "byte"):
		return 8, nil
	case syntax.EqualFold(word, "bit"):
		return 1, nil
	}
	return 0, syntax.ErrSyntax
}

// checkBitCount validates the arguments of BITCOUNT: key [start end [BYTE | BIT]].
func checkBitCount(args [][]byte) *katakv.Error {
	if len(args) == 3 || len(args) > 5 {
		return syntax.ErrSyntax
	}
	if len(args) == 2 {
		return nil
	}
	err := syntax.CheckIntegers(args[:4])
	if err == nil && len(args) == 5 {
		_, err = parseUnit(args[4])
	}
	return err
}

// bitRange returns the first and the last bit of the range from start to end, which count in units of unit bits. size
// is the length of the string in bytes.
func bitRange(size int, unit, start, end int64) (first, last int64) {
	first, last = clampRange(int64(size)*8/unit, start, end)
	return first * unit, last*unit + unit - 1
}

var _ = bitmapCommands.Add(&command.Spec{
	Name: "bitcount", Syntax: "key [start end [BYTE | BIT]]", Arity: -2, Flags: command.SpecReadOnly,
	Since: "2.6.0", Complexity: "O(N) for N bytes", Exec: requireString(bitCount), Options: checkBitCount,
	Summary: "Returns how many bits of a value are ones",
})

// bitCount implements BITCOUNT: it counts the set bits of a string, optionally within an inclusive range of bytes or
// bits. Negative positions count from the end.
func bitCount(tx command.Tx, args [][]byte) command.Reply {
	size, start, end, unit := tx.Find(args[1]).Size, int64(0), int64(-1), int64(8)
	if len(args) > 2 {
		start, _ = syntax.ParseInt(args[2])
		end, _ = syntax.ParseInt(args[3])
	}
	if len(args) > 4 {
		unit, _ = parseUnit(args[4])
	}
	// Checked before clamping, which would move two positions before the start to 0 and so make the range non-empty.
	if start < 0 && end < 0 && start > end {
		return command.IntReply(0)
	}
	first, last := bitRange(size, unit, start, end)
	n := 0
	eachChunk(tx, args[1], first, last, 0, func(_ int, chunk []byte) bool {
		for ; len(chunk) >= 8; chunk = chunk[8:] {
			n += bits.OnesCount64(binary.LittleEndian.Uint64(chunk))
		}
		for _, b := range chunk {
			n += bits.OnesCount8(b)
		}
		return true
	})
	return command.IntReply(int64(n))
}

// chunkBytes is how much of a string is read at a time, so that scanning a large string needs little memory.
const chunkBytes = 256 << 10

// eachChunk scans the bits from first to last of a string, for BITCOUNT and BITPOS. It calls f with each chunk of bytes
// and its byte offset until f returns false. In the first and the last byte, bits outside the range are replaced by
// those of outside, which the caller chooses so that they do not affect its result.
func eachChunk(tx command.Tx, key []byte, first, last int64, outside byte, f func(at int, chunk []byte) bool) {
	from, to := int(first/8), int(last/8)
	for at := from; first <= last && at <= to; {
		// The first and the last byte are chunks of their own. They are masked in a copy, because the result of Peek
		// must not be changed.
		end := at + 1
		if at != from && at != to {
			end = min(at+chunkBytes, to)
		}
		chunk := tx.Peek(key, at, end)
		if len(chunk) == 0 { // the command read too much, and is refused whatever it returns
			return
		}
		if at == from || at == to {
			inside := byte(0xff)
			if at == from {
				inside >>= first % 8
			}
			if at == to {
				inside &= 0xff << (7 - last%8)
			}
			chunk = []byte{chunk[0]&inside | outside&^inside}
		}
		if !f(at, chunk) {
			return
		}
		at = end
	}
}

// checkBitPos validates the arguments of BITPOS: key bit [start [end [BYTE | BIT]]]. It checks them in Redis's order,
// so that the same error is reported if several are wrong.
func checkBitPos(args [][]byte) *katakv.Error {
	if bit, ok := syntax.ParseInt(args[2]); !ok {
		return syntax.ErrNotInteger
	} else if bit&^1 != 0 {
		return errBitWanted
	}
	if len(args) > 6 {
		return syntax.ErrSyntax
	}
	for i, arg := range args[3:min(len(args), 5)] {
		if i == 1 && len(args) == 6 { // Redis checks the unit before the argument end
			if _, err := parseUnit(args[5]); err != nil {
				return err
			}
		}
		if _, ok := syntax.ParseInt(arg); !ok {
			return syntax.ErrNotInteger
		}
	}
	return nil
}

var _ = bitmapCommands.Add(&command.Spec{
	Name: "bitpos", Syntax: "key bit [start [end [BYTE | BIT]]]", Arity: -3, Flags: command.SpecReadOnly,
	Since: "2.8.7", Complexity: "O(N) for N bytes", Exec: requireString(bitPos), Options: checkBitPos,
	Summary: "Returns the position of the first bit with this value, or -1",
})

// bitPos implements BITPOS: it returns the position of the first 0 or 1 bit in a string or a range of it, or -1. As in
// Redis, a string counts as padded with zeros unless the client gives an end. So a search for 0 among only ones returns
// the position after the string, and one in an absent key returns 0.
func bitPos(tx command.Tx, args [][]byte) command.Reply {
	one, v := args[2][0] == '1', tx.Find(args[1])
	start, end, unit := int64(0), int64(-1), int64(8)
	if len(args) > 3 {
		start, _ = syntax.ParseInt(args[3])
	}
	if len(args) > 4 {
		end, _ = syntax.ParseInt(args[4])
	}
	if len(args) > 5 {
		unit, _ = parseUnit(args[5])
	}
	first, last := bitRange(v.Size, unit, start, end)
	switch {
	case !v.Found() && !one:
		return command.IntReply(0)
	case first > last:
		return command.IntReply(-1)
	}
	// other is a byte without the wanted bit. It also masks the bits outside the range.
	other, position := byte(0xff), int64(-1)
	if one {
		other = 0
	}
	eachChunk(tx, args[1], first, last, other, func(at int, chunk []byte) bool {
		if i := firstOtherBit(chunk, other); i >= 0 {
			position = int64(at)*8 + int64(i)
		}
		return position < 0
	})
	if position < 0 && !one && len(args) < 5 {
		position = int64(v.Size) * 8
	}
	return command.IntReply(position)
}

// firstOtherBit returns the position of the first bit in data that differs from the bits of other, or -1, for BITPOS.
// other must be 0x00 or 0xff. It skips eight bytes at a time while they all equal other.
func firstOtherBit(data []byte, other byte) int {
	at, same := 0, uint64(other)*0x0101010101010101
	for at+8 <= len(data) && binary.LittleEndian.Uint64(data[at:]) == same {
		at += 8
	}
	for ; at < len(data); at++ {
		if data[at] != other {
			return at*8 + bits.LeadingZeros8(data[at]^other)
		}
	}
	return -1
}

// bitOperation describes how BITOP combines words.
type bitOperation struct {
	// fold combines the sources after the first one. result then combines the first source with that.
	fold, result func(a, b uint64) uint64
	// exclusive clears the bits that are set in more than one source.
	exclusive  bool
	minSources int
}

func andBits(a, b uint64) uint64 { return a & b }
func orBits(a, b uint64) uint64  { return a | b }
func xorBits(a, b uint64) uint64 { return a ^ b }
func onlyInA(a, b uint64) uint64 { return a &^ b }
func onlyInB(a, b uint64) uint64 { return b &^ a }

var bitOperations = map[string]bitOperation{
	"and":   {fold: andBits, result: andBits},
	"or":    {fold: orBits, result: orBits},
	"xor":   {fold: xorBits, result: xorBits},
	"not":   {},
	"diff":  {fold: orBits, result: onlyInA, minSources: 2},
	"diff1": {fold: orBits, result: onlyInB, minSources: 2},
	"andor": {fold: orBits, result: andBits, minSources: 2},
	"one":   {fold: orBits, result: xorBits, exclusive: true},
}

// checkBitOp validates the operation of BITOP and its number of source keys: NOT takes exactly one, and DIFF, DIFF1 and
// ANDOR at least two.
func checkBitOp(args [][]byte) *katakv.Error {
	name := string(syntax.Lower(nil, args[1]))
	switch operation, ok := bitOperations[name]; {
	case !ok:
		return syntax.ErrSyntax
	case name == "not" && len(args) != 4:
		return errBitNot
	case len(args[3:]) < operation.minSources:
		return syntax.Invalidf("BITOP %s must be called with at least two source keys.", strings.ToUpper(name))
	}
	return nil
}

var _ = bitmapCommands.Add(&command.Spec{
	Name: "bitop", Syntax: "<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]", Arity: -4,
	FirstKey: 2, LastKey: -1, Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM, Since: "2.6.0",
	Complexity: "O(N) for N bytes of all values", Access: "OW update;RO access", Exec: bitOp, Options: checkBitOp,
	Summary: "Combines the bits of keys, stores the result and returns its length",
})

// bitOp implements BITOP: it combines the source strings bitwise, stores the result in the destination, and returns its
// length, which is that of the longest source. Shorter sources count as padded with zeros. If all sources are empty or
// absent, it deletes the destination, as Redis does.
func bitOp(tx command.Tx, args [][]byte) command.Reply {
	target, sources, size := args[2], args[3:], 0
	for _, key := range sources {
		v := tx.Find(key)
		if v.Type > command.TypeString {
			return command.ErrorReply(command.ErrWrongType)
		}
		size = max(size, v.Size)
	}
	if size == 0 {
		if tx.Exists(target) {
			tx.Delete(target)
			command.NotifyDeleted(tx, target)
		}
		return command.IntReply(0)
	}
	name := string(syntax.Lower(nil, args[1]))
	operation, result := bitOperations[name], make([]byte, size)
	operation.apply(tx, result, sources)
	if name == "not" {
		for i := range result {
			result[i] = ^result[i]
		}
	}
	tx.Set(target, result, 0)
	command.NotifySet(tx, target, false, 0)
	return command.IntReply(int64(size))
}

// apply computes BITOP: it combines the source strings in result, which must be zeroed and as long as the longest. It
// reads them from last to first, because operations such as DIFF combine the first source with the fold of all the
// others. Short sources are not padded, so the cost depends only on the sum of the lengths.
func (o *bitOperation) apply(tx command.Tx, result []byte, sources [][]byte) {
	var repeated []byte // the bits that are set in more than one source
	if o.exclusive {
		repeated = make([]byte, len(result))
	}
	used := 0 // result is zero from here on
	for i, key := range slices.Backward(sources) {
		step := o.fold
		switch i {
		case len(sources) - 1:
			step = orBits
		case 0:
			step = func(others, first uint64) uint64 { return o.result(first, others) }
		}
		length := tx.Find(key).Size
		for at := 0; at < length; at += chunkBytes {
			chunk := result[at:min(at+chunkBytes, length)]
			source := readPadded(tx, key, length, at, len(chunk))
			for j := 0; o.exclusive && j < len(chunk); j++ {
				repeated[at+j] |= chunk[j] & source[j]
			}
			combine(chunk, source, step)
		}
		// A short source counts as padded with zeros. If a zero source bit clears the result, as with AND, the rest of
		// the result must be cleared. Otherwise it stays as it is.
		if used = max(used, length); step(1, 0) == 0 {
			clear(result[length:used])
			used = length
		}
	}
	if o.exclusive {
		combine(result, repeated, onlyInA)
	}
}

// combine applies a bitwise operation of BITOP to a and b, eight bytes at a time, and stores the result in a. Both must
// have the same length.
func combine(a, b []byte, operation func(a, b uint64) uint64) {
	for ; len(a) >= 8; a, b = a[8:], b[8:] {
		binary.LittleEndian.PutUint64(a, operation(binary.LittleEndian.Uint64(a), binary.LittleEndian.Uint64(b)))
	}
	for i := range a {
		a[i] = byte(operation(uint64(a[i]), uint64(b[i])))
	}
}
