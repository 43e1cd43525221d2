package zset

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
)

// input is a set or sorted set that ZUNION and similar commands read. The members of a set have the score 1.
type input struct {
	sorted *SortedSet
	set    *collection.Map
	weight float64
	counts bool // AGGREGATE COUNT: every score counts as 1
}

// lookupCost is how many elements can be read in sequence in the time of one lookup.
const lookupCost = 8

// scoredBytes is the memory of an element without its member, with its share of a [collection.Index].
const scoredBytes = 48

func openInput(tx command.Tx, key []byte) (input, *katakv.Error) {
	if tx.Find(key).Type == command.TypeSet {
		return input{set: collection.OpenSet(tx.Collection(key, command.TypeSet)), weight: 1}, nil
	}
	s, err := openSorted(tx, key)
	return input{sorted: s, weight: 1}, err
}

func (in *input) size() int {
	if in.set != nil {
		return in.set.Len()
	}
	return in.sorted.Len()
}

func (in *input) meter() collection.Meter {
	if in.set != nil {
		return in.set.Meter()
	}
	return in.sorted.store
}

// canRead is [collection.Meter.CanRead] for n elements.
func (in *input) canRead(n int) bool {
	if in.set != nil {
		return in.set.CanRead(n)
	}
	return in.sorted.CanRead(n)
}

// score looks up a member in one input of ZINTER or ZDIFF, and returns its score times the input's weight. A member
// of a plain set has the score 1. Infinity times zero gives NaN, which is returned unchanged, because Redis's
// intersection aggregates it that way.
func (in *input) score(member []byte) (score float64, found bool) {
	if in.set != nil {
		return in.weight, in.set.Has(member)
	}
	score, found = in.sorted.Score(member)
	return in.times(score), found
}

func (in *input) weighted(score float64) float64 { return orZero(in.times(score)) }

func (in *input) times(score float64) float64 {
	if in.counts {
		return in.weight
	}
	return score * in.weight
}

// orZero returns 0 for NaN, as Redis does for sums and products of infinities that are undefined.
func orZero(score float64) float64 {
	if math.IsNaN(score) {
		return 0
	}
	return score
}

func sum(a, b float64) float64 { return orZero(a + b) }

// lesser and greater return the first argument if 0 and -0 are compared, unlike Go's min and max.
func lesser(a, b float64) float64 {
	if b < a {
		return b
	}
	return a
}

func greater(a, b float64) float64 {
	if b > a {
		return b
	}
	return a
}

// all returns copies of all elements of an input of ZUNION or a similar command, with weighted scores. It returns nil
// if they take too much memory, which fails the command.
func (in *input) all() []Scored {
	meter := in.meter()
	if !in.canRead(in.size()) || !meter.Hold(in.size()*scoredBytes) {
		return nil
	}
	elements := make([]Scored, 0, in.size())
	var members textArena
	in.each(func(member []byte, score float64) {
		if meter.Hold(len(member)) {
			elements = append(elements, Scored{Member: members.clone(member), Score: score})
		}
	})
	return elements
}

// each visits all elements of an input of ZUNION or a similar command, with their scores times the input's weight.
// Members of a plain set have the score 1. A member is valid only during the call of visit.
func (in *input) each(visit func(member []byte, score float64)) {
	in.eachStored(func(member []byte, score float64) { visit(member, in.weighted(score)) })
}

// eachStored is each without the weight.
func (in *input) eachStored(visit func(member []byte, score float64)) {
	if in.set != nil {
		in.set.All(func(name, _ []byte) bool {
			visit(name, 1)
			return true
		})
		return
	}
	in.sorted.Visit(Range{Limit: -1}, func(e Scored) bool {
		visit(e.Member, e.Score)
		return true
	})
}

// textArena copies many short texts into a few buffers.
type textArena []byte

// maxClonesBytes bounds a buffer, which stays in memory as long as any of its texts.
const maxClonesBytes = 64 << 10

// clone copies text into the current buffer, which saves an allocation for each member. A full buffer is replaced,
// not grown, since earlier copies still point into it. The copy's capacity is capped, so that an append to it cannot
// overwrite the next one.
func (c *textArena) clone(text []byte) []byte {
	if cap(*c)-len(*c) < len(text) {
		*c = make([]byte, 0, max(len(text), min(2*cap(*c), maxClonesBytes)))
	}
	from := len(*c)
	*c = append(*c, text...)
	return (*c)[from:len(*c):len(*c)]
}
