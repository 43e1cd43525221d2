package list

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// openList returns the list under the key. It is empty if the key is absent.
var openList = datatype.NewOpener(command.TypeList, Open)

var _ = commands.Add(
	pushSpec("lpush", "1.0.0", "Adds elements to the front of a list, one after the other, and returns its length",
		Left, false).With(command.Spec{Evidence: command.EvidenceSuccess}),
	pushSpec("rpush", "1.0.0", "Adds elements to the end of a list and returns its length", Right,
		false).With(command.Spec{Evidence: command.EvidenceSuccess}),
	pushSpec("lpushx", "2.2.0", "Like LPUSH if there is such a list", Left, true).
		With(command.Spec{Evidence: command.EvidencePositive}),
	pushSpec("rpushx", "2.2.0", "Like RPUSH if there is such a list", Right, true).
		With(command.Spec{Evidence: command.EvidencePositive}),
)

// pushSpec returns the row of LPUSH, RPUSH or, if present is set, of their variants that require an existing list.
func pushSpec(name, since, summary string, at End, present bool) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key element [element ...]", Arity: -3,
		Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: since,
		Complexity: "O(N) for N elements that are added", Access: "RW insert", Repeats: 1,
		Exec:    func(tx command.Tx, args [][]byte) command.Reply { return push(tx, args, at, present) },
		Summary: summary,
	}
}

// push implements LPUSH and RPUSH: it adds the elements one by one at an end, and returns the new length. With
// onlyExisting, as in LPUSHX, it does nothing for an absent key.
func push(tx command.Tx, args [][]byte, at End, onlyExisting bool) command.Reply {
	l, err := openList(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	if onlyExisting && l.Len() == 0 {
		return command.IntReply(0)
	}
	l.Push(at, args[2:]...)
	l.Save()
	notifyPushed(tx, args[1], at)
	return command.IntReply(int64(l.Len()))
}

func checkPop(args [][]byte) *katakv.Error {
	if len(args) > 3 {
		return syntax.ErrArguments(args[0])
	}
	return datatype.CheckPop(args)
}

var _ = commands.Add(
	popSpec("lpop", "Removes the first element of a list, or several, and returns them", Left),
	popSpec("rpop", "Removes the last element of a list, or several, and returns them, the last one first",
		Right),
)

// popSpec returns the row of LPOP or RPOP. at is the end of the list from which the command pops.
func popSpec(name, summary string, at End) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key [count]", Arity: -2,
		Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues, Since: "1.0.0",
		Complexity: "O(N) for N elements that are removed", Access: "RW access delete",
		Evidence: command.EvidenceElement,
		Exec:     func(tx command.Tx, args [][]byte) command.Reply { return pop(tx, args, at) }, Options: checkPop,
		Summary: summary,
	}
}

