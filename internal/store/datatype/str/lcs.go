package str

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lcs"
	"github.com/katakv/katakv/internal/store/syntax"
)

// maxLCSPairs limits the product of the lengths of both strings, and so the time of LCS to about ten milliseconds.
// Redis has the same limit by default.
const maxLCSPairs = 1 << 27

var (
	errLenAndIdx = syntax.Invalidf("If you want both the length and indexes, please just use IDX.")
	errLCSTypes  = syntax.Invalidf("The specified keys must contain string values")
	errLCSPairs  = katakv.Errorf(katakv.CodeTooLarge,
		"the values are too long for LCS: the product of their lengths is over %d; compare parts", maxLCSPairs)
)

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, ranges, withLength bool
	shortest                   int64 // MINMATCHLEN: leave out shorter matches
}

// parseLCS parses the options of LCS (longest common subsequence): LEN, IDX, MINMATCHLEN and WITHMATCHLEN. LEN and IDX
// exclude each other.
func parseLCS(args [][]byte) (o lcsOptions, err *katakv.Error) {
	for i := 3; i < len(args); i++ {
		switch {
		case syntax.EqualFold(args[i], "idx"):
			o.ranges = true
		case syntax.EqualFold(args[i], "len"):
			o.length = true
		case syntax.EqualFold(args[i], "withmatchlen"):
			o.withLength = true
		case syntax.EqualFold(args[i], "minmatchlen") && i+1 < len(args):
			i++
			ok := false
			if o.shortest, ok = syntax.ParseInt(args[i]); !ok {
				return o, syntax.ErrNotInteger
			}
		default:
			return o, syntax.ErrSyntax
		}
	}
	if o.length && o.ranges {
		return o, errLenAndIdx
	}
	return o, nil
}

var _ = commands.Add(&command.Spec{
	Name: "lcs", Syntax: "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]", Arity: -3, FirstKey: 1,
	LastKey: 2, Step: 1, Flags: command.SpecReadOnly, Since: "7.0.0",
	Complexity: "O(N*M) for values of N and M bytes", Exec: longestCommon,
	Summary: "Returns the longest common subsequence of two strings, its length (LEN) or its positions (IDX)",
})

// longestCommon implements LCS: it returns the longest common subsequence of two strings, its length (LEN), or the
// ranges that match (IDX). An absent key counts as an empty string. The time grows with the product of the lengths, so
// that product is limited before the strings are read.
func longestCommon(tx command.Tx, args [][]byte) command.Reply {
	valueA, valueB := tx.Find(args[1]), tx.Find(args[2])
	if valueA.Type > command.TypeString || valueB.Type > command.TypeString {
		return command.ErrorReply(errLCSTypes)
	}
	o, err := parseLCS(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	sizeA, sizeB := valueA.Size, valueB.Size
	if (sizeA+1)*(sizeB+1) > maxLCSPairs {
		return command.ErrorReply(errLCSPairs)
	}
	a, b := readPadded(tx, args[1], sizeA, 0, sizeA), readPadded(tx, args[2], sizeB, 0, sizeB)
	if o.length {
		return command.IntReply(int64(lcs.Length(a, b)))
	}
	common, matches := lcs.Common(a, b)
	if !o.ranges {
		return command.BulkReply(common)
	}
	ranges := []command.Reply{}
	for _, m := range matches {
		if int64(m.Size) < o.shortest {
			continue
		}
		match := []command.Reply{rangeReply(m.A, m.Size), rangeReply(m.B, m.Size)}
		if o.withLength {
			match = append(match, command.IntReply(int64(m.Size)))
		}
		ranges = append(ranges, command.Reply{Kind: command.ReplyArray, Array: match})
	}
	return command.Reply{Kind: command.ReplyMap, Array: []command.Reply{
		command.BulkReply([]byte("matches")),
		{Kind: command.ReplyArray, Array: ranges},
		command.BulkReply([]byte("len")), command.IntReply(int64(len(common))),
	}}
}

// rangeReply returns the first and the last position of a range.
func rangeReply(first, size int) command.Reply {
	return command.Reply{
		Kind:  command.ReplyArray,
		Array: []command.Reply{command.IntReply(int64(first)), command.IntReply(int64(first + size - 1))},
	}
}
