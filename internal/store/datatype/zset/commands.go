package zset

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

var _ = commands.Add(&command.Spec{
	Name: "zadd", Syntax: "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]", Arity: -4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "1.2.0",
	Complexity: "O(N*log(M)) for N members in a set of M", Access: "RW update", Evidence: command.EvidencePositive,
	Repeats: 2, Exec: sortedAdd, Options: checkSortedAdd,
	Summary: "Gives members of a sorted set scores, and returns how many are new (CH: or changed; INCR: adds, and " +
		"returns the score)",
})

var _ = commands.Add(&command.Spec{
	Name: "zincrby", Syntax: "key increment member", Arity: 4,
	Flags: command.SpecWrite | command.SpecDenyOOM | command.SpecFast, Since: "1.2.0",
	Complexity: "O(log(N)) for N members", Evidence: command.EvidenceSuccess, Exec: sortedIncrement,
	Options: checkSortedIncrement,
	Summary: "Adds to the score of a member and returns it",
})

var openSorted = datatype.NewOpener(command.TypeSortedSet, Open)

var _ = commands.Add(&command.Spec{
	Name: "zrem", Syntax: "key member [member ...]", Arity: -3, Flags: command.SpecWrite | command.SpecFast,
	Since: "1.2.0", Complexity: "O(N*log(M)) for N members of M", Access: "RW delete",
	Evidence: command.EvidencePositive, Repeats: 1, Exec: openSorted.Then(sortedRemove),
	Summary: "Removes members from a sorted set and returns how many were there",
})

// sortedRemove executes ZREM: it removes members from a sorted set, and replies with how many existed.
func sortedRemove(tx command.Tx, args [][]byte, s *SortedSet) command.Reply {
	n := int64(0)
	for _, member := range args[2:] {
		if s.Remove(member) {
			n++
		}
	}
	s.Save()
	if n > 0 {
		command.NotifyRemoved(tx, keyevent.SortedSet, "zrem", args[1], s.Len())
	}
	return command.IntReply(n)
}

var _ = commands.Add(&command.Spec{
	Name: "zcard", Syntax: "key", Arity: 2, Flags: command.SpecReadOnly | command.SpecFast, Since: "1.2.0",
	Complexity: "O(1)", Access: "RO", Exec: openSorted.Then(sortedSize),
	Summary: "Returns how many members a sorted set has",
})

func sortedSize(_ command.Tx, _ [][]byte, s *SortedSet) command.Reply {
	return command.IntReply(int64(s.Len()))
}

var _ = commands.Add(&command.Spec{
	Name: "zscore", Syntax: "key member", Arity: 3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "1.2.0", Complexity: "O(1)", Exec: openSorted.Then(sortedScore),
	Summary: "Returns the score of a member",
})

func sortedScore(_ command.Tx, args [][]byte, s *SortedSet) command.Reply {
	return scoreOf(s, args[2])
}

// scoreOf returns the score of a member, or nil if it is absent.
func scoreOf(s *SortedSet, member []byte) command.Reply {
	if score, found := s.Score(member); found {
		return command.DoubleReply(score)
	}
	return command.Reply{}
}

var _ = commands.Add(&command.Spec{
	Name: "zmscore", Syntax: "key member [member ...]", Arity: -3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "6.2.0", Complexity: "O(N) for N members", Exec: openSorted.Then(sortedScores),
	Summary: "Returns the scores of several members",
})

func sortedScores(_ command.Tx, args [][]byte, s *SortedSet) command.Reply {
	array := make([]command.Reply, len(args)-2)
	for i, member := range args[2:] {
		array[i] = scoreOf(s, member)
	}
	return command.Reply{Kind: command.ReplyArray, Array: array}
}

// checkSortedRank validates the arguments of ZRANK and ZREVRANK: key member [WITHSCORE].
func checkSortedRank(args [][]byte) *katakv.Error {
	switch {
	case len(args) > 4:
		return syntax.ErrArguments(args[0])
	case len(args) == 4 && !syntax.EqualFold(args[3], "withscore"):
		return syntax.ErrSyntax
	}
	return nil
}

var _ = commands.Add(&command.Spec{
	Name: "zrank", Syntax: "key member [WITHSCORE]", Arity: -3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "2.0.0", Complexity: "O(log(N)) for N members",
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return sortedRank(tx, args, false) },
	Options: checkSortedRank,
	Summary: "Returns how many members have lower scores than one",
})

var _ = commands.Add(&command.Spec{
	Name: "zrevrank", Syntax: "key member [WITHSCORE]", Arity: -3, Flags: command.SpecReadOnly | command.SpecFast,
	Since: "2.0.0", Complexity: "O(log(N)) for N members",
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return sortedRank(tx, args, true) },
	Options: checkSortedRank,
	Summary: "Returns how many members have higher scores than one",
})

