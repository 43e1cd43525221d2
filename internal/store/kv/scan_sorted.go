package kv

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// maxSortedKeys limits a database other than 0 that is listed in key order, because each page reads all its keys. It is
// a variable so that tests can lower it.
var maxSortedKeys = 1_000_000

// maxAscendingRun is how many keys of a slot a descending scan takes from below. It reads the rest from above, which
// needs another iterator, and so costs about as much as these steps.
const maxAscendingRun = 16

// selection finds the first records of a page among keys that are stored in another order. Whenever it has twice as
// many candidates as the page takes, it drops the worse ones, and narrows the scan's bounds to exclude them. Most slots
// then cost one seek.
//
// Invariant: the candidates are all visible records within the present bounds that the scan has passed.
type selection struct {
	*scanner
	candidates []keyrange.Record
}

// readAndSort reads a page in key order from several slots, or from a database other than 0.
func (s *scanner) readAndSort() (err error) {
	best := selection{scanner: s}
	if s.read.database == 0 {
		err = best.searchSlots()
	} else {
		err = best.searchDatabase()
	}
	best.trim()
	s.page.Packed, s.page.Count = keyrange.Pack(best.candidates), len(best.candidates)
	return err
}

// searchSlots offers the keys of database 0 that are within the bounds.
func (s *selection) searchSlots() error {
	for slots := s.Slots; slots.First <= slots.Last && s.read.refusal == nil; {
		dense, err := s.searchUpward(slots)
		if dense == nil || err != nil {
			return err
		}
		at := layout.SlotOf(dense)
		rest := engine.Span{Start: dense, End: s.spanOf(slot.Range{First: at, Last: at}).End}
		err = s.read.view.reader.ScanDown(rest, func(engineKey, data []byte) bool {
			return s.Contains(layout.ClientKey(engineKey)) && s.offer(engineKey, data)
		})
		if err != nil {
			return err
		}
		slots.First = at + 1
	}
	return nil
}

// searchUpward offers the keys of some slots in ascending order. For a descending page, it stops in a slot that has
// many keys within the bounds, and returns the engine key of the first one that it has not offered.
func (s *selection) searchUpward(slots slot.Range) (dense []byte, err error) {
	current, run := slots.First, 0
	err = engine.ScanSkipping(s.read.view.reader, s.spanOf(slots), func(engineKey, data []byte) bool {
		if !s.Contains(layout.ClientKey(engineKey)) {
			return true
		}
		if layout.SlotOf(engineKey) != current {
			current, run = layout.SlotOf(engineKey), 0
		}
		run++
		if s.Order == keyrange.Descending && run > maxAscendingRun {
			dense = bytes.Clone(engineKey)
			return false
		}
		return s.offer(engineKey, data)
	}, s.skip)
	return dense, err
}

// searchDatabase offers the keys of a database other than 0 that are within the bounds.
func (s *selection) searchDatabase() error {
	span, visited := layout.DatabaseSpan(layout.PrefixRecord, s.read.database, s.Slots.First), 0
	return s.read.view.reader.Scan(span, func(engineKey, data []byte) bool {
		visited++
		if visited > maxSortedKeys {
			s.read.refuse(katakv.Errorf(katakv.CodeTooLarge, "a database other than 0 is sorted only up to %d keys: "+
				"list it unordered (order=stored), or keep ordered keys in database 0", maxSortedKeys))
			return false
		}
		return !s.Contains(layout.ClientKey(engineKey)) || s.offer(engineKey, data)
	})
}

// offer makes a stored record a candidate, unless it is hidden. It returns false if the scan has failed.
func (s *selection) offer(engineKey, data []byte) bool {
	stored, visible := s.decode(engineKey, data)
	if visible {
		r := s.recordOf(engineKey, &stored)
		r.Key, r.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
		s.candidates = append(s.candidates, r)
		s.bytes += len(r.Key) + len(r.Value)
	}
	if len(s.candidates) > 2*s.Count || s.bytes > 2*s.Bytes {
		s.trim()
	}
	return s.read.refusal == nil
}

// trim sorts the candidates, and keeps those that fit into the page.
func (s *selection) trim() {
	slices.SortFunc(s.candidates, func(a, b keyrange.Record) int { return s.Order.Compare(a.Key, b.Key) })
	s.bytes = 0
	for i := range s.candidates {
		r := &s.candidates[i]
		size := len(r.Key) + len(r.Value)
		if !s.fits(i, s.bytes+size) {
			s.Bounds, s.page.More = s.Before(r.Key, s.Order), true
			s.candidates = slices.Delete(s.candidates, i, len(s.candidates))
			return
		}
		s.bytes += size
	}
}