// pop implements LPOP and RPOP. With a count the reply is an array, and otherwise one element. As in Redis, an absent
// key yields a nil array with a count, and a nil string without.
func pop(tx command.Tx, args [][]byte, at End) command.Reply {
	l, err := openList(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	switch {
	case len(args) == 2 && l.Len() == 0:
		return command.Reply{}
	case l.Len() == 0:
		return command.Reply{Kind: command.ReplyNilArray}
	}
	n := int64(1)
	if len(args) == 3 {
		n, _ = syntax.ParseInt(args[2])
	}
	if n == 0 {
		return command.Reply{Kind: command.ReplyArray}
	}
	elements := popFrom(tx, args[1], l, at, n)
	if len(args) == 2 && len(elements) == 1 {
		return command.BulkReply(elements[0])
	}
	return command.TextsReply(elements)
}

// popFrom removes up to n elements from the list, which must not be empty, and reports the events.
func popFrom(tx command.Tx, key []byte, l *List, at End, n int64) [][]byte {
	elements := l.Pop(at, int(min(n, int64(l.Len()))))
	l.Save()
	notifyPopped(tx, key, at, l.Len())
	return elements
}

var _ = commands.Add(&command.Spec{
	Name: "llen", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "1.0.0",
	Complexity: "O(1)", Access: "RO", Exec: datatype.Length(command.TypeList),
	Summary: "Returns how many elements a list has",
})

// indexIn parses an index, which counts from the end if it is negative. The result may be outside the list.
func indexIn(l *List, arg []byte) (int, *katakv.Error) {
	n, ok := syntax.ParseInt(arg)
	if !ok {
		return 0, syntax.ErrNotInteger
	}
	if n < 0 {
		n += int64(l.Len())
	}
	return int(n), nil
}

var _ = commands.Add(&command.Spec{
	Name: "lindex", Syntax: "key index", Arity: 3, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: "O(log(N)) for N elements", Exec: openList.Then(listIndex),
	Summary: "Returns the element at an index, from zero, or from -1 back from the end",
})

// listIndex implements LINDEX: it returns the element at an index, or nil. As in Redis, an invalid index is an error
// only if the list exists.
func listIndex(_ command.Tx, args [][]byte, l *List) command.Reply {
	if l.Len() == 0 {
		return command.Reply{}
	}
	index, err := indexIn(l, args[2])
	if err != nil {
		return command.ErrorReply(err)
	}
	element, found := l.At(index)
	if !found {
		return command.Reply{}
	}
	return command.BulkReply(element)
}

var _ = commands.Add(&command.Spec{
	Name: "lset", Syntax: "key index element", Arity: 4, Flags: command.SpecWrite | command.SpecDenyOOM, Since: "1.0.0",
	Complexity: "O(log(N)) for N elements", Access: "RW update", Evidence: command.EvidenceSuccess,
	Exec:    openList.Then(listSet),
	Summary: "Replaces the element at an index",
})

// listSet implements LSET: it replaces the element at an index. An absent key or an index out of range is an error.
func listSet(tx command.Tx, args [][]byte, l *List) command.Reply {
	if l.Len() == 0 {
		return command.ErrorReply(command.ErrNoKey)
	}
	index, err := indexIn(l, args[2])
	if err != nil {
		return command.ErrorReply(err)
	}
	if index < 0 || index >= l.Len() {
		return command.ErrorReply(syntax.Invalidf("index out of range"))
	}
	l.Set(index, args[3])
	l.Save()
	tx.Event(keyevent.List, "lset", args[1])
	return command.OKReply()
}

var _ = commands.Add(&command.Spec{
	Name: "lrange", Syntax: "key start stop", Arity: 4, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: "O(log(N)+M) for M of N elements", Exec: openList.Then(listRange), Options: syntax.CheckIntegers,
	Summary: "Returns the elements from one index to another",
})

func listRange(tx command.Tx, args [][]byte, l *List) command.Reply {
	first, n := spanOf(l, args)
	if l.tree == nil {
		return command.TextsReply(l.packed[first : first+n])
	}
	defer l.store.Pass(l.store.Pass(true))
	array := command.NewArray(tx, command.ReplyArray, n)
	if n > 0 && l.store.CanRead(n) {
		l.Ascend(first, func(element []byte) bool {
			array.AddBulk(element)
			n--
			return n > 0
		})
	}
	return array.Reply()
}

var _ = commands.Add(&command.Spec{
	Name: "ltrim", Syntax: "key start stop", Arity: 4, Flags: command.SpecWrite, Since: "1.0.0",
	Complexity: "O(N) for N elements that are removed, or that are left", Access: "RW delete",
	Exec: openList.Then(listTrim), Options: syntax.CheckIntegers,
	Summary: "Removes the elements that are not between two indexes",
})

// listTrim implements LTRIM: it keeps only the elements from start to stop, inclusive. As in Redis, an existing list
// gets the keyspace event even if nothing is removed, and aborts the transactions that watch it.
func listTrim(tx command.Tx, args [][]byte, l *List) command.Reply {
	first, n := spanOf(l, args)
	if l.Len() == 0 {
		return command.OKReply()
	}
	if n == l.Len() {
		l.store.Touch()
		tx.Event(keyevent.List, "ltrim", args[1])
		return command.OKReply()
	}
	l.Trim(first, n)
	l.Save()
	command.NotifyRemoved(tx, keyevent.List, "ltrim", args[1], n)
	return command.OKReply()
}

func checkInsert(args [][]byte) *katakv.Error {
	if !syntax.EqualFold(args[2], "before") && !syntax.EqualFold(args[2], "after") {
		return syntax.ErrSyntax
	}
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "linsert", Syntax: "key <BEFORE | AFTER> pivot element", Arity: 5,
	Flags: command.SpecWrite | command.SpecDenyOOM, Since: "2.2.0", Complexity: "O(N) for N elements up to the pivot",
	Access: "RW insert", Evidence: command.EvidencePositive, Exec: openList.Then(listInsert), Options: checkInsert,
	Summary: "Adds an element before or after the first one that is equal to another, and returns the list's length; " +
		"-1: there is none",
})

