package set

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var openSet = datatype.NewOpener(command.TypeSet, collection.OpenSet)

var _ = commands.Add(&command.Spec{
	Name: "sadd", Syntax: "key member [member ...]", Arity: -3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast | command.SpecAddsJob, Since: "1.0.0",
	Complexity: "O(N) for N members", Access: "RW insert", Evidence: command.EvidencePositive, Repeats: 1,
	Exec:    openSet.Then(setAdd),
	Summary: "Adds members to a set and returns how many of them are new",
})

// setAdd implements SADD: it adds members to a set, and returns how many of them are new. A set is a map without
// values.
func setAdd(tx command.Tx, args [][]byte, s *collection.Map) command.Reply {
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
	return command.IntReply(added)
}

var _ = commands.Add(&command.Spec{
	Name: "srem", Syntax: "key member [member ...]", Arity: -3, Flags: command.SpecWrite | command.SpecFast,
	Since: "1.0.0", Complexity: "O(N) for N members", Access: "RW delete", Evidence: command.EvidencePositive,
	Repeats: 1, Exec: openSet.Then(setRemove),
	Summary: "Removes members from a set and returns how many existed",
})

func setRemove(tx command.Tx, args [][]byte, s *collection.Map) command.Reply {
	return datatype.DeleteElements(tx, args, s, keyevent.Set, "srem")
}

var _ = commands.Add(&command.Spec{
	Name: "sismember", Syntax: "key member", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast, Since: "1.0.0",
	Complexity: "O(1)", Access: "RO", Exec: openSet.Then(datatype.HasElement),
	Summary: "Returns whether a set has a member",
})

var _ = commands.Add(&command.Spec{
	Name: "smismember", Syntax: "key member [member ...]", Arity: -3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "6.2.0", Complexity: "O(N) for N members", Exec: openSet.Then(setHasMany),
	Summary: "Returns for each of several members whether a set has it",
})

func setHasMany(_ command.Tx, args [][]byte, s *collection.Map) command.Reply {
	array := make([]command.Reply, len(args)-2)
	for i, member := range args[2:] {
		array[i] = command.FlagReply(s.Has(member))
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

var _ = commands.Add(&command.Spec{
	Name: "smembers", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: "O(N) for N members", Tips: "nondeterministic_output_order", Exec: openSet.Then(setMembers),
	Summary: "Returns all members of a set",
})

func setMembers(tx command.Tx, _ [][]byte, s *collection.Map) command.Reply {
	return datatype.ElementsOf(tx, command.ReplySet, s, true, false)
}

var _ = commands.Add(&command.Spec{
	Name: "scard", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "1.0.0",
	Complexity: "O(1)", Access: "RO", Exec: openSet.Then(datatype.CountElements),
	Summary: "Returns how many members a set has",
})

var _ = commands.Add(&command.Spec{
	Name: "smove", Syntax: "source destination member", Arity: 4, FirstKey: 1, LastKey: 2, Step: 1,
	Flags: command.SpecWrite | command.SpecFast, Since: "1.0.0", Complexity: "O(1)",
	Access: "RW access delete;RW insert", Exec: setMove,
	Summary: "Moves a member from one set to another",
})

// setMove implements SMOVE: it moves a member from one set to another, and returns 1 if the source had it. As in Redis,
// an absent source yields 0 even if the destination holds another type. Both types are checked before the first write,
// because a command that fails must not have written.
func setMove(tx command.Tx, args [][]byte) command.Reply {
	if !tx.Find(args[1]).Found() {
		return command.IntReply(0)
	}
	source, err := openSet(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	destination, err := openSet(tx, args[2])
	if err != nil {
		return command.ErrorReply(err)
	}
	if string(args[1]) == string(args[2]) {
		return command.FlagReply(source.Has(args[3]))
	}
	if !source.Delete(args[3]) {
		return command.IntReply(0)
	}
	source.Save()
	command.NotifyRemoved(tx, keyevent.Set, "srem", args[1], source.Len())
	if destination.Set(args[3], nil) {
		destination.Save()
		tx.Event(keyevent.Set, "sadd", args[2])
	}
	return command.IntReply(1)
}

var _ = commands.Add(&command.Spec{
	Name: "sscan", Syntax: "key cursor [MATCH pattern] [COUNT count]", Arity: -3, Flags: command.SpecReadOnly,
	Since: "2.8.0", Complexity: "O(1) for a call, O(N) for all N members", Tips: "nondeterministic_output",
	Exec: openSet.Then(setScan), Options: datatype.CheckCursor,
	Summary: "Returns some members, and a cursor for the next call; 0 ends the scan",
})

func setScan(_ command.Tx, args [][]byte, s *collection.Map) command.Reply {
	return datatype.ScanElements(s, args, false)
}

var _ = commands.Add(&command.Spec{
	Name: "spop", Syntax: "key [count]", Arity: -2,
	Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues, Since: "1.0.0",
	Complexity: "O(N) for N members returned", Access: "RW access delete", Tips: "nondeterministic_output",
	Evidence: command.EvidenceElement, Exec: openSet.Then(setPop), Options: datatype.CheckPop,
	Summary: "Removes a random member of a set, or up to count, and returns them",
})

// setPop implements SPOP: it removes and returns one random member, or with a count a set of up to that many.
// Randomness is safe here, because replicas apply the leader's writes instead of executing the command.
func setPop(tx command.Tx, args [][]byte, s *collection.Map) command.Reply {
	if len(args) == 2 {
		name, _, found := s.Random(tx.Random)
		if !found {
			return command.Reply{}
		}
		s.Delete(name)
		s.Save()
		command.NotifyRemoved(tx, keyevent.Set, "spop", args[1], s.Len())
		return command.BulkReply(name)
	}
	n, _ := syntax.ParseInt(args[2])
	reply := command.TextsReply(s.Pop(int(n), tx.Random))
	if reply.Kind = command.ReplySet; len(reply.Array) > 0 {
		s.Save()
		command.NotifyRemoved(tx, keyevent.Set, "spop", args[1], s.Len())
	}
	return reply
}

func membersReply(members []collection.Element) command.Reply {
	array := make([]command.Reply, len(members))
	for i := range members {
		array[i] = command.BulkReply(members[i].Name)
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// checkRandomMembers validates the arguments of SRANDMEMBER: key [count], where count may be negative.
func checkRandomMembers(args [][]byte) *katakv.Error {
	switch {
	case len(args) == 2:
		return nil
	case len(args) > 3:
		return syntax.ErrSyntax
	}
	return datatype.CheckNegatable(args)
}

var _ = commands.Add(&command.Spec{
	Name: "srandmember", Syntax: "key [count]", Arity: -2, Flags: command.SpecReadOnly, Since: "1.0.0",
	Complexity: "O(N) for N members returned", Tips: "nondeterministic_output", Exec: openSet.Then(setRandom),
	Options: checkRandomMembers,
	Summary: "Returns a random member, or up to count distinct ones; a negative count allows repeats",
})

// setRandom implements SRANDMEMBER.
func setRandom(tx command.Tx, args [][]byte, s *collection.Map) command.Reply {
	return datatype.RandomReply(tx, args, s, membersReply)
}
