package segment

import (
	"math"
	"math/bits"
	"sort"

	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// Sorted is a list of pairs in ascending order:
//
//	code u64 | document u32
type Sorted struct {
	pairs  []byte
	blocks *block.Checker
}

const pairBytes = 12

type pair struct {
	code uint64
	doc  uint32
}

func (o *output) pair(p pair) {
	o.buf = le.AppendUint32(le.AppendUint64(o.buf, p.code), p.doc)
	o.spill()
}

// Len returns the number of pairs.
func (s Sorted) Len() int { return len(s.pairs) / pairBytes }

func (s Sorted) at(i int) pair {
	p := s.pairs[i*pairBytes:][:pairBytes]
	if !s.blocks.Verified(p) {
		s.blocks.Check(p)
	}
	return pair{le.Uint64(p), le.Uint32(p[8:])}
}

// Code returns the code of pair i.
func (s Sorted) Code(i int) uint64 { return s.at(i).code }

// Doc returns the document of pair i.
func (s Sorted) Doc(i int) uint32 { return s.at(i).doc }

// Between returns the pairs with codes from low to high, inclusive.
func (s Sorted) Between(low, high uint64) Sorted {
	s.pairs = s.pairs[pairBytes*sort.Search(s.Len(), func(i int) bool { return s.Code(i) >= low }):]
	s.pairs = s.pairs[:pairBytes*sort.Search(s.Len(), func(i int) bool { return s.Code(i) > high })]
	return s
}

// seekHash returns the position of the first code that is at least hash. Hashes are uniformly distributed, so
// interpolation needs few cache misses. Bisection takes over after a few probes, which bounds the worst case.
func (s Sorted) seekHash(hash uint64) int {
	const interpolations = 8
	n := s.Len()
	pairsIn := func(span uint64) int {
		pairs, _ := bits.Mul64(span, uint64(n))
		return int(pairs)
	}
	low, high, i := 0, n, pairsIn(hash)
	for probes := 0; low < high; probes++ {
		if i = min(max(i, low), high-1); probes >= interpolations {
			i = (low + high) / 2
		}
		if code := s.Code(i); code < hash {
			low, i = i+1, i+pairsIn(hash-code)
		} else {
			high, i = i, i-pairsIn(code-hash)
		}
	}
	return low
}

// NumberCode maps numbers to codes of the same order. Both zeros have the same code.
func NumberCode(number float64) uint64 {
	if number < 0 {
		return ^math.Float64bits(number)
	}
	return math.Float64bits(number) | 1<<63
}

// Around returns the candidates for a geo radius query: the ranges of a list of geohashes that cover a circle. They
// also contain points outside it, so the caller must check the distances.
func (s Sorted) Around(center schema.Point, meters float64) (ranges []Sorted) {
	// Near a pole, a circle spans more longitudes than the cells around its center cover, so all points are candidates.
	edge := geo.Position{Longitude: center.Longitude, Latitude: math.Copysign(geo.MaxLatitude, center.Latitude)}
	if meters >= geo.Distance(geo.Position(center), edge) {
		return []Sorted{s}
	}
	area := geo.Area{Center: onMap(center), Radius: meters}
	for _, cells := range area.ScoreRanges() {
		ranges = append(ranges, s.Between(uint64(cells.From), uint64(cells.To)-1))
	}
	return ranges
}

// onMap moves a point on the eastern or northern edge of the map, which has no cell, into the last cell.
func onMap(p schema.Point) geo.Position {
	const inside = 1e-9
	return geo.Position{
		Longitude: min(p.Longitude, geo.MaxLongitude-inside),
		Latitude:  min(p.Latitude, geo.MaxLatitude-inside),
	}
}
