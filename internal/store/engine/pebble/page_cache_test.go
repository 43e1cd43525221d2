package pebble

import (
	"math/rand/v2"
	"testing"
	"time"
)

// TestWhichReadsAskThePageCache does 50,000 reads a second for two seconds, after misses have used up the credit.
func TestWhichReadsAskThePageCache(t *testing.T) {
	const reads, interval, gib = 100_000, 20 * time.Microsecond, 1 << 30
	for _, test := range []struct {
		name            string
		machine, tables int64
		hitRate         float64
		least, most     float64 // of the reads
	}{
		{"tables fit, the machine has just started", 8 * gib, 7 * gib, 0, 1, 1},
		{"the memory is unknown", 0, 100 * gib, 0, 1, 1},
		{"nothing is found", 8 * gib, 100 * gib, 0, 0.005, 0.01},
		{"little is found", 8 * gib, 100 * gib, 0.08, 0.005, 0.03},
		{"a part of the data is read most", 8 * gib, 100 * gib, 0.5, 0.9, 1},
	} {
		c := pageCache{machineBytes: test.machine}
		var table missCredit
		c.tableBytes.Store(test.tables)
		for range reads {
			c.recordMiss(&table)
		}
		rng, asked := rand.New(rand.NewPCG(1, 2)), 0
		for i := range reads {
			if !c.shouldUse(&table, time.Duration(i)*interval) {
				continue
			}
			if asked++; rng.Float64() < test.hitRate {
				table.recordHit()
			} else {
				c.recordMiss(&table)
			}
		}
		if got := float64(asked) / reads; got < test.least || got > test.most {
			t.Errorf("%s: %.3f of the reads ask it, want %.3f to %.3f", test.name, got, test.least, test.most)
		}
	}
}

// Each command reads the record of a collection, which the page cache has, and an element, which it lacks.
func TestHitsOfOneTablePayForNoMissesOfAnother(t *testing.T) {
	const commands, interval = 100_000, 20 * time.Microsecond
	c := pageCache{machineBytes: 1}
	c.tableBytes.Store(2)
	var records, elements missCredit
	hits, misses := 0, 0
	for i := range commands {
		now := time.Duration(i) * interval
		if c.shouldUse(&records, now) {
			records.recordHit()
			hits++
		}
		if c.shouldUse(&elements, now) {
			c.recordMiss(&elements)
			misses++
		}
	}
	if hits != commands || misses > commands/100 {
		t.Errorf("%d records and %d elements were read through the page cache, want all and at most 1 %%", hits, misses)
	}
}