// listInsert implements LINSERT: it inserts an element before or after the first one that equals the pivot. It returns
// the new length, 0 if the key is absent, or -1 if the pivot is not found.
func listInsert(tx command.Tx, args [][]byte, l *List) command.Reply {
	if l.Len() == 0 {
		return command.IntReply(0)
	}
	side := Left
	if syntax.EqualFold(args[2], "after") {
		side = Right
	}
	if !l.InsertBeside(side, args[3], args[4]) {
		return command.IntReply(-1)
	}
	l.Save()
	tx.Event(keyevent.List, "linsert", args[1])
	return command.IntReply(int64(l.Len()))
}

var _ = commands.Add(&command.Spec{
	Name: "lrem", Syntax: "key count element", Arity: 4, Flags: command.SpecWrite, Since: "1.0.0",
	Complexity: "O(N) for N elements that are looked at", Access: "RW delete", Evidence: command.EvidencePositive,
	Exec: openList.Then(listRemove), Options: datatype.CheckNegatable,
	Summary: "Removes the first elements that are equal to one, or the last for a count below zero, or all for zero; " +
		"returns how many",
})

// listRemove implements LREM: it removes up to count elements that equal the argument, and returns how many it removed.
// A negative count searches from the tail, and zero removes all matches.
func listRemove(tx command.Tx, args [][]byte, l *List) command.Reply {
	n, _ := syntax.ParseInt(args[2])
	from := Left
	if n < 0 {
		from, n = Right, -n
	}
	if n == 0 {
		n = math.MaxInt64
	}
	removed := l.Remove(from, args[3], int(n))
	if removed == 0 {
		return command.IntReply(0)
	}
	l.Save()
	command.NotifyRemoved(tx, keyevent.List, "lrem", args[1], l.Len())
	return command.IntReply(int64(removed))
}

func notifyPushed(tx command.Tx, key []byte, at End) {
	event := "lpush"
	if at == Right {
		event = "rpush"
	}
	tx.Event(keyevent.List, event, key)
}

func notifyPopped(tx command.Tx, key []byte, at End, left int) {
	event := "lpop"
	if at == Right {
		event = "rpop"
	}
	command.NotifyRemoved(tx, keyevent.List, event, key, left)
}

// spanOf converts the inclusive start and stop of LRANGE or LTRIM, args[2] and args[3], into a first index and a number
// of elements. Negative indexes count from the end, and the range is clamped to the list.
func spanOf(l *List, args [][]byte) (first, n int) {
	from, _ := syntax.ParseInt(args[2])
	to, _ := syntax.ParseInt(args[3])
	size := int64(l.Len())
	if from < 0 {
		from = max(from+size, 0)
	}
	if to < 0 {
		to = max(to+size, -1)
	}
	from, to = min(from, size), min(to, size-1)
	return int(from), int(max(to-from+1, 0))
}
