package zset

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// algebra is an operation that makes one sorted set of several.
type algebra uint8

const (
	union algebra = iota
	intersection
	difference
)

const aggregateSyntax = " [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]"

var (
	_ = commands.Add(sortedAlgebraSpecs("zunion",
		"the union of sorted sets",
		"O(N*log(N)) for N members in all sets", aggregateSyntax, "2.0.0", union)...)
	_ = commands.Add(sortedAlgebraSpecs("zinter",
		"the intersection of sorted sets",
		"O(N*M) for M sets, of which the smallest has N members", aggregateSyntax, "2.0.0", intersection)...)
	_ = commands.Add(sortedAlgebraSpecs("zdiff", "the difference of sorted sets",
		"O(N) for N members of all sets", "", "6.2.0", difference)...)
)

// sortedAlgebraSpecs returns the command table rows of a set operation, such as ZINTER, and of its variant that
// stores the result, such as ZINTERSTORE. storeSince is the Redis version that introduced the storing variant. The
// numbers 1 and 2 are the position of numkeys, which follows the destination in that variant.
func sortedAlgebraSpecs(name, result, cost, options, storeSince string, of algebra) []*command.Spec {
	store := name + "store"
	return []*command.Spec{
		{
			Name: name, Syntax: "numkeys key [key ...]" + options + " [WITHSCORES]", Arity: -3, CountAt: 1,
			Flags: command.SpecReadOnly, Since: "6.2.0", Complexity: cost, Options: checkInputs(1),
			Exec: func(tx command.Tx, args [][]byte) command.Reply {
				c, err := openCombination(tx, args, 1, of)
				if err != nil {
					return command.ErrorReply(err)
				}
				return scoredReply(tx, c.combine(), c.scores)
			},
			Summary: "Returns " + result,
		},
		{
			Name: store, Syntax: "destination numkeys key [key ...]" + options, Arity: -4, CountAt: 2, FirstKey: 1,
			LastKey: 1, Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM, Since: storeSince, Complexity: cost,
			Options: checkInputs(2), Access: "OW update;RO access", Evidence: command.EvidencePositive,
			Exec: func(tx command.Tx, args [][]byte) command.Reply {
				c, err := openCombination(tx, args, 2, of)
				if err != nil {
					return command.ErrorReply(err)
				}
				return storeScored(tx, args[1], c.combine(), store)
			},
			Summary: "Stores " + result + " in the destination, and returns its size",
		},
	}
}

// checkInputs returns the validator of the numkeys argument of ZUNION and similar commands; at is its position. The
// options after the keys are checked later, after the types of the keys, so that errors come in Redis's order.
func checkInputs(at int) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		switch n, ok := syntax.ParseInt(args[at]); {
		case !ok:
			return syntax.ErrNotInteger
		case n < 1:
			return syntax.Invalidf("at least 1 input key is needed for '%s' command",
				syntax.Lower(nil, args[0]))
		case n > int64(len(args)-at-1):
			return syntax.ErrSyntax
		}
		return nil
	}
}

// combination is a union, intersection or difference of several inputs.
type combination struct {
	algebra algebra
	inputs  []input
	scores  bool // WITHSCORES: return the scores, too
	// aggregate combines the scores that a member has in two inputs.
	aggregate func(a, b float64) float64
	limit     int // stop counting an intersection at this size; zero means no limit
}

// openCombination prepares ZUNION, ZINTER, ZDIFF or a variant of them: it opens the input keys and then parses the
// options, so that a wrong type is reported first, as in Redis. at is the position of numkeys. It is above 1 only if
// a destination key comes first, that is, if the command stores its result.
func openCombination(tx command.Tx, args [][]byte, at int, of algebra) (*combination, *katakv.Error) {
	n, _ := syntax.ParseInt(args[at])
	c := &combination{algebra: of, aggregate: sum}
	for _, key := range args[at+1 : at+1+int(n)] {
		in, err := openInput(tx, key)
		if err != nil {
			return nil, err
		}
		c.inputs = append(c.inputs, in)
	}
	return c, c.parseOptions(args[at+1+int(n):], at > 1)
}

// parseOptions parses WEIGHTS, AGGREGATE and WITHSCORES, which follow the keys of ZUNION and similar commands. As in
// Redis, a difference accepts neither WEIGHTS nor AGGREGATE, and a command that stores its result (stored) does not
// accept WITHSCORES. AGGREGATE COUNT is a sum in which each score counts as 1.
func (c *combination) parseOptions(options [][]byte, stored bool) *katakv.Error {
	for len(options) > 0 {
		switch {
		case c.algebra != difference && syntax.EqualFold(options[0], "weights") && len(options) > len(c.inputs):
			for i := range c.inputs {
				weight, ok := syntax.ParseDouble(options[1+i])
				if !ok {
					return errWeight
				}
				c.inputs[i].weight = weight
			}
			options = options[1+len(c.inputs):]
		case c.algebra != difference && syntax.EqualFold(options[0], "aggregate") && len(options) > 1:
			counts := syntax.EqualFold(options[1], "count")
			for i := range c.inputs {
				c.inputs[i].counts = counts
			}
			switch {
			case counts, syntax.EqualFold(options[1], "sum"):
				c.aggregate = sum
			case syntax.EqualFold(options[1], "min"):
				c.aggregate = lesser
			case syntax.EqualFold(options[1], "max"):
				c.aggregate = greater
			default:
				return syntax.ErrSyntax
			}
			options = options[2:]
		case !stored && syntax.EqualFold(options[0], "withscores"):
			c.scores, options = true, options[1:]
		default:
			return syntax.ErrSyntax
		}
	}
	return nil
}

