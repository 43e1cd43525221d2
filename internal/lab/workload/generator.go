package workload

import (
	"fmt"
	"math/rand/v2"

	"github.com/katakv/katakv/internal/lab/check"
)

// Mix is a weighted distribution of operations on strings.
type Mix []Choice

// Choice is one kind of operation in a [Mix].
type Choice struct {
	Weight int
	Kind   check.Kind
	// Options are alternatives, of which one is drawn.
	Options []check.SetOptions
	// Delta is the operation's delta. A random number below DeltaRange is added to it.
	Delta, DeltaRange int64
	// OneKey selects a random key, SomeKeys a random number of them. The default is all keys.
	OneKey, SomeKeys bool
}

// Generator draws the operations of one client on registers, counters and logs.
type Generator struct {
	Rand *rand.Rand
	// Prefix distinguishes the client's values from those of other clients.
	Prefix string

	words int
}

// Word returns a value that no other write uses, so that a read shows which write it saw.
func (g *Generator) Word() string {
	g.words++
	return fmt.Sprintf("%s.%d", g.Prefix, g.words)
}

// Draw returns a random operation on keys. value supplies the values that it writes. The caller completes operations
// that depend on earlier reads: CompareAndSet and Transaction.
func (g *Generator) Draw(mix Mix, value func() string, keys ...string) check.Operation {
	c := mix.draw(g.Rand)
	switch {
	case c.OneKey:
		keys = []string{keys[g.Rand.IntN(len(keys))]}
	case c.SomeKeys:
		keys = keys[:1+g.Rand.IntN(len(keys))]
	}
	op := check.Operation{Kind: c.Kind, Keys: keys, Delta: c.Delta}
	switch c.Kind {
	case check.Set, check.SetNX, check.MSet:
		for range keys {
			op.Values = append(op.Values, value())
		}
	case check.Append:
		op.Values = []string{value() + ";"}
	}
	if c.Options != nil {
		op.Options = c.Options[g.Rand.IntN(len(c.Options))]
	}
	if c.DeltaRange > 0 {
		op.Delta += g.Rand.Int64N(c.DeltaRange)
	}
	return op
}

// draw picks one of the mix's kinds of operation at random, in proportion to their weights.
func (m Mix) draw(rng *rand.Rand) *Choice {
	total := 0
	for i := range m {
		total += m[i].Weight
	}
	for at := rng.IntN(total); at >= m[0].Weight; m = m[1:] {
		at -= m[0].Weight
	}
	return &m[0]
}
