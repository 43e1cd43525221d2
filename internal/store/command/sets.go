package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
)

func openSet(tx Tx, key []byte) (*collection.Map, *katakv.Error) {
	elements, err := open(tx, key, TypeSet)
	if err != nil {
		return nil, err
	}
	return collection.OpenSet(elements), nil
}

var _ = register(&Spec{
	Name: "sadd", Syntax: "key member [member ...]", Arity: -3, Flags: SpecWrite | SpecDenyOOM | SpecFast,
	Group: GroupSet, Since: "1.0.0", Complexity: "O(N) for N members", Exec: setAdd,
	Summary: "Adds members to a set and returns how many of them are new",
})

func setAdd(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	added := int64(0)
	for _, member := range args[2:] {
		if s.Set(member, nil) {
			added++
		}
	}
	s.Save()
	if added > 0 {
		tx.Event(keyevent.Set, "sadd", args[1])
	}
	return IntReply(added)
}

var _ = register(&Spec{
	Name: "srem", Syntax: "key member [member ...]", Arity: -3, Flags: SpecWrite | SpecFast, Group: GroupSet,
	Since: "1.0.0", Complexity: "O(N) for N members", Exec: setRemove,
	Summary: "Removes members from a set and returns how many existed",
})

func setRemove(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return deleteElements(tx, args, s, keyevent.Set, "srem")
}

var _ = register(&Spec{
	Name: "sismember", Syntax: "key member", Arity: 3, Flags: SpecReadOnly | SpecFast, Group: GroupSet, Since: "1.0.0",
	Complexity: "O(1)", Exec: setHas,
	Summary: "Returns whether a set has a member",
})

func setHas(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return yesNo(s.Has(args[2]))
}

var _ = register(&Spec{
	Name: "smismember", Syntax: "key member [member ...]", Arity: -3, Flags: SpecReadOnly | SpecFast, Group: GroupSet,
	Since: "6.2.0", Complexity: "O(N) for N members", Exec: setHasMany,
	Summary: "Returns for each of several members whether a set has it",
})

func setHasMany(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	array := make([]Reply, len(args)-2)
	for i, member := range args[2:] {
		array[i] = yesNo(s.Has(member))
	}
	return Reply{Kind: ReplyArray, Array: array}
}

var _ = register(&Spec{
	Name: "smembers", Syntax: "key", Arity: 2, Flags: SpecReadOnly, Group: GroupSet, Since: "1.0.0",
	Complexity: "O(N) for N members", Exec: setMembers,
	Summary: "Returns all members of a set",
})

func setMembers(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return Reply{Kind: ReplySet, Array: elementsOf(s, true, false)}
}

var _ = register(&Spec{
	Name: "scard", Syntax: "key", Arity: 2, Flags: SpecReadOnly | SpecFast, Group: GroupSet, Since: "1.0.0",
	Complexity: "O(1)", Exec: setSize,
	Summary: "Returns how many members a set has",
})

func setSize(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	return IntReply(int64(s.Len()))
}

var _ = register(&Spec{
	Name: "smove", Syntax: "source destination member", Arity: 4, FirstKey: 1, LastKey: 2, Step: 1,
	Flags: SpecWrite | SpecFast, Group: GroupSet, Since: "1.0.0", Complexity: "O(1)", Exec: setMove,
	Summary: "Moves a member from one set to another",
})

func setMove(tx Tx, args [][]byte) Reply {
	if !tx.Find(args[1]).Found() {
		return IntReply(0) // whatever the other key holds
	}
	source, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	destination, err := openSet(tx, args[2])
	if err != nil {
		return ErrorReply(err)
	}
	if string(args[1]) == string(args[2]) {
		return yesNo(source.Has(args[3]))
	}
	if !source.Delete(args[3]) {
		return IntReply(0)
	}
	source.Save()
	notifyRemoved(tx, keyevent.Set, "srem", args[1], source.Len())
	if destination.Set(args[3], nil) {
		destination.Save()
		tx.Event(keyevent.Set, "sadd", args[2])
	}
	return IntReply(1)
}

var _ = register(&Spec{
	Name: "sscan", Syntax: "key cursor [MATCH pattern] [COUNT count]", Arity: -3, Flags: SpecReadOnly, Group: GroupSet,
	Since: "2.8.0", Complexity: "O(1) for a call, O(N) for all N members", Exec: setScan, Options: checkCursor,
	Summary: "Returns some members, and a cursor for the next call; 0 ends the scan",
})

func setScan(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	switch {
	case err != nil:
		return ErrorReply(err)
	case s.Len() == 0:
		return scanReply(0, nil)
	}
	return scanElements(s, args, false)
}

// checkSetPop checks the count of SPOP.
func checkSetPop(args [][]byte) *katakv.Error {
	if len(args) > 3 {
		return errSyntax
	}
	if len(args) == 3 {
		if n, ok := ParseInt(args[2]); !ok || n < 0 {
			return errNotPositive
		}
	}
	return nil
}

var _ = register(&Spec{
	Name: "spop", Syntax: "key [count]", Arity: -2, Flags: SpecWrite | SpecFast, Group: GroupSet, Since: "1.0.0",
	Complexity: "O(N) for N members returned", Exec: setPop, Options: checkSetPop,
	Summary: "Removes a random member of a set, or up to count, and returns them",
})

func setPop(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	if len(args) == 2 {
		name, _, found := s.Random(tx.Random)
		if !found {
			return Reply{}
		}
		s.Delete(name)
		s.Save()
		notifyRemoved(tx, keyevent.Set, "spop", args[1], s.Len())
		return BulkReply(name)
	}
	n, _ := ParseInt(args[2])
	reply := TextsReply(s.Pop(int(n), tx.Random))
	if reply.Kind = ReplySet; len(reply.Array) > 0 {
		s.Save()
		notifyRemoved(tx, keyevent.Set, "spop", args[1], s.Len())
	}
	return reply
}

func membersReply(members []collection.Element) Reply {
	array := make([]Reply, len(members))
	for i := range members {
		array[i] = BulkReply(members[i].Name)
	}
	return Reply{Kind: ReplyArray, Array: array}
}

func checkRandomMembers(args [][]byte) *katakv.Error {
	switch {
	case len(args) == 2:
		return nil
	case len(args) > 3:
		return errSyntax
	}
	return checkNegatable(args[2])
}

var _ = register(&Spec{
	Name: "srandmember", Syntax: "key [count]", Arity: -2, Flags: SpecReadOnly, Group: GroupSet, Since: "1.0.0",
	Complexity: "O(N) for N members returned", Exec: setRandom, Options: checkRandomMembers,
	Summary: "Returns a random member, or up to count distinct ones; a negative count allows repeats",
})

func setRandom(tx Tx, args [][]byte) Reply {
	s, err := openSet(tx, args[1])
	if err != nil {
		return ErrorReply(err)
	}
	if len(args) == 2 {
		return randomName(tx, s)
	}
	n, _ := ParseInt(args[2])
	drawn, err := randomElements(tx, s, n)
	if err != nil {
		return ErrorReply(err)
	}
	return membersReply(drawn)
}
