package expiry

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// Sweep is a leader's state of deleting expired keys. It lasts as long as the leadership, the slots and the expiry
// times of the shard stay the same.
type Sweep struct {
	shard    katakv.ShardID
	slots    slot.Range
	schedule schedule
	// surveyFrom is that of the next [Search].
	surveyFrom []byte

	// running is the search under way, or nil. written has the hashes of the records that were applied since it began,
	// and flushed the ranges.
	running *Search
	written []uint64
	flushed []engine.Span

	// queue has the found keys, of which the pending entry has taken the first ones. prepared finds those that are
	// prepared, by their hash.
	queue    []*Key
	taken    int
	prepared map[uint64]*Key
}

// Outcome is what an entry has done with a key.
type Outcome uint8

const (
	// Done means that the key or its expired fields are deleted, or were already.
	Done Outcome = iota
	// FieldsLeft means that the steps did not suffice. The hash has a new marker.
	FieldsLeft
	// Refused means that the key cannot be deleted now. A later search finds it again.
	Refused
	// EntryFull ends the batch before the key.
	EntryFull
)

// NewSweep returns the sweep of a new leader.
func NewSweep(shard katakv.ShardID, slots slot.Range) *Sweep {
	return &Sweep{
		shard: shard, slots: slots, schedule: newSchedule(slots.Len() + slot.Single),
		surveyFrom: []byte{}, prepared: map[uint64]*Key{},
	}
}

// SetSubscribed says whether clients may have subscribed to expired events.
func (s *Sweep) SetSubscribed(subscribed bool) { s.schedule.subscribed = subscribed }

// NoteRequest tells the sweep that clients are waiting for the core.
func (s *Sweep) NoteRequest(now int64, operations int) { s.schedule.noteRequest(now, operations) }

// NoteMarkers lets the markers that the pending entry writes pay for deletions.
func (s *Sweep) NoteMarkers(count int) {
	if s.schedule.behind || len(s.queue) > 0 {
		s.schedule.pay(count)
	}
}

// Add must be called for each new marker, once the engine holds it. A search could miss it before.
func (s *Sweep) Add(m Marker) { s.schedule.add(m) }

// Watches reports whether Written and Flushed must be called for the entries that are applied.
func (s *Sweep) Watches() bool { return s.running != nil || len(s.prepared) > 0 }

// Written reports an applied write or deletion of a record, by its engine key.
func (s *Sweep) Written(recordKey []byte) {
	hash := xxh3.Hash(recordKey)
	s.unprepare(hash)
	if s.running != nil {
		s.written = append(s.written, hash)
	}
}

// Flushed reports an applied deletion of a range of records.
func (s *Sweep) Flushed(span engine.Span) {
	s.unprepareIn(span)
	if s.running != nil {
		s.flushed = append(s.flushed, span)
	}
}

func (s *Sweep) unprepare(hash uint64) {
	k := s.prepared[hash]
	if k != nil {
		k.Prepared = false
		delete(s.prepared, hash)
	}
}

func (s *Sweep) unprepareIn(span engine.Span) {
	for _, k := range s.queue {
		if k.Prepared && span.Contains(k.RecordKey) {
			s.unprepare(k.hash)
		}
	}
}

// SearchDue reports whether StartSearch should be called.
func (s *Sweep) SearchDue(now int64) bool {
	hasRoom := s.running == nil && len(s.queue) < searchKeys/2
	return hasRoom && (s.surveyFrom != nil || s.schedule.searchAt() <= now)
}

// StartSearch returns a search for the keys that have expired by now, or nil if there is nothing to read.
func (s *Sweep) StartSearch(now int64, options SearchOptions) *Search {
	var visits []visit
	if options.Following {
		s.schedule.skipSearch(now)
	} else {
		visits = s.schedule.startSearch(now)
	}
	if len(visits) == 0 && s.surveyFrom == nil {
		return nil
	}
	s.running = &Search{
		Shard: s.shard, options: options, slots: s.slots, until: now, steps: 4 * s.schedule.steps(now),
		visits: visits, surveyFrom: s.surveyFrom,
	}
	return s.running
}

// EndSearch queues the keys of a search that has run. It ignores a search of another sweep.
func (s *Sweep) EndSearch(search *Search) {
	if search != s.running {
		return
	}
	for _, m := range search.surveyed {
		s.schedule.lower(m.Place, m.At)
	}
	s.schedule.endSearch(search.visits)
	var urgent []*Key
	for _, k := range search.keys {
		if k.Marker.Urgent {
			urgent = append(urgent, k)
			continue
		}
		s.queue = append(s.queue, k)
		if k.Prepared {
			s.unprepare(k.hash) // the same key may be found twice, and the map can watch only one
			s.prepared[k.hash] = k
		}
	}
	s.queue = slices.Insert(s.queue, 0, urgent...)
	s.taken = 0
	// The search may have read any of these records before or after its change.
	for _, hash := range s.written {
		s.unprepare(hash)
	}
	for _, span := range s.flushed {
		s.unprepareIn(span)
	}
	s.running, s.written, s.flushed, s.surveyFrom = nil, nil, nil, search.surveyFrom
}

// BatchDue reports whether an entry should call Take. alone is set if it would be made only for that.
func (s *Sweep) BatchDue(now int64, alone bool) bool {
	if len(s.queue) == 0 {
		return false
	}
	first := s.queue[0].Marker
	return first.At <= now && (first.Urgent || s.schedule.batchDue(now, alone))
}

// MustAdvanceTime reports whether an entry is needed only to log the time, which was last logged at logged.
func (s *Sweep) MustAdvanceTime(now, logged int64) bool {
	return s.running == nil && s.schedule.mustAdvanceTime(now, logged)
}

// Take passes a batch of keys to expire, which adds their deletion to the pending entry. expire gets the steps that it
// may spend on fields, and returns how many it has deleted.
func (s *Sweep) Take(now int64, expire func(k *Key, steps int) (fields int, outcome Outcome)) {
	budget, used := s.schedule.steps(now), 0
	isPaused := !s.schedule.batchDue(now, false)
	for s.taken < len(s.queue) && used < budget {
		k := s.queue[s.taken]
		mustWait := k.Marker.At > now || isPaused && !k.Marker.Urgent
		if mustWait {
			break
		}
		// A hash that is not finished has to wait for another search, so it gets at least a large batch.
		fields, outcome := expire(k, max(budget-used, 2*batchSteps))
		if outcome == EntryFull {
			break
		}
		if outcome == Refused {
			s.schedule.lower(k.Marker.Place, k.Marker.At)
		}
		s.schedule.behind = s.schedule.behind || outcome == FieldsLeft
		s.taken++
		used += 1 + fields
	}
	s.schedule.spend(used, s.taken < len(s.queue))
	if !isPaused {
		s.schedule.pause(now)
	}
}

// Discard returns the keys of an entry that was not proposed to the queue.
func (s *Sweep) Discard() { s.taken = 0 }

// Settle removes the keys of the pending entry from the queue, once that is proposed or has turned out to be empty.
func (s *Sweep) Settle() {
	for _, k := range s.queue[:s.taken] {
		if k.Prepared {
			delete(s.prepared, k.hash)
		}
	}
	clear(s.queue[:s.taken])
	s.queue, s.taken = s.queue[s.taken:], 0
}
