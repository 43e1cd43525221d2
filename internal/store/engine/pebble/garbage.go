package pebble

import (
	"cmp"
	"fmt"
	"math/big"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// Pebble does not know how much garbage it has. It assumes that a deletion frees a value of average size, and that an
// overwrite frees nothing. So garbage is measured: short key ranges, evenly spaced by disk usage, are scanned, and what
// the iterator returns is compared with what it has to skip.

const (
	// garbageSamples is the number of ranges that are scanned.
	garbageSamples = 32
	// minSampleBytes is the least disk space of a range, and maxSampleBytes the live data at which its scan ends.
	minSampleBytes, maxSampleBytes = 128 << 10, 512 << 10
	// boundBytes is the length of the ranges' bounds. It reaches into the subkeys of a collection.
	boundBytes = 32
)

// sample is a key range, and the share of its bytes that is garbage.
type sample struct {
	table
	garbage float64
}

// sampler measures garbage. It keeps the first error.
type sampler struct {
	db  *pebble.DB
	all *table
	// below caches the disk usage up to a key, because all searches begin with the same steps.
	below map[string]int64
	err   error
}

// sampleGarbage returns samples that each stand for an equal part of the bytes of all tables.
func (e *Engine) sampleGarbage(all *table) ([]sample, error) {
	s, samples := sampler{db: e.db, all: all, below: map[string]int64{}}, make([]sample, garbageSamples)
	for i := range samples {
		samples[i].table = s.rangeAt(all.bytes * int64(2*i+1) / (2 * garbageSamples))
		if samples[i].garbage = s.scan(&samples[i].table); s.err != nil {
			return nil, fmt.Errorf("measure the garbage of the state engine: %w", s.err)
		}
		e.writer.throttle.pause()
	}
	return samples, nil
}

// rangeAt bisects the key space for a short range around the key below which the tables have offset bytes. The range
// includes whole blocks, so some table has keys in it.
func (s *sampler) rangeAt(offset int64) table {
	found, low := *s.all, new(big.Int)
	first, last, from, to := []byte{}, s.all.last, int64(0), s.all.bytes
	for bit := 8*boundBytes - 1; bit >= 0; bit-- {
		middle := low.SetBit(low, bit, 1).FillBytes(make([]byte, boundBytes))
		below, known := s.below[string(middle)]
		if !known {
			below = s.usage([]byte{}, middle)
			s.below[string(middle)] = below
		}
		if below > offset {
			last, to = middle, below
			low.SetBit(low, bit, 0)
		} else {
			first, from = middle, below
		}
		if to-from == found.bytes {
			continue
		}
		// The blocks at the upper bound count in full, although all their keys may lie beyond it.
		if string(first) >= string(last) || to-from-s.usage(last, last) < minSampleBytes {
			break
		}
		found = table{first: first, last: last, bytes: to - from}
	}
	return found
}

// usage returns the size of the blocks that may have keys from first to last.
func (s *sampler) usage(first, last []byte) int64 {
	bytes, err := s.db.EstimateDiskUsage(first, last)
	s.err = cmp.Or(s.err, err)
	return int64(bytes)
}

// scan returns the share of a range that is garbage.
func (s *sampler) scan(of *table) float64 {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: of.first, UpperBound: engine.Successor(of.last)})
	if err != nil {
		s.err = cmp.Or(s.err, err)
		return 0
	}
	live := 0
	for valid := it.First(); valid; valid = live < maxSampleBytes && it.Next() {
		value := it.LazyValue()
		live += len(it.Key()) + value.Len()
	}
	stats := it.Stats().InternalStats
	s.err = cmp.Or(s.err, it.Close())
	// The iterator seeks past a range deletion, so it may have read nothing.
	return 1 - float64(live)/float64(max(stats.KeyBytes+stats.ValueBytes, uint64(live), 1))
}