// sortedRank executes ZRANK, or ZREVRANK if reverse is set. Elements are ordered by score, so it looks up the
// member's score first and then counts the elements before it. As in Redis, a missing member gives a nil array with
// WITHSCORE, and a plain nil without.
func sortedRank(tx command.Tx, args [][]byte, reverse bool) command.Reply {
	s, err := openSorted(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	withScore := len(args) == 4
	score, found := s.Score(args[2])
	switch {
	case !found && withScore:
		return command.Reply{Kind: command.ReplyNilArray}
	case !found:
		return command.Reply{}
	}
	rank := s.Rank(BeforeMember(score, args[2]))
	if reverse {
		rank = s.Len() - 1 - rank
	}
	if withScore {
		return command.Reply{
			Kind: command.ReplyArray, Array: []command.Reply{command.IntReply(int64(rank)), command.DoubleReply(score)},
		}
	}
	return command.IntReply(int64(rank))
}

var _ = commands.Add(&command.Spec{
	Name: "zscan", Syntax: "key cursor [MATCH pattern] [COUNT count] [NOSCORES]", Arity: -3,
	Flags: command.SpecReadOnly, Since: "2.8.0", Complexity: "O(1) for a call, O(N) for all N members",
	Tips: "nondeterministic_output", Exec: openSorted.Then(sortedScan), Options: datatype.CheckCursor,
	Summary: "Returns some members with their scores, and a cursor for the next call; 0: that was all",
})

// sortedScan executes ZSCAN: it replies with one page of members and the next cursor. MATCH filters the page after it
// is read. As in Redis, a missing key gives an empty page before the options are checked.
func sortedScan(_ command.Tx, args [][]byte, s *SortedSet) command.Reply {
	if s.Len() == 0 {
		return datatype.ScanReply(0, nil)
	}
	args, noScores := datatype.CutScanFlag(args, "noscores")
	o, err := datatype.ParseScan(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	var array []command.Reply
	next := s.Scan(o.Cursor, o.Count, func(e Scored) {
		if o.Pattern == nil || syntax.Matches(o.Pattern, e.Member) {
			if array = append(array, command.BulkReply(slices.Clone(e.Member))); !noScores {
				array = append(array, command.BulkReply(syntax.FormatScore(e.Score)))
			}
		}
	})
	return datatype.ScanReply(next, array)
}

var _ = commands.Add(&command.Spec{
	Name: "zrandmember", Syntax: "key [count [WITHSCORES]]", Arity: -2, Flags: command.SpecReadOnly, Since: "6.2.0",
	Complexity: "O(N*log(M)) for N members of M", Tips: "nondeterministic_output", Exec: openSorted.Then(sortedRandom),
	Options: datatype.CheckRandom("withscores"),
	Summary: "Returns a random member, or up to count that differ, or for a count below zero that many, perhaps " +
		"repeatedly",
})

// sortedRandom executes ZRANDMEMBER by drawing random ranks. Without a count it replies with one member. A positive
// count gives distinct members, and a negative one exactly that many, with repetitions.
func sortedRandom(tx command.Tx, args [][]byte, s *SortedSet) command.Reply {
	if len(args) == 2 {
		if s.Len() > 0 {
			if e, found := s.At(int(tx.Random() % uint64(s.Len()))); found {
				return command.BulkReply(e.Member)
			}
		}
		return command.Reply{}
	}
	n, _ := syntax.ParseInt(args[2])
	if n < -datatype.MaxRandomElements {
		return command.ErrorReply(datatype.ErrManyRandom)
	}
	// A failed check refuses the command, so the empty reply is never sent.
	if count := int(min(n, int64(s.Len()))); !s.CanRead(count) || !tx.Hold(max(count, -count)*collection.ValueBytes) {
		return command.Reply{}
	}
	return scoredReply(tx, s.AtRanks(randomRanks(tx, s.Len(), n)), len(args) > 3)
}

// randomRanks returns random numbers from 0 to size-1: up to n different ones in ascending order, or exactly -n that
// may repeat if n is negative.
func randomRanks(tx command.Tx, size int, n int64) []int {
	if size == 0 {
		return nil
	}
	if n < 0 {
		ranks := make([]int, -n)
		for i := range ranks {
			ranks[i] = int(tx.Random() % uint64(size))
		}
		return ranks
	}
	// Robert Floyd's algorithm needs one random number for each result.
	wanted := int(min(n, int64(size)))
	drawn := make(map[int]bool, wanted)
	ranks := make([]int, 0, wanted)
	for top := size - wanted; top < size; top++ {
		rank := int(tx.Random() % uint64(top+1))
		if drawn[rank] {
			rank = top
		}
		drawn[rank] = true
		ranks = append(ranks, rank)
	}
	slices.Sort(ranks)
	return ranks
}

// elementsReply collects members, and their scores if scores is set, for a reply. It copies them, because they are
// valid only while the sorted set is read.
type elementsReply struct {
	command.Array
	scores bool
}

// newElementsReply begins a reply for which n members are expected.
func newElementsReply(tx command.Tx, scores bool, n int) elementsReply {
	if scores {
		return elementsReply{command.NewArray(tx, command.ReplyPairs, 2*n), true}
	}
	return elementsReply{Array: command.NewArray(tx, command.ReplyArray, n)}
}

func (r *elementsReply) add(e Scored) {
	if r.AddBulk(e.Member); r.scores {
		r.Add(command.DoubleReply(e.Score))
	}
}

// scoredReply returns elements as a reply.
func scoredReply(tx command.Tx, elements []Scored, scores bool) command.Reply {
	reply := newElementsReply(tx, scores, len(elements))
	for _, e := range elements {
		reply.add(e)
	}
	return reply.Reply()
}
