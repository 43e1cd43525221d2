package syntax

import (
	"math"
	"strconv"

	"github.com/katakv/katakv"
)

// MaxIntBytes is the length of the longest int64, with its sign.
const MaxIntBytes = 20

// ParseInt parses an integer exactly as Redis does: decimal, within int64, without spaces, plus sign, leading zeros or
// "-0". So every number has one form, and INCR of any other text is an error. It does not allocate.
func ParseInt(text []byte) (int64, bool) {
	if len(text) == 0 || len(text) > MaxIntBytes {
		return 0, false
	}
	digits, negative := text, text[0] == '-'
	if negative {
		digits = text[1:]
	}
	if len(digits) == 0 || (digits[0] == '0' && len(text) > 1) {
		return 0, false
	}
	var n uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		d := uint64(c - '0')
		if n > (math.MaxUint64-d)/10 {
			return 0, false
		}
		n = n*10 + d
	}
	if negative {
		return -int64(n), n <= 1<<63 // -(1<<63) wraps to itself, as wanted.
	}
	return int64(n), n <= math.MaxInt64
}

// Number returns a slot, shard or other number as an argument.
func Number[N ~uint16 | ~uint64](n N) []byte { return strconv.AppendUint(nil, uint64(n), 10) }

// CheckWithin returns an error unless arg is an integer from zero to limit. refusal is the message for an integer
// outside that range, which differs between Redis's commands.
func CheckWithin(arg []byte, limit int64, refusal string) *katakv.Error {
	switch n, ok := ParseInt(arg); {
	case !ok:
		return ErrNotInteger
	case n < 0 || n > limit:
		return Invalidf("%s", refusal)
	}
	return nil
}

// CheckIntegers returns an error unless all arguments after the key are integers.
func CheckIntegers(args [][]byte) *katakv.Error {
	for _, arg := range args[2:] {
		if _, ok := ParseInt(arg); !ok {
			return ErrNotInteger
		}
	}
	return nil
}

// CheckSlot returns a check that the argument at a position is a slot.
func CheckSlot(at int) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error { return CheckWithin(args[at], katakv.SlotCount-1, "Invalid slot") }
}

// TakeNumber parses the count that precedes a list within the arguments of a transaction command, and returns the
// arguments after it. ok is false unless the count is from zero to [katakv.MaxCommandArgs]. The caller must check that
// so many arguments follow.
func TakeNumber(args [][]byte) (n int, rest [][]byte, ok bool) {
	if len(args) == 0 {
		return 0, nil, false
	}
	number, ok := ParseInt(args[0])
	return int(number), args[1:], ok && number >= 0 && number <= katakv.MaxCommandArgs
}

// ParseAtLeast parses an integer, and returns tooLow if it is below least.
func ParseAtLeast(arg []byte, least int64, tooLow *katakv.Error) (int64, *katakv.Error) {
	n, ok := ParseInt(arg)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n < least:
		return 0, tooLow
	}
	return n, nil
}

// CheckAtLeast returns [ParseAtLeast] as a check of the argument at a position.
func CheckAtLeast(at int, least int64, tooLow *katakv.Error) func(args [][]byte) *katakv.Error {
	return Check(func(args [][]byte) (int64, *katakv.Error) { return ParseAtLeast(args[at], least, tooLow) })
}
