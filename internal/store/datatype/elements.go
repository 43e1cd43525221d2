package datatype

import (
	"bytes"
	"math"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ElementsOf returns the names of all elements of a hash or set, their values, or both alternating, for commands such
// as HGETALL and SMEMBERS.
func ElementsOf(tx command.Tx, kind command.ReplyKind, m *collection.Map, names, values bool) command.Reply {
	size := m.Len()
	expected := size
	if names && values {
		expected *= 2
	}
	array := command.NewArray(tx, kind, expected)
	meter := m.Meter()
	defer meter.Pass(meter.Pass(true))
	if !m.CanRead(size) {
		return command.Reply{}
	}
	m.All(func(name, value []byte) bool {
		if names {
			array.AddBulk(name)
		}
		if values {
			array.AddBulk(value)
		}
		return true
	})
	return array.Reply()
}

// HasElement implements HEXISTS and SISMEMBER.
func HasElement(_ command.Tx, args [][]byte, m *collection.Map) command.Reply {
	return command.FlagReply(m.Has(args[2]))
}

// CountElements implements HLEN and SCARD.
func CountElements(_ command.Tx, _ [][]byte, m *collection.Map) command.Reply {
	return command.IntReply(int64(m.Len()))
}

// DeleteElements implements HDEL and SREM: it deletes the elements that the arguments after the key name, and returns
// how many existed. If any did, it emits the keyspace event with this class and name.
func DeleteElements(
	tx command.Tx, args [][]byte, m *collection.Map, class keyevent.Classes, event string,
) command.Reply {
	n := int64(0)
	for _, name := range args[2:] {
		if m.Delete(name) {
			n++
		}
	}
	m.Save()
	if n > 0 {
		command.NotifyRemoved(tx, class, event, args[1], m.Len())
	}
	return command.IntReply(n)
}

// CheckCursor checks the cursor of HSCAN, SSCAN or ZSCAN. The options after it are checked only if the key exists, as
// in Redis.
func CheckCursor(args [][]byte) *katakv.Error {
	_, err := keyspace.ParseScan(args[1:3])
	return err
}

// ParseScan parses the cursor and options of HSCAN, SSCAN or ZSCAN. They are those of SCAN, except for TYPE.
func ParseScan(args [][]byte) (keyspace.ScanOptions, *katakv.Error) {
	o, err := keyspace.ParseScan(args[1:])
	if err == nil && o.Type != nil {
		err = syntax.ErrSyntax
	}
	return o, err
}

// ScanElements implements a scan of one collection, such as HSCAN or SSCAN: it returns the next cursor and a page of
// the names that match the pattern. If values is set, each name is followed by its value. As in Redis, the options are
// not checked if the key is absent.
func ScanElements(m *collection.Map, args [][]byte, values bool) command.Reply {
	if m.Len() == 0 {
		return ScanReply(0, nil)
	}
	o, err := ParseScan(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	var array []command.Reply
	next := m.Scan(o.Cursor, o.Count, func(name, value []byte) {
		if o.Pattern != nil && !syntax.Matches(o.Pattern, name) {
			return
		}
		array = append(array, command.BulkReply(bytes.Clone(name)))
		if values {
			array = append(array, command.BulkReply(append([]byte{}, value...)))
		}
	})
	return ScanReply(next, array)
}

// ScanReply returns a cursor and a page of elements.
func ScanReply(next uint64, array []command.Reply) command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.BulkReply(strconv.AppendUint(nil, next, 10)),
		{Kind: command.ReplyArray, Array: array},
	}}
}

// CutScanFlag removes NOVALUES or NOSCORES from the arguments of a scan, and reports whether it was there.
func CutScanFlag(args [][]byte, flag string) (rest [][]byte, found bool) {
	rest = args[:3:3]
	for args = args[3:]; len(args) > 0; {
		// All other options have an operand. They are skipped in pairs, so that a MATCH pattern is never mistaken for
		// the flag.
		n := min(2, len(args))
		if syntax.EqualFold(args[0], flag) {
			n, found = 1, true
		} else {
			rest = append(rest, args[:n]...)
		}
		args = args[n:]
	}
	return rest, found
}

// MaxRandomElements limits how many random elements a command returns if they may repeat: the collection's size does
// not limit that number.
const MaxRandomElements = katakv.MaxCommandArgs

// Errors for a count of elements.
var (
	ErrManyRandom = katakv.Errorf(katakv.CodeTooLarge,
		"more than %d random elements at a time: ask for fewer", MaxRandomElements)
	ErrNegatable = syntax.Invalidf("value is out of range, value must between %d and %d",
		-math.MaxInt64, math.MaxInt64)
	errOutside = syntax.Invalidf("value is out of range")
)

// CheckNegatable returns an error unless the argument after the key is an integer that can be negated without overflow.
var CheckNegatable = syntax.CheckAtLeast(2, -math.MaxInt64, ErrNegatable)

// RandomReply answers key [count ...], as in SRANDMEMBER. Without a count it returns the name of a random element, or
// nil if there is none. Otherwise list makes the reply from up to count distinct elements, or for a negative count from
// exactly that many, which may repeat.
func RandomReply(
	tx command.Tx, args [][]byte, m *collection.Map, list func([]collection.Element) command.Reply,
) command.Reply {
	if len(args) == 2 {
		if name, _, found := m.Random(tx.Random); found {
			return command.BulkReply(name)
		}
		return command.Reply{}
	}
	n, _ := syntax.ParseInt(args[2])
	switch {
	case n >= 0:
		return list(m.DrawDistinct(int(n), tx.Random))
	case n < -MaxRandomElements:
		return command.ErrorReply(ErrManyRandom)
	}
	return list(m.Draw(int(-n), tx.Random))
}

// CheckRandom returns the check of key [count [option]], as in HRANDFIELD.
func CheckRandom(option string) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error { return checkRandom(args, option) }
}

// checkRandom validates key [count [option]] for a command such as HRANDFIELD, where option is WITHVALUES or
// WITHSCORES. With the option each element takes two replies, so the range of count is halved, as in Redis.
func checkRandom(args [][]byte, option string) *katakv.Error {
	if len(args) == 2 {
		return nil
	}
	if err := CheckNegatable(args); err != nil {
		return err
	}
	if len(args) == 3 {
		return nil
	}
	if len(args) > 4 || !syntax.EqualFold(args[3], option) {
		return syntax.ErrSyntax
	}
	if n, _ := syntax.ParseInt(args[2]); n < -math.MaxInt64/2 || n > math.MaxInt64/2 {
		return errOutside
	}
	return nil
}

// ParseLimit parses the options of SINTERCARD and ZINTERCARD. Zero means no limit.
func ParseLimit(options [][]byte) (limit int, err *katakv.Error) {
	for ; len(options) > 0; options = options[2:] {
		if len(options) == 1 || !syntax.EqualFold(options[0], "limit") {
			return 0, syntax.ErrSyntax
		}
		n, ok := syntax.ParseInt(options[1])
		if !ok || n < 0 {
			return 0, syntax.Invalidf("LIMIT can't be negative")
		}
		limit = int(min(n, math.MaxInt32))
	}
	return limit, nil
}
