package command

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
)

// elementsOf returns the names of all elements of a map, their values, or both in turn.
func elementsOf(m *collection.Map, names, values bool) []Reply {
	const presized = 1024 // elements; a large map may be refused before it is read
	size := m.Len()
	if !m.CanRead(size) {
		return nil
	}
	var array []Reply
	if n := min(size, presized); names && values {
		array = slices.Grow(array, 2*n)
	} else {
		array = slices.Grow(array, n)
	}
	m.All(func(name, value []byte) bool {
		if names {
			array = append(array, BulkReply(bytes.Clone(name)))
		}
		if values {
			array = append(array, BulkReply(append([]byte{}, value...)))
		}
		return true
	})
	return array
}

// deleteElements deletes the elements that the arguments after the key name, and returns how many existed.
func deleteElements(tx Tx, args [][]byte, m *collection.Map, class keyevent.Classes, event string) Reply {
	n := int64(0)
	for _, name := range args[2:] {
		if m.Delete(name) {
			n++
		}
	}
	m.Save()
	if n > 0 {
		notifyRemoved(tx, class, event, args[1], m.Len())
	}
	return IntReply(n)
}

// checkCursor checks the cursor of HSCAN, SSCAN or ZSCAN. The options after it are checked only if the key exists, as
// in Redis.
func checkCursor(args [][]byte) *katakv.Error {
	_, err := ParseScan(args[1:3])
	return err
}

// scanElements returns a page of the elements of a map that is not empty.
func scanElements(m *collection.Map, args [][]byte, values bool) Reply {
	o, err := ParseScan(args[1:])
	if err == nil && o.Type != nil {
		err = errSyntax
	}
	if err != nil {
		return ErrorReply(err)
	}
	var array []Reply
	next := m.Scan(o.Cursor, o.Count, func(name, value []byte) {
		if o.Pattern != nil && !Matches(o.Pattern, name) {
			return
		}
		array = append(array, BulkReply(bytes.Clone(name)))
		if values {
			array = append(array, BulkReply(append([]byte{}, value...)))
		}
	})
	return scanReply(next, array)
}

func scanReply(next uint64, array []Reply) Reply {
	return Reply{Kind: ReplyArray, Array: []Reply{
		BulkReply(strconv.AppendUint(nil, next, 10)),
		{Kind: ReplyArray, Array: array},
	}}
}

var _ = register(&Spec{
	Name: "hscan", Syntax: "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", Arity: -3, Flags: SpecReadOnly,
	Group: GroupHash, Since: "2.8.0", Complexity: "O(1) for a call, O(N) for all N fields",
	Exec: hashScan, Options: checkCursor,
	Summary: "Returns some fields with their values and a cursor for the next call; 0 ends the scan",
})

func hashScan(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	switch {
	case err != nil:
		return ErrorReply(err)
	case h.Len() == 0:
		return scanReply(0, nil)
	}
	args, names := cutScanFlag(args, "novalues")
	return scanElements(h, args, !names)
}

// cutScanFlag removes NOVALUES or NOSCORES from the arguments of a scan, and reports whether it was there.
func cutScanFlag(args [][]byte, flag string) (rest [][]byte, found bool) {
	rest = args[:3:3]
	for args = args[3:]; len(args) > 0; {
		n := min(2, len(args))
		if equalFold(args[0], flag) {
			n, found = 1, true
		} else {
			rest = append(rest, args[:n]...)
		}
		args = args[n:]
	}
	return rest, found
}

// maxRandomElements limits how many random elements a command returns if they may repeat: the collection's size does
// not limit that number.
const maxRandomElements = katakv.MaxCommandArgs

var (
	errManyRandom = katakv.Errorf(katakv.CodeTooLarge,
		"more than %d random elements at a time: ask for fewer", maxRandomElements)
	errNegatable = katakv.Errorf(katakv.CodeInvalid, "value is out of range, value must between %d and %d",
		-math.MaxInt64, math.MaxInt64)
	errOutside = katakv.Errorf(katakv.CodeInvalid, "value is out of range")
)

// checkNegatable returns an error unless arg is an integer whose negative is an integer, too.
func checkNegatable(arg []byte) *katakv.Error {
	switch n, ok := ParseInt(arg); {
	case !ok:
		return errNotInteger
	case n == math.MinInt64:
		return errNegatable
	}
	return nil
}

func checkRandomFields(args [][]byte) *katakv.Error {
	if len(args) == 2 {
		return nil
	}
	if err := checkNegatable(args[2]); err != nil {
		return err
	}
	if len(args) == 3 {
		return nil
	}
	if len(args) > 4 || !equalFold(args[3], "withvalues") {
		return errSyntax
	}
	if n, _ := ParseInt(args[2]); n < -math.MaxInt64/2 || n > math.MaxInt64/2 {
		return errOutside
	}
	return nil
}

// randomElements returns random elements: up to n different ones, or exactly -n that may repeat if n is negative.
func randomElements(tx Tx, m *collection.Map, n int64) ([]collection.Element, *katakv.Error) {
	switch {
	case n >= 0:
		return m.DrawDistinct(int(n), tx.Random), nil
	case n < -maxRandomElements:
		return nil, errManyRandom
	}
	return m.Draw(int(-n), tx.Random), nil
}

var _ = register(&Spec{
	Name: "hrandfield", Syntax: "key [count [WITHVALUES]]", Arity: -2, Flags: SpecReadOnly, Group: GroupHash,
	Since: "6.2.0", Complexity: "O(N) for N fields returned", Exec: hashRandom, Options: checkRandomFields,
	Summary: "Returns a random field, or up to count distinct ones; a negative count allows repeats",
})

// hashRandom is HRANDFIELD. With WITHVALUES, RESP3 clients get pairs.
func hashRandom(tx Tx, args [][]byte) Reply {
	h, err := openHash(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	if len(args) == 2 {
		return randomName(tx, h)
	}
	n, _ := ParseInt(args[2])
	drawn, err := randomElements(tx, h, n)
	if err != nil {
		return ErrorReply(err)
	}
	reply := Reply{Kind: ReplyArray}
	if len(args) > 3 {
		reply.Kind = ReplyPairs
	}
	for _, e := range drawn {
		reply.Array = append(reply.Array, BulkReply(e.Name))
		if len(args) > 3 {
			reply.Array = append(reply.Array, BulkReply(e.Value))
		}
	}
	return reply
}

// randomName returns the name of a random element, or nil if there is none.
func randomName(tx Tx, m *collection.Map) Reply {
	if name, _, found := m.Random(tx.Random); found {
		return BulkReply(name)
	}
	return Reply{}
}
