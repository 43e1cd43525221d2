package chaos

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

var ifAbsent = []check.SetOptions{check.IfAbsent}

// mixes are the operations for each kind of keys. The first of each reads all keys.
var mixes = [keyKinds]workload.Mix{
	words: {
		{Weight: 34, Kind: check.Get},
		{Weight: 18, Kind: check.Set},
		{Weight: 17, Kind: check.Set, Options: []check.SetOptions{check.IfAbsent, check.IfPresent, check.WithGet}},
		{Weight: 4, Kind: check.SetNX},
		{Weight: 10, Kind: check.Append},
		{Weight: 5, Kind: check.Strlen},
		{Weight: 4, Kind: check.Exists},
		{Weight: 8, Kind: check.Del},
	},
	numbers: {
		{Weight: 35, Kind: check.Get},
		{Weight: 45, Kind: check.IncrBy, Delta: 1},
		{Weight: 10, Kind: check.IncrBy, Delta: -1000, DeltaRange: 2001},
		{Weight: 6, Kind: check.Set},
		{Weight: 4, Kind: check.Del},
	},
	groups: {
		{Weight: 32, Kind: check.MGet},
		{Weight: 22, Kind: check.MSet},
		{Weight: 14, Kind: check.Get, OneKey: true},
		{Weight: 10, Kind: check.Set, OneKey: true},
		{Weight: 6, Kind: check.Append, OneKey: true},
		{Weight: 6, Kind: check.Del, SomeKeys: true},
		{Weight: 5, Kind: check.Exists},
		{Weight: 5, Kind: check.Set, OneKey: true, Options: ifAbsent},
	},
	texts: {
		{Weight: 60, Kind: check.Get},
		{Weight: 30, Kind: check.Set},
		{Weight: 5, Kind: check.Set, Options: ifAbsent},
		{Weight: 5, Kind: check.Del},
	},
	counts: {{Weight: 60, Kind: check.Get}, {Weight: 40, Kind: check.IncrBy, Delta: 1}},
}

// generator generates the operations of one client.
type generator struct {
	workload.Generator
	client int
}

func newGenerator(client int, rng *rand.Rand) *generator {
	return &generator{workload.Generator{Rand: rng, Prefix: strconv.Itoa(client)}, client}
}

// next draws a random operation on keys, from the mix of commands for their kind. Written values are unique, so that
// the checkers can tell which write a read saw.
func (g *generator) next(kind keyKind, keys []string) check.Operation {
	value := g.Word
	if kind == numbers {
		value = func() string { return fmt.Sprint(g.Rand.Int64N(1e12)) } // practically unique
	}
	op := g.Draw(mixes[kind], value, keys...)
	op.Client = g.client
	return op
}

// read returns a read of all keys.
func (g *generator) read(kind keyKind, keys []string) check.Operation {
	return check.Operation{Client: g.client, Kind: mixes[kind][0].Kind, Keys: keys}
}

func operation(kind check.Kind, keys []string, values ...string) check.Operation {
	return check.Operation{Kind: kind, Keys: keys, Values: values}
}
