package aggregate

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"math/bits"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/search/expression"
)

// Both sketches end at the lowest level at which all their input fits into MaxExactValues entries. A part of the input
// never needs a higher level than the whole, so the order of adding and merging does not matter.

func hash(v value) uint64 {
	sum := sha256.Sum256(v.Append(make([]byte, 0, 64)))
	return binary.BigEndian.Uint64(sum[:])
}

// cardinality is COUNT_DISTINCTISH, by adaptive sampling: it keeps the hashes that begin with level zero bits.
type cardinality struct {
	hashes map[uint64]struct{}
	level  int
}

func (c *cardinality) add(r *run, columns []int) {
	if v := r.get(columns[0]); v.Exists() {
		c.include(hash(v))
	}
}

// include adds the hash of a value to the sketch of COUNT_DISTINCTISH. The sketch keeps only hashes with at least level
// leading zero bits, and estimates the count as their number times 2^level. When it has too many, a higher level drops
// about half of them, which bounds its memory.
func (c *cardinality) include(hash uint64) {
	if bits.LeadingZeros64(hash) >= c.level {
		c.hashes[hash] = struct{}{}
	}
	for len(c.hashes) > MaxExactValues {
		c.raise(c.level + 1)
	}
}

func (c *cardinality) raise(level int) {
	if level > c.level {
		c.level = level
		maps.DeleteFunc(c.hashes, func(hash uint64, _ struct{}) bool { return bits.LeadingZeros64(hash) < level })
	}
}

func (c *cardinality) append(dst []byte) []byte {
	dst = appendCount(appendCount(dst, c.level), len(c.hashes))
	for _, hash := range slices.Sorted(maps.Keys(c.hashes)) {
		dst = appendCount(dst, hash)
	}
	return dst
}

func (c *cardinality) merge(d *codec.Decoder) {
	c.raise(int(d.Uvarint(64)))
	for range entries(d) {
		c.include(d.Uint64())
	}
}

func (c *cardinality) bytes() int { return (6 + len(c.hashes)) * entryBytes }

func (c *cardinality) result() value {
	return expression.Number(math.Ldexp(float64(len(c.hashes)), c.level))
}

// quantile is QUANTILE, by the nearest rank in a histogram. Numbers that differ only in their last level bits share a
// bucket.
type quantile struct {
	fraction float64

	buckets   []bucket
	compacted int // the number of buckets after the last compaction
	level     int
}

type bucket struct {
	lowest float64
	count  uint64
}

func (q *quantile) add(r *run, columns []int) {
	eachNumber(r.get(columns[0]), func(n float64) { q.include(bucket{n, 1}) })
}

// include adds a number with its count to the histogram of QUANTILE, and ignores NaN. Buckets are appended unsorted,
// and compacted only when their number has about doubled, which amortizes the sort.
func (q *quantile) include(b bucket) {
	if math.IsNaN(b.lowest) {
		return
	}
	b.lowest, _ = expression.Number(b.lowest).Float() // both zeros get the same bits
	if q.buckets = append(q.buckets, b); len(q.buckets) > 2*q.compacted+16 {
		q.compact()
	}
}

// compact sorts the histogram of QUANTILE and merges equal buckets. While more than MaxExactValues remain, it ignores
// one more low bit of the numbers, which trades precision for bounded memory.
func (q *quantile) compact() {
	slices.SortFunc(q.buckets, func(a, b bucket) int { return cmp.Compare(a.lowest, b.lowest) })
	for q.join(); len(q.buckets) > MaxExactValues; q.join() {
		q.level++
	}
	q.compacted = len(q.buckets)
}

// join merges, in place, neighboring buckets of QUANTILE's sorted histogram whose numbers differ only in their lowest
// q.level bits. A merged bucket has the lowest number and the sum of the counts.
func (q *quantile) join() {
	n := 0
	for _, b := range q.buckets {
		if n > 0 && (math.Float64bits(b.lowest)^math.Float64bits(q.buckets[n-1].lowest))>>q.level == 0 {
			q.buckets[n-1].count += b.count
		} else {
			q.buckets[n], n = b, n+1
		}
	}
	q.buckets = q.buckets[:n]
}

// append encodes the histogram of QUANTILE for a shard's partial result. It includes the level, the number of low bits
// that are ignored, because the merged histogram cannot be more precise than any of its parts.
func (q *quantile) append(dst []byte) []byte {
	q.compact()
	dst = appendCount(appendCount(dst, q.level), len(q.buckets))
	for _, b := range q.buckets {
		dst = appendCount(appendFloat(dst, b.lowest), b.count)
	}
	return dst
}

func (q *quantile) merge(d *codec.Decoder) {
	q.level = max(q.level, int(d.Uvarint(64)))
	for range entries(d) {
		q.include(bucket{decodeFloat(d), d.Uvarint(maxRows)})
	}
}

func (q *quantile) bytes() int { return entryBytes + 16*cap(q.buckets) }

// result returns the result of QUANTILE by the nearest-rank method: the number of the first bucket at which the
// cumulative count reaches the requested fraction. It is NaN if the group had no numbers.
func (q *quantile) result() value {
	q.compact()
	var total, seen uint64
	for _, b := range q.buckets {
		total += b.count
	}
	for _, b := range q.buckets {
		if seen += b.count; float64(seen)/float64(total) >= q.fraction {
			return expression.Number(b.lowest)
		}
	}
	return expression.Number(math.NaN())
}
