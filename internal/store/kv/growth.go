package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

// counter is the state of computing how the pending entry changes the sizes of databases. Each write is counted once.
type counter struct {
	counted int // writes of the pending entry that were looked at
	ranges  int // how many of them are in [writes.ranges]
	// subkeys is the entry's change in the bytes of each value's subkeys. large marks the values whose subkeys are
	// deleted as one range.
	subkeys map[layout.ValueID]int64
	large   map[layout.ValueID]bool
	// [counter.small] holds collections that are deleted as a range although they were not large before the entry.
	small map[layout.ValueID]bool
	// known maps the position of the first write that [limited.countDeletion] has counted to that of its last.
	known map[int]int
}

// maxSummedSubkeys limits how many subkeys are read to count what the deletion of some subkeys frees. After a larger
// one, everything is counted anew outside the core.
const maxSummedSubkeys = 1 << 16

// beginEntry must be called when an entry begins.
func (l *limited) beginEntry() { l.growth, l.counter, l.recount = growth{}, counter{}, false }

// markSmall must be called before a collection that was not large before the entry is deleted as a range. Size
// accounting keeps totals only for large values, so it must read this one's subkeys to learn what the deletion frees.
func (l *limited) markSmall(of layout.ValueID) {
	if l.counter.small == nil {
		l.counter.small = map[layout.ValueID]bool{}
	}
	l.counter.small[of] = true
}

// countDeletion counts the deletion of a key of known size, which the writes in the positions [from, to) make. They are
// not counted again, which would read what they delete.
func (l *limited) countDeletion(database uint8, bytes, from, to int) {
	l.growth.bytes[database] -= int64(bytes)
	l.growth.keys[database]--
	if l.counter.known == nil {
		l.counter.known = map[int]int{}
	}
	l.counter.known[from] = to - 1
}

// noteGrowth must be called when the record next replaces old, of the same long string. If that makes the string large,
// size accounting has no total for it yet, and must know that in case the entry also deletes it.
func (e *Evaluator) noteGrowth(database uint8, s katakv.Slot, old, next *layout.Record) {
	if e.limited != nil && next.IsLarge() && !old.IsLarge() {
		e.limited.markSmall(next.ValueID(database, s))
	}
}

// countGrowth computes how the pending entry changes the bytes and key counts of databases with a size limit. It is
// incremental: it processes only the writes that were added since the last call.
func (e *Evaluator) countGrowth() {
	l, d := e.limited, &e.pending
	// Reading the old size of so many subkeys would block the core, so the databases are measured anew in the
	// background.
	if l.counter.counted == 0 && d.deletedSubkeys > maxSummedSubkeys {
		l.recount = true
		return
	}
	if l.counter.counted == 0 && len(d.cleared) > 0 {
		e.countCleared()
	}
	for ; l.counter.counted < len(d.list); l.counter.counted++ {
		at := l.counter.counted
		last, isKnown := l.counter.known[at]
		if isKnown {
			l.counter.counted = last
			continue
		}
		w := &d.list[at]
		record := layout.IsRecordKey(w.Key)
		// Track the position in d.ranges, so that subkeyBytesBefore can leave out what earlier ranges have deleted.
		if c := &l.counter; c.ranges < len(d.ranges) && w.Effect == layout.EffectDeleteRange &&
			bytes.Equal(w.Key, d.ranges[c.ranges].Start) {
			c.ranges++
		}
		if !record && !layout.IsSubkey(w.Key) || !l.counts(layout.DatabaseOf(w.Key)) {
			continue
		}
		if w.Effect == layout.EffectDeleteRange {
			e.countRange(w)
			continue
		}
		if last, _ := d.find(w.Key); last != at {
			continue // a later write of the same key counts
		}
		if record {
			e.countRecord(w)
		} else {
			e.countSubkey(w)
		}
	}
}

// countCleared accounts for the pending entry's flushes in the sizes of databases with a limit. A database that is
// flushed in all slots of the shard restarts at zero. If only some slots are flushed, the freed size is unknown, and
// the databases must be measured anew.
func (e *Evaluator) countCleared() {
	l := e.limited
	for database := range uint8(layout.Databases) {
		if !l.counts(database) {
			continue
		}
		all := layout.DatabaseIn(*e.shard.meta.Slots, layout.PrefixRecord, database)
		for _, span := range e.pending.cleared {
			switch {
			case bytes.Compare(span.Start, all.Start) <= 0 && bytes.Compare(span.End, all.End) >= 0:
				l.growth.flushed[database] = true
			case overlap(span, all):
				l.recount = true
			}
		}
	}
}

