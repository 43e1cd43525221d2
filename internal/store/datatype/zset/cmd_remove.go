package zset

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

func checkRemoval(by rangeBy) func(args [][]byte) *katakv.Error {
	return rangeCommand{by: by}.check
}

var _ = commands.Add(
	removalSpec("zremrangebyrank", "start stop", "2.0.0", "Removes a range of members by rank", byRank),
	removalSpec("zremrangebyscore", "min max", "1.2.0", "Removes the members with scores in a range", byScore),
	removalSpec("zremrangebylex", "min max", "2.8.9", "Removes a range of members that have the same score", byMember),
)

func removalSpec(name, bounds, since, summary string, by rangeBy) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key " + bounds, Arity: 4, Flags: command.SpecWrite, Since: since,
		Complexity: "O(M*log(N)) for M of N members",
		Exec:       func(tx command.Tx, args [][]byte) command.Reply { return removeRange(tx, args, by, name) },
		Options:    checkRemoval(by),
		Summary:    summary + ", and returns how many there were",
	}
}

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

// saveRemoval saves a set that has lost n members, and reports the event.
func saveRemoval(tx command.Tx, key []byte, s *collection.SortedSet, n int, event string) {
	if s.Save(); n > 0 {
		command.NotifyRemoved(tx, keyevent.SortedSet, event, key, s.Len())
	}
}

// checkSortedPop checks the count of ZPOPMIN and ZPOPMAX.
func checkSortedPop(args [][]byte) *katakv.Error {
	if len(args) > 3 {
		return syntax.ErrSyntax
	}
	if len(args) == 3 {
		if n, ok := syntax.ParseInt(args[2]); !ok || n < 0 {
			return datatype.ErrNotPositive
		}
	}
	return nil
}

var _ = commands.Add(
	sortedPopSpec("zpopmin",
		"Removes the member with the lowest score, or up to count, and returns them with their scores", false),
	sortedPopSpec("zpopmax",
		"Removes the member with the highest score, or up to count, and returns them with their scores", true),
)

func sortedPopSpec(name, summary string, highest bool) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key [count]", Arity: -2, Flags: command.SpecWrite | command.SpecFast, Since: "5.0.0",
		Complexity: "O(M*log(N)) for M of N members",
		Exec:       func(tx command.Tx, args [][]byte) command.Reply { return sortedPop(tx, args, highest) },
		Options:    checkSortedPop,
		Summary:    summary,
	}
}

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
func withScores(elements []collection.Scored) []command.Reply {
	array := make([]command.Reply, 0, 2*len(elements))
	for _, e := range elements {
		array = append(array, command.BulkReply(e.Member), command.DoubleReply(e.Score))
	}
	return array
}

// popEnd removes and returns up to n elements with the lowest scores, or the highest.
func popEnd(tx command.Tx, key []byte, s *collection.SortedSet, highest bool, n int64) []collection.Scored {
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

// parseSortedPopSeveral parses the arguments of ZMPOP. at is the position of numkeys.
func parseSortedPopSeveral(args [][]byte, at int) (keys [][]byte, highest bool, count int64, err *katakv.Error) {
	keys, rest, err := datatype.TakeCountedKeys(args, at)
	if err != nil {
		return nil, false, 0, err
	}
	if len(rest) == 0 || !syntax.EqualFold(rest[0], "min") && !syntax.EqualFold(rest[0], "max") {
		return nil, false, 0, syntax.ErrSyntax
	}
	highest = syntax.EqualFold(rest[0], "max")
	for rest = rest[1:]; len(rest) > 0; rest = rest[2:] {
		if count > 0 || len(rest) == 1 || !syntax.EqualFold(rest[0], "count") {
			return nil, false, 0, syntax.ErrSyntax
		}
		var ok bool
		if count, ok = syntax.ParseInt(rest[1]); !ok || count < 1 {
			return nil, false, 0, datatype.ErrCount
		}
	}
	return keys, highest, max(count, 1), nil
}

func checkSortedPopSeveral(args [][]byte) *katakv.Error {
	_, _, _, err := parseSortedPopSeveral(args, 1)
	return err
}

var _ = commands.Add(&command.Spec{
	Name: "zmpop", Syntax: "numkeys key [key ...] <MIN | MAX> [COUNT count]", Arity: -4, CountAt: 1,
	Flags: command.SpecWrite, Since: "7.0.0", Complexity: "O(K+M*log(N)) for K keys and M of N members",
	Exec: sortedPopSeveral, Options: checkSortedPopSeveral,
	Summary: "Removes members from the first non-empty sorted set, and returns them with the key",
})

func sortedPopSeveral(tx command.Tx, args [][]byte) command.Reply {
	keys, highest, count, _ := parseSortedPopSeveral(args, 1)
	for _, key := range keys {
		s, err := openSorted(tx, key)
		if err != nil {
			return command.ErrorReply(err)
		}
		if s.Len() == 0 {
			continue
		}
		popped := withScores(popEnd(tx, key, s, highest, count))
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