var errWeight = syntax.Invalidf("weight value is not a float")

// combine computes the union, intersection or difference of the inputs, ordered by score and member. An intersection
// or difference reads the first input and looks up each of its members in the others.
func (c *combination) combine() []Scored {
	// Smallest first, as in Redis: an intersection then needs the fewest lookups, and floating-point sums round
	// alike.
	if c.algebra != difference {
		slices.SortStableFunc(c.inputs, func(a, b input) int { return cmp.Compare(a.size(), b.size()) })
	}
	meter := c.inputs[0].meter()
	defer meter.Pass(meter.Pass(true))
	var elements []Scored
	switch {
	case c.algebra == union:
		elements = c.unite()
	case c.limit > 0:
		elements = c.firstCommon()
	case c.algebra == difference:
		elements = c.filter(c.inputs[0].all(), c.inputs[1:])
	default:
		elements = c.inputs[0].all()
		for i := 1; i < len(c.inputs); i++ {
			elements = c.filter(elements, c.inputs[i:i+1])
		}
	}
	if !meter.CanRead(0) {
		return nil
	}
	slices.SortFunc(elements, func(a, b Scored) int {
		if a.Score != b.Score {
			return cmp.Compare(a.Score, b.Score)
		}
		return bytes.Compare(a.Member, b.Member)
	})
	return elements
}

// unite computes ZUNION: the members of all inputs, unordered, with their scores combined by AGGREGATE. The inputs
// must be sorted by size. The command is refused if the result takes too much memory.
func (c *combination) unite() []Scored {
	last := len(c.inputs) - 1 // the largest; no input follows it, so its members need not be added to the map
	if last == 0 {
		return c.inputs[0].all()
	}
	size := 0
	for i := range c.inputs {
		size += c.inputs[i].size()
	}
	meter, least := c.inputs[last].meter(), c.inputs[last].size()
	if !c.inputs[last].canRead(size) || !meter.Hold(least*scoredBytes) {
		return nil
	}
	elements, places := make([]Scored, 0, least), make(map[string]int, c.inputs[last-1].size())
	var members textArena
	for i := range c.inputs {
		c.inputs[i].each(func(member []byte, score float64) {
			if at, ok := places[string(member)]; ok {
				elements[at].Score = c.aggregate(elements[at].Score, score)
				return
			}
			if i < last && meter.Hold(collection.ValueBytes+len(member)) {
				places[string(member)] = len(elements)
			}
			if meter.Hold(len(member)) {
				elements = append(elements, Scored{Member: members.clone(member), Score: score})
			}
		})
	}
	return elements
}

// filter keeps the elements whose members one of the inputs has, for an intersection, and aggregates their scores. For
// a difference it keeps the others. It scans an input, or looks up each member. It reuses the memory of elements.
func (c *combination) filter(elements []Scored, inputs []input) []Scored {
	found := make([]bool, len(elements))
	match := func(i int, score float64) { found[i], elements[i].Score = true, c.aggregate(elements[i].Score, score) }
	index := collection.NewIndex(len(elements), func(i int) []byte { return elements[i].Member })
	for _, in := range inputs {
		scans := in.size() <= lookupCost*c.inputs[0].size()
		if scans && in.canRead(in.size()) {
			in.eachStored(func(member []byte, score float64) {
				if i, ok := index.Find(member); ok {
					match(i, in.times(score))
				}
			})
			continue
		}
		for i := range elements {
			if score, ok := in.score(elements[i].Member); ok {
				match(i, score)
			}
		}
	}
	kept := elements[:0]
	for i, e := range elements {
		if found[i] == (c.algebra == intersection) {
			kept = append(kept, e)
		}
	}
	return kept
}

// firstCommon returns up to c.limit elements of the first input whose members all others have.
func (c *combination) firstCommon() []Scored {
	candidates := c.inputs[0].all()
	common := candidates[:0]
	for _, e := range candidates {
		lacks := func(in input) bool {
			_, found := in.score(e.Member)
			return !found
		}
		if len(common) < c.limit && !slices.ContainsFunc(c.inputs[1:], lacks) {
			common = append(common, e)
		}
	}
	return common
}

var _ = commands.Add(&command.Spec{
	Name: "zintercard", Syntax: "numkeys key [key ...] [LIMIT limit]", Arity: -3, CountAt: 1,
	Flags: command.SpecReadOnly, Since: "7.0.0", Complexity: "O(N*M) for M sets, of which the smallest has N members",
	Exec: countSortedIntersection, Options: checkInputs(1),
	Summary: "Returns how many members all of the sorted sets have, or the limit if there are more",
})

// countSortedIntersection executes ZINTERCARD: it counts the members that all inputs have, up to LIMIT. It passes
// only the keys to openCombination, because the options of ZINTER are not allowed here.
func countSortedIntersection(tx command.Tx, args [][]byte) command.Reply {
	n, _ := syntax.ParseInt(args[1])
	c, err := openCombination(tx, args[:2+n], 1, intersection)
	if err == nil {
		c.limit, err = datatype.ParseLimit(args[2+n:])
	}
	if err != nil {
		return command.ErrorReply(err)
	}
	return command.IntReply(int64(len(c.combine())))
}
