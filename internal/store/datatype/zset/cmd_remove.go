package zset

import (
	"math"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(
	removalSpec("zremrangebyrank", "start stop", "2.0.0", "Removes a range of members by rank", byRank),
	removalSpec("zremrangebyscore", "min max", "1.2.0", "Removes the members with scores in a range", byScore),
	removalSpec("zremrangebylex", "min max", "2.8.9", "Removes a range of members that have the same score", byMember),
)

// removalSpec returns the command table row of ZREMRANGEBYRANK, ZREMRANGEBYSCORE or ZREMRANGEBYLEX. by says which kind
// of bounds it takes. The command's name is also that of its keyspace event.
func removalSpec(name, bounds, since, summary string, by rangeBy) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key " + bounds, Arity: 4, Flags: command.SpecWrite, Since: since,
		Complexity: "O(M*log(N)) for M of N members", Access: "RW delete", Evidence: command.EvidencePositive,
		Exec:    func(tx command.Tx, args [][]byte) command.Reply { return removeRange(tx, args, by, name) },
		Options: rangeCommand{by: by}.check,
		Summary: summary + ", and returns how many there were",
	}
}

// removeRange executes ZREMRANGEBYRANK, ZREMRANGEBYSCORE and ZREMRANGEBYLEX, and replies with the number of removed
// members. event names the keyspace event. The arguments were validated before, so parsing cannot fail.
func removeRange(tx command.Tx, args [][]byte, by rangeBy, event string) command.Reply {
	r, _ := rangeCommand{by: by}.parse(args)
	s, err := openSorted(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	n := s.RemoveRange(r.within(s))
	saveRemoval(tx, args[1], s, n, event)
	return command.IntReply(int64(n))
}

// saveRemoval saves a set from which n members were removed, and emits the keyspace event if there were any.
func saveRemoval(tx command.Tx, key []byte, s *SortedSet, n int, event string) {
	if s.Save(); n > 0 {
		command.NotifyRemoved(tx, keyevent.SortedSet, event, key, s.Len())
	}
}

var _ = commands.Add(
	sortedPopSpec("zpopmin",
		"Removes the member with the lowest score, or up to count, and returns them with their scores", false),
	sortedPopSpec("zpopmax",
		"Removes the member with the highest score, or up to count, and returns them with their scores", true),
)

// sortedPopSpec returns the command table row of ZPOPMIN, or of ZPOPMAX if highest is set.
func sortedPopSpec(name, summary string, highest bool) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key [count]", Arity: -2,
		Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues, Since: "5.0.0",
		Complexity: "O(M*log(N)) for M of N members", Access: "RW access delete", Evidence: command.EvidenceElement,
		Exec:    func(tx command.Tx, args [][]byte) command.Reply { return sortedPop(tx, args, highest) },
		Options: datatype.CheckPop,
		Summary: summary,
	}
}

