package bloom

import (
	"github.com/katakv/katakv/internal/base/murmur"
	"github.com/katakv/katakv/internal/store/rdb"
)

// seed is that of RedisBloom.
const seed = 0xc6a4a7935bd1e995

// digest holds the two hashes of an item, from which its probes in every layer follow.
type digest struct{ first, step uint64 }

func digestOf(item []byte) digest {
	first := murmur.Sum64A(item, seed)
	return digest{first: first, step: murmur.Sum64A(item, first)}
}

// probe returns the number of the item's i-th bit in a layer.
func (d digest) probe(l *rdb.Layer, i uint32) uint64 { return (d.first + uint64(i)*d.step) % l.Bits }
