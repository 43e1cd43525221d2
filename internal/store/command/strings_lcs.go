package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/lcs"
)

// maxLCSPairs limits the product of the lengths of both strings, and so the time of LCS to about ten milliseconds.
// Redis has the same limit by default.
const maxLCSPairs = 1 << 27

var (
	errLenAndIdx = katakv.Errorf(katakv.CodeInvalid, "If you want both the length and indexes, please just use IDX.")
	errLCSTypes  = katakv.Errorf(katakv.CodeInvalid, "The specified keys must contain string values")
	errLCSPairs  = katakv.Errorf(katakv.CodeTooLarge,
		"the values are too long for LCS: the product of their lengths is over %d; compare parts", maxLCSPairs)
)

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, ranges, withLength bool
	shortest                   int64 // MINMATCHLEN: leave out shorter matches
}

func parseLCS(args [][]byte) (o lcsOptions, err *katakv.Error) {
	for i := 3; i < len(args); i++ {
		switch {
		case equalFold(args[i], "idx"):
			o.ranges = true
		case equalFold(args[i], "len"):
			o.length = true
		case equalFold(args[i], "withmatchlen"):
			o.withLength = true
		case equalFold(args[i], "minmatchlen") && i+1 < len(args):
			i++
			ok := false
			if o.shortest, ok = ParseInt(args[i]); !ok {
				return o, errNotInteger
			}
		default:
			return o, errSyntax
		}
	}
	if o.length && o.ranges {
		return o, errLenAndIdx
	}
	return o, nil
}

var _ = register(&Spec{
	Name: "lcs", Syntax: "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]", Arity: -3, FirstKey: 1,
	LastKey: 2, Step: 1, Flags: SpecReadOnly, Group: GroupString, Since: "7.0.0",
	Complexity: "O(N*M) for values of N and M bytes", Exec: longestCommon,
	Summary: "Returns the longest common subsequence of two strings, its length (LEN) or its positions (IDX)",
})

func longestCommon(tx Tx, args [][]byte) Reply {
	valueA, valueB := tx.Find(args[1]), tx.Find(args[2])
	if valueA.Type > TypeString || valueB.Type > TypeString {
		return ErrorReply(errLCSTypes)
	}
	o, err := parseLCS(args)
	if err != nil {
		return ErrorReply(err)
	}
	sizeA, sizeB := valueA.Size, valueB.Size
	if (sizeA+1)*(sizeB+1) > maxLCSPairs {
		return ErrorReply(errLCSPairs)
	}
	a, b := readPadded(tx, args[1], sizeA, 0, sizeA), readPadded(tx, args[2], sizeB, 0, sizeB)
	if o.length {
		return IntReply(int64(lcs.Length(a, b)))
	}
	common, matches := lcs.Common(a, b)
	if !o.ranges {
		return BulkReply(common)
	}
	ranges := []Reply{}
	for _, m := range matches {
		if int64(m.Size) < o.shortest {
			continue
		}
		match := []Reply{rangeReply(m.A, m.Size), rangeReply(m.B, m.Size)}
		if o.withLength {
			match = append(match, IntReply(int64(m.Size)))
		}
		ranges = append(ranges, Reply{Kind: ReplyArray, Array: match})
	}
	return Reply{Kind: ReplyMap, Array: []Reply{
		BulkReply([]byte("matches")),
		{Kind: ReplyArray, Array: ranges},
		BulkReply([]byte("len")), IntReply(int64(len(common))),
	}}
}

// rangeReply returns the first and the last position of a range.
func rangeReply(first, size int) Reply {
	return Reply{Kind: ReplyArray, Array: []Reply{IntReply(int64(first)), IntReply(int64(first + size - 1))}}
}