// countRecord adds the write or deletion of a record to the pending entry's change in database size: it subtracts the
// old record and adds the new one. It also tracks large values, whose subkeys have a running total so that their
// deletion can be counted without reading them.
func (e *Evaluator) countRecord(w *layout.Write) {
	l, database := e.limited, layout.DatabaseOf(w.Key)
	var was layout.Record
	if old, present := e.tx.view.readBeforePending(w.Key, engine.Reader.GetShared); present {
		l.growth.bytes[database] -= int64(len(w.Key) + len(old))
		l.growth.keys[database]--
		was, _ = layout.DecodeRecord(old) // of a damaged record nothing is known
	}
	if w.Record == nil {
		return
	}
	l.growth.bytes[database] += int64(len(w.Key) + w.Record.Bytes())
	l.growth.keys[database]++
	if !w.Record.IsLarge() {
		return
	}
	of := w.Record.ValueID(database, layout.SlotOf(w.Key))
	if l.counter.large == nil {
		l.counter.large = map[layout.ValueID]bool{}
	}
	l.counter.large[of] = true
	if was.Creation == of.Creation && !was.IsLarge() { // it has just become large
		l.growth.large = append(l.growth.large, largeChange{of: of, bytes: e.subkeyBytesBefore(of, nil, nil)})
	}
}

// countSubkey adds the write or deletion of a subkey to the pending entry's change in database size: the new size minus
// the old one.
func (e *Evaluator) countSubkey(w *layout.Write) {
	of, _ := layout.SplitSubkey(w.Key)
	change := int64(0)
	if w.Effect == layout.EffectPut {
		change = int64(len(w.Key) + len(w.Value))
	}
	if of.Creation.Index() != e.pending.index { // a value that this entry has created has no older subkeys
		if old, present := e.tx.view.readBeforePending(w.Key, engine.Reader.Get); present {
			change -= int64(len(w.Key) + len(old))
		}
	}
	e.limited.addSubkeyBytes(of, change)
}

func (l *limited) addSubkeyBytes(of layout.ValueID, change int64) {
	l.growth.bytes[of.Database] += change
	if l.counter.subkeys == nil {
		l.counter.subkeys = map[layout.ValueID]int64{}
	}
	l.counter.subkeys[of] += change
}

// countRange subtracts a range deletion of subkeys from the size of their database. For a part of a collection, or for
// a small one, it reads the deleted subkeys. For a whole large value it only records the deletion, and the value's
// running total is subtracted later.
func (e *Evaluator) countRange(w *layout.Write) {
	l := e.limited
	of, name := layout.SplitSubkey(w.Key)
	// A range that starts at a name deletes only some subkeys. One that starts at the bare prefix deletes the whole
	// value.
	if len(name) > 0 {
		l.addSubkeyBytes(of, -e.subkeyBytesBefore(of, w.Key, w.Value))
		return
	}
	l.growth.bytes[of.Database] -= l.counter.subkeys[of] // what this entry has written to the value
	delete(l.counter.subkeys, of)
	if l.counter.small[of] {
		l.growth.bytes[of.Database] -= e.subkeyBytesBefore(of, nil, nil)
		return
	}
	l.growth.large = append(l.growth.large, largeChange{of: of, gone: true})
}

// subkeyBytesBefore reads a collection's subkeys as they were before the pending entry, and returns their size for the
// accounting of database sizes. If from is set, it counts only those between two engine keys that no earlier range of
// the entry has deleted, so that none is subtracted twice. After maxSummedSubkeys it gives up, and has the databases
// measured anew in the background.
func (e *Evaluator) subkeyBytesBefore(of layout.ValueID, from, to []byte) (sum int64) {
	var earlier []engine.Span
	span := engine.Span{Start: from, End: to}
	if from != nil {
		earlier = e.pending.ranges[:e.limited.counter.ranges-1]
	} else {
		span = of.Span()
	}
	left := maxSummedSubkeys
	count := func(key, value []byte) bool {
		sum += int64(len(key) + len(value))
		left--
		return left > 0
	}
	proposed := subkeytree.NewCursor(e.overlay.ordered(), span, false)
	err := e.tx.view.mergeAhead(span, false, of.Creation.Index(), earlier, count, proposed)
	e.tx.fail(err, "count the subkeys of a collection")
	e.limited.recount = e.limited.recount || left == 0
	return sum
}

// endGrowth completes the size accounting of the pending entry, and returns the entry's change in the bytes and key
// counts of databases with a limit. That includes the changes to the running totals of large values.
func (e *Evaluator) endGrowth() *growth {
	l := e.limited
	e.countGrowth()
	for of, change := range l.counter.subkeys {
		if l.counter.large[of] && change != 0 {
			l.growth.large = append(l.growth.large, largeChange{of: of, bytes: change})
		}
	}
	g := l.growth
	return &g
}
