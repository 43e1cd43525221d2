package eviction

import (
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/lookahead"
)

// Evicting a key reads its record and the subkeys of a small collection, which sampling has not read. If those are not
// in memory, the victim waits in a queue while a warm-up loads them, and a later entry evicts it.

const (
	// maxWaitingVictims pauses sampling. So many keep a disk busy between two entries.
	maxWaitingVictims = 512
	// victimsPerPart is how many victims one goroutine loads.
	victimsPerPart = 4
	// A victim is evicted, loaded or not, after victimPatience milliseconds. So it is if more than one in
	// patientShare bytes must go: then waiting for the disk slows the writers down.
	victimPatience, patientShare = 200, 32
	// victimPause is after how many milliseconds an idle shard checks its victims again.
	victimPause = 5
)

// victim is a key that is to be evicted while the bytes under a limit exceed a goal.
type victim struct {
	Candidate
	limit    uint8
	goal     int64
	chosenAt int64
}

// waitingVictims is the queue of victims, oldest first.
type waitingVictims struct {
	queue []victim
	// fresh is how many at the end have no warm-up yet.
	fresh   int
	retryAt int64
}

func (w *waitingVictims) add(v victim) {
	w.queue = append(w.queue, v)
	w.fresh++
}

// evictWaiting evicts the victims in the queue, up to the first that can wait and is not loaded yet.
func (b *batch) evictWaiting() {
	w, now := &b.victims, b.entry.Time
	for len(w.queue) > 0 && b.shard.HasRoom() {
		v := w.queue[0]
		size := b.sizes.Bytes(v.limit)
		if size > v.goal {
			canWait := now < v.chosenAt+victimPatience && size-v.goal <= size/patientShare
			if canWait && b.shard.Misses(v.read) {
				w.retryAt = now + victimPause
				return
			}
			b.evict(v.Candidate)
		}
		w.queue = w.queue[1:]
		w.fresh = min(w.fresh, len(w.queue))
	}
}

// read reads what the deletion of the key needs.
func (c Candidate) read(r engine.Reader) error {
	key := layout.AppendRecordKey(nil, c.Database, c.Key)
	data, err := r.GetShared(key)
	if err != nil {
		return err
	}
	record, err := layout.DecodeRecord(data)
	if err != nil || record.Written == 0 || record.IsLarge() {
		return err
	}
	return r.Scan(record.ValueID(c.Database, layout.SlotOf(key)).Span(), func(_, _ []byte) bool { return true })
}

// WarmUps returns functions that load the keys ahead of the cursors, and the victims that were queued since the last
// call. They ignore errors, which the eviction will meet too. e may be nil.
func (e *Evictor) WarmUps() (loads []func(engine.Reader)) {
	if e == nil {
		return nil
	}
	for database := range uint8(layout.Databases) {
		lead := &e.cursors[database].lead
		if lead.Due() {
			lead.Renew()
			left, all := e.spans(database)
			loads = append(loads, func(r engine.Reader) { scanAhead(r, left, all) })
		}
	}
	w := &e.victims
	for part := range slices.Chunk(w.queue[len(w.queue)-w.fresh:], victimsPerPart) {
		loads = append(loads, func(r engine.Reader) {
			for _, v := range part {
				_ = v.read(r)
			}
		})
	}
	w.fresh = 0
	return loads
}

// scanAhead reads spans, one after the other, for the steps of a warm-up.
func scanAhead(r engine.Reader, spans ...engine.Span) {
	steps := lookahead.Steps
	for i := 0; i < len(spans) && steps > 0; i++ {
		_ = r.Scan(spans[i], func(_, value []byte) bool {
			steps -= 1 + len(value)/readBytesPerStep
			return steps > 0
		})
	}
}