// sortedPop executes ZPOPMIN, or ZPOPMAX if highest is set. As in Redis, the reply is a flat member and score without
// a count argument, and a list of pairs with one, which RESP3 nests.
func sortedPop(tx command.Tx, args [][]byte, highest bool) command.Reply {
	s, err := openSorted(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	n, shape := int64(1), command.ReplyArray
	if len(args) == 3 {
		n, _ = syntax.ParseInt(args[2])
		shape = command.ReplyPairs
	}
	popped := popEnd(tx, args[1], s, highest, n)
	return command.Reply{Kind: shape, Array: withScores(popped)}
}

// withScores returns members and their scores in turn. The replies keep the members.
func withScores(elements []Scored) []command.Reply {
	array := make([]command.Reply, 0, 2*len(elements))
	for _, e := range elements {
		array = append(array, command.BulkReply(e.Member), command.DoubleReply(e.Score))
	}
	return array
}

// popEnd removes and returns up to n elements with the lowest scores, or the highest, for all pop commands. It saves
// the set and emits the keyspace event.
func popEnd(tx command.Tx, key []byte, s *SortedSet, highest bool, n int64) []Scored {
	if n == 0 {
		return nil
	}
	event := "zpopmin"
	if highest {
		event = "zpopmax"
	}
	popped := s.Pop(highest, int(min(n, math.MaxInt32)))
	saveRemoval(tx, key, s, len(popped), event)
	return popped
}

var _ = commands.Add(multiPopSpec(&command.Spec{
	Name: "zmpop", Syntax: "numkeys key [key ...] <MIN | MAX> [COUNT count]", Arity: -4, CountAt: 1,
	Flags: command.SpecWrite | command.SpecReturnsValues, Since: "7.0.0",
	Complexity: "O(K+M*log(N)) for K keys and M of N members", Access: "RW access delete",
	Summary: "Removes members from the first non-empty sorted set, and returns them with the key",
}))

// popSeveral executes ZMPOP and the blocking pops: it pops up to o.Count elements from the first key whose set is not
// empty. The reply is that key and a list of [member, score] pairs, or a nil array if all sets are empty.
func popSeveral(tx command.Tx, o datatype.MultiPop) command.Reply {
	for _, key := range o.Keys {
		s, err := openSorted(tx, key)
		if err != nil {
			return command.ErrorReply(err)
		}
		if s.Len() == 0 {
			continue
		}
		popped := withScores(popEnd(tx, key, s, o.Last, o.Count))
		pairs := make([]command.Reply, len(popped)/2)
		for i := range pairs {
			pairs[i] = command.Reply{Kind: command.ReplyArray, Array: popped[2*i : 2*i+2 : 2*i+2]}
		}
		return command.Reply{
			Kind:  command.ReplyArray,
			Array: []command.Reply{command.BulkReply(key), {Kind: command.ReplyArray, Array: pairs}},
		}
	}
	return command.Reply{Kind: command.ReplyNilArray}
}

func multiPopSpec(s *command.Spec) *command.Spec {
	return datatype.MultiPopSpec("min", "max", popSeveral, s)
}

var _ = commands.Add(command.BlockingSpec(command.TypeSortedSet, multiPopSpec(&command.Spec{
	Name: "bzmpop", Syntax: "timeout numkeys key [key ...] <MIN | MAX> [COUNT count]", Arity: -5, CountAt: 2,
	TimeoutAt: 1, Flags: command.SpecWrite | command.SpecReturnsValues, Since: "7.0.0",
	Complexity: "O(K+M*log(N)) for K keys and M of N members", Access: "RW access delete",
	Summary: "Like ZMPOP, but blocks until the timeout for a member",
})))

var _ = commands.Add(
	waitingSortedPopSpec("bzpopmin", "lowest", "min"),
	waitingSortedPopSpec("bzpopmax", "highest", "max"),
)

// waitingSortedPopSpec returns the command table row of the blocking command BZPOPMIN or BZPOPMAX. end is "min" or
// "max", and which is the word for the summary. The command runs as a ZMPOP of one element.
func waitingSortedPopSpec(name, which, end string) *command.Spec {
	return command.BlockingSpec(command.TypeSortedSet, &command.Spec{
		Name: name, Arity: -3, Flags: command.SpecWrite | command.SpecFast | command.SpecReturnsValues,
		TimeoutAt: -1, FirstKey: 1, LastKey: -2, Step: 1,
		Syntax: "key [key ...] timeout", Since: "5.0.0", Complexity: "O(K+log(N)) for K keys and N members",
		Access: "RW access delete",
		Summary: "Removes the member with the " + which + " score from the first non-empty sorted set, and returns " +
			"it with key and score; blocks until the timeout, or indefinitely with 0",
		Exec: func(tx command.Tx, args [][]byte) command.Reply {
			reply := popSeveral(tx, datatype.MultiPop{Keys: args[1 : len(args)-1], Last: end == "max", Count: 1})
			// Flatten ZMPOP's [key, [[member, score]]] to [key, member, score].
			if reply.Kind == command.ReplyArray && len(reply.Array[1].Array) == 1 {
				reply.Array = append(reply.Array[:1], reply.Array[1].Array[0].Array...)
			}
			return reply
		},
	})
}
