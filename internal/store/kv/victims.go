package kv

import (
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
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

// victim is a key that is to be evicted while a database exceeds a goal. That database may be
// [placement.AllDatabases].
type victim struct {
	candidate
	limited  int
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

// evictOrQueue evicts a victim if its data is in memory. It reports whether the victim is deleted or queued.
func (e *Evaluator) evictOrQueue(v victim) bool {
	if e.isCold(v) {
		w := &e.limited.victims
		w.queue = append(w.queue, v)
		w.fresh++
		return true
	}
	deleted := e.evictKey(v.candidate)
	e.countGrowth()
	return deleted
}

// evictWaiting evicts the victims in the queue, up to the first that can wait and is not loaded yet.
func (e *Evaluator) evictWaiting() {
	w, now := &e.limited.victims, e.pending.state.Time
	for len(w.queue) > 0 && e.pending.bytes < maxSweptBytes && e.tx.failure == nil {
		v := w.queue[0]
		size := e.limited.size(v.limited)
		if size > v.goal {
			canWait := now < v.chosenAt+victimPatience && size-v.goal <= size/patientShare
			if canWait && e.isCold(v) {
				w.retryAt = now + victimPause
				return
			}
			e.evictKey(v.candidate)
			e.countGrowth()
		}
		w.queue = w.queue[1:]
		w.fresh = min(w.fresh, len(w.queue))
	}
}

func (e *Evaluator) isCold(v victim) bool {
	return e.misses(v.read)
}

// load is read in a warm-up. The deletion will meet any error too.
func (c candidate) load(r engine.Reader) { _ = c.read(r) }

// read reads what the deletion of the key needs.
func (c candidate) read(r engine.Reader) error {
	key := layout.AppendRecordKey(nil, c.database, c.key)
	data, err := r.GetShared(key)
	if err != nil {
		return err
	}
	record, err := layout.DecodeRecord(data)
	if err != nil || record.Written == 0 || record.IsLarge() {
		return err
	}
	return r.Scan(record.ValueID(c.database, layout.SlotOf(key)).Span(), func(_, _ []byte) bool { return true })
}

// appendWarmUps appends the functions that load the victims which were queued since the last call.
func (w *waitingVictims) appendWarmUps(sweeps []func(*Evaluator)) []func(*Evaluator) {
	for part := range slices.Chunk(w.queue[len(w.queue)-w.fresh:], victimsPerPart) {
		sweeps = append(sweeps, func(scratch *Evaluator) {
			for _, v := range part {
				v.load(scratch.tx.view.reader)
			}
		})
	}
	w.fresh = 0
	return sweeps
}
