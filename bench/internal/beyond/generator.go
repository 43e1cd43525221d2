package beyond

import (
	"math"
	"sync/atomic"

	"github.com/katakv/katakv/bench/internal/traffic"
)

// keySpace is what the connections of a trial share.
type keySpace struct {
	keys       int64
	ttlSeconds int64 // of expiring keys
	next       atomic.Int64
}

// generator chooses the keys for the commands of one connection.
type generator struct {
	*traffic.Pipeline
	space *keySpace
}

func newGenerator(space *keySpace, seed, stream uint64) *generator {
	return &generator{Pipeline: traffic.NewPipeline(seed, stream), space: space}
}

// nextKey returns a key that no connection has written yet.
func (g *generator) nextKey() int64 { return g.space.next.Add(1) - 1 }

func (g *generator) uniformKey() int64 { return g.Random.Int64N(g.space.keys) }

// skewedKey approximates a Zipf distribution with exponent 1: the logarithm of the rank is uniform.
func (g *generator) skewedKey() int64 {
	rank := int64(math.Exp(g.Random.Float64() * math.Log(float64(g.space.keys+1))))
	return min(rank, g.space.keys) - 1
}

func (g *generator) anyField() int { return g.Random.IntN(hashFields) }
