package list

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "lmove", Syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT>", Arity: 5, FirstKey: 1, LastKey: 2,
	Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecReturnsValues, Since: "6.2.0",
	Complexity: "O(1)", Access: "RW access delete;RW insert", Exec: moveBetween, Options: checkMove,
	Summary: "Moves an element from an end of one list to an end of another, or of the same one, and returns it",
})

var _ = commands.Add(waitingMoveSpec(&command.Spec{
	Name: "blmove", Syntax: "source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout", Arity: 6, FirstKey: 1,
	LastKey: 2, Step: 1, TimeoutAt: 5, Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecReturnsValues,
	Since: "6.2.0", Complexity: "O(1)", Access: "RW access delete;RW insert", Exec: moveBetween, Options: checkMove,
	Summary: "Like LMOVE, but blocks until the timeout for an element",
}))

func moveBetween(tx command.Tx, args [][]byte) command.Reply {
	from, _ := parseEnd(args[3])
	to, _ := parseEnd(args[4])
	return moveElement(tx, args[1], args[2], from, to)
}

var _ = commands.Add(&command.Spec{
	Name: "rpoplpush", Syntax: "source destination", Arity: 3, FirstKey: 1, LastKey: 2, Step: 1,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecReturnsValues, Since: "1.2.0", Complexity: "O(1)",
	Access: "RW access delete;RW insert", Exec: moveLastToFront,
	Summary: "Moves the last element of a list to the front of another and returns it, as LMOVE RIGHT LEFT does",
})

var _ = commands.Add(waitingMoveSpec(&command.Spec{
	Name: "brpoplpush", Syntax: "source destination timeout", Arity: 4, FirstKey: 1, LastKey: 2, Step: 1, TimeoutAt: 3,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecReturnsValues, Since: "2.2.0", Complexity: "O(1)",
	Access: "RW access delete;RW insert", Exec: moveLastToFront,
	Summary: "Like RPOPLPUSH, but blocks until the timeout for an element",
}))

func moveLastToFront(tx command.Tx, args [][]byte) command.Reply {
	return moveElement(tx, args[1], args[2], Right, Left)
}

// parseEnd parses LEFT or RIGHT.
func parseEnd(word []byte) (End, *katakv.Error) {
	switch {
	case syntax.EqualFold(word, "left"):
		return Left, nil
	case syntax.EqualFold(word, "right"):
		return Right, nil
	}
	return Left, syntax.ErrSyntax
}

func checkMove(args [][]byte) *katakv.Error {
	_, err := parseEnd(args[3])
	if err == nil {
		_, err = parseEnd(args[4])
	}
	return err
}

// moveElement implements LMOVE and RPOPLPUSH: it pops an element from an end of one list, pushes it onto an end of
// another or of the same list, and returns it. The reply is nil if the source is empty.
func moveElement(tx command.Tx, source, destination []byte, from, to End) command.Reply {
	l, err := openList(tx, source)
	if err != nil {
		return command.ErrorReply(err)
	}
	if l.Len() == 0 {
		return command.Reply{}
	}
	// The destination's type is checked before the pop, because a command that fails must not have written. The same
	// key must share one List: two would overwrite each other's changes.
	target := l
	if !bytes.Equal(source, destination) {
		if target, err = openList(tx, destination); err != nil {
			return command.ErrorReply(err)
		}
	}
	moved := l.Pop(from, 1)
	if len(moved) == 0 { // the command read too much, and is refused whatever it returns
		return command.Reply{}
	}
	target.Push(to, moved...)
	l.Save()
	if target != l {
		target.Save()
	}
	notifyPushed(tx, destination, to)
	notifyPopped(tx, source, from, l.Len())
	return command.BulkReply(moved[0])
}

// popSeveral implements LMPOP, and also serves the blocking pops. It pops up to o.Count elements from the first
// non-empty list among the keys, and returns the key and the elements. If all lists are empty it returns a nil array;
// for a blocking command, the shard's leader then makes the client wait.
func popSeveral(tx command.Tx, o datatype.MultiPop) command.Reply {
	for _, key := range o.Keys {
		l, err := openList(tx, key)
		if err != nil {
			return command.ErrorReply(err)
		}
		if l.Len() > 0 {
			return command.Reply{
				Kind: command.ReplyArray,
				Array: []command.Reply{
					command.BulkReply(key), command.TextsReply(popFrom(tx, key, l, End(o.Last), o.Count)),
				},
			}
		}
	}
	return command.Reply{Kind: command.ReplyNilArray}
}

var _ = commands.Add(multiPopSpec(&command.Spec{
	Name: "lmpop", Syntax: "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]", Arity: -4, CountAt: 1,
	Flags: command.SpecWrite | command.SpecReturnsValues, Since: "7.0.0",
	Complexity: "O(N+M) for N keys and M elements that are removed", Access: "RW access delete",
	Summary: "Removes elements from the first non-empty list, and returns them with the key",
}))

var _ = commands.Add(command.BlockingSpec(command.TypeList, multiPopSpec(&command.Spec{
	Name: "blmpop", Syntax: "timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]", Arity: -5, CountAt: 2,
	TimeoutAt: 1, Flags: command.SpecWrite | command.SpecReturnsValues, Since: "7.0.0",
	Complexity: "O(N+M) for N keys and M elements that are removed", Access: "RW access delete",
	Summary: "Like LMPOP, but blocks until the timeout for an element",
})))

// waitingMoveSpec completes the row of BLMOVE or BRPOPLPUSH as a blocking command; see [command.BlockingSpec]. The
// client waits only for the first key, the source: an element in the destination must not wake it.
func waitingMoveSpec(s *command.Spec) *command.Spec {
	wait := command.BlockingSpec(command.TypeList, s).Wait
	s.Wait = func(args [][]byte) *command.Wait {
		w := wait(args)
		w.Keys = 1
		return w
	}
	return s
}

func multiPopSpec(s *command.Spec) *command.Spec {
	return datatype.MultiPopSpec("left", "right", popSeveral, s)
}

var _ = commands.Add(
	waitingPopSpec("blpop", "first", Left),
	waitingPopSpec("brpop", "last", Right),
)

// waitingPopSpec returns the row of BLPOP or BRPOP. Its function never blocks: if all lists are empty it returns nil,
// and the shard's leader makes the client wait.
func waitingPopSpec(name, which string, from End) *command.Spec {
	return command.BlockingSpec(command.TypeList, &command.Spec{
		Name: name, Arity: -3, Flags: command.SpecWrite | command.SpecReturnsValues,
		TimeoutAt: -1, FirstKey: 1, LastKey: -2, Step: 1, Syntax: "key [key ...] timeout", Since: "2.0.0",
		Complexity: "O(N) for N keys", Access: "RW access delete",
		Summary: "Removes the " + which + " element of the first non-empty list, and returns it with the key; blocks" +
			" until the timeout, or indefinitely with 0",
		Exec: func(tx command.Tx, args [][]byte) command.Reply {
			reply := popSeveral(tx, datatype.MultiPop{Keys: args[1 : len(args)-1], Last: from == Right, Count: 1})
			// LMPOP replies [key, [element]], but these commands reply [key, element].
			if reply.Kind == command.ReplyArray && len(reply.Array[1].Array) == 1 {
				reply.Array[1] = reply.Array[1].Array[0]
			}
			return reply
		},
	})
}
