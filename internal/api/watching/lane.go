package watching

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
)

const (
	// laneCount is above the usual number of shards, so that one without a leader holds up few keys of others. Lanes
	// have fixed slots, because a key must keep its lane when its shard splits.
	laneCount = 64
	laneSlots = katakv.SlotCount / laneCount
	// maxQueuedKeys limits the reported keys that wait in a lane. A refresh finds the further ones.
	maxQueuedKeys = 2048
	// lookupKeys is how many keys a lane reads at a time.
	lookupKeys = 128
)

// name is a key and its database.
type name struct {
	database uint8
	key      string
}

// lane reads the changed keys of some slots, one batch after the other. So a hot key is read as often as possible, not
// as often as it is written. Hub.mu guards it.
type lane struct {
	// Each is nil if there is none. The lane has a goroutine while it has either.
	waiting, running *batch
}

type batch struct {
	names map[name]struct{}
	// done is closed once the topics have the results, or have ended.
	done chan struct{}
}

func laneOf(database uint8, key []byte) int { return int(slot.In(database, key)) / laneSlots }

func slotsOfLane(at int) slot.Range {
	return slot.Range{First: katakv.Slot(at * laneSlots), Last: katakv.Slot((at+1)*laneSlots - 1)}
}

func (l *lane) isFull() bool { return l.waiting != nil && len(l.waiting.names) >= maxQueuedKeys }

// queueLocked has a key read, and returns the batch that does so.
func (h *Hub) queueLocked(n name) *batch {
	l := &h.mu.lanes[laneOf(n.database, []byte(n.key))]
	if l.waiting == nil {
		l.waiting = &batch{names: map[name]struct{}{}, done: make(chan struct{})}
		if l.running == nil {
			h.group.Start(func() { h.drain(l) })
		}
	}
	l.waiting.names[n] = struct{}{}
	return l.waiting
}

// readAgain has keys of a topic read, and waits for that.
func (h *Hub) readAgain(t *topic, keys []string) *katakv.Error {
	for chunk := range slices.Chunk(keys, maxQueuedKeys/2) { // so reported keys need not wait long, and find room
		var batches []*batch
		h.mu.Lock()
		for _, key := range chunk {
			batches = append(batches, h.queueLocked(name{t.query.Database, key}))
		}
		h.mu.Unlock()
		err := await(t, slices.Compact(batches))
		if err != nil {
			return err
		}
	}
	return nil
}

// runningBatches returns the batches that the lanes of some slots are reading.
func (h *Hub) runningBatches(slots slot.Range) (batches []*batch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, l := range h.mu.lanes[slots.First/laneSlots : slots.Last/laneSlots+1] {
		if l.running != nil {
			batches = append(batches, l.running)
		}
	}
	return batches
}

// await waits for batches, and returns an error if the topic has ended.
func await(t *topic, batches []*batch) *katakv.Error {
	for _, b := range batches {
		select {
		case <-b.done:
		case <-t.ctx.Done():
		}
	}
	return t.err()
}

// drain is the goroutine of a lane.
func (h *Hub) drain(l *lane) {
	for {
		h.mu.Lock()
		b := l.waiting
		l.running, l.waiting = b, nil
		h.mu.Unlock()
		if b == nil {
			return
		}
		for names := range slices.Chunk(slices.Collect(maps.Keys(b.names)), lookupKeys) {
			h.read(h.newLookups(names))
		}
		close(b.done)
	}
}

// newLookups returns a lookup for each key that is still watched.
func (h *Hub) newLookups(names []name) (lookups []*lookup) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, n := range names {
		l := &lookup{database: n.database, key: []byte(n.key)}
		for t := range h.mu.index.containing(l.key) {
			if t.query.Database == n.database {
				l.topics = append(l.topics, t)
				l.wantsValue = l.wantsValue || !t.query.KeysOnly
			}
		}
		if len(l.topics) > 0 {
			lookups = append(lookups, l)
		}
	}
	return lookups
}

// publish passes the results of lookups to their topics. An error ends those.
func (h *Hub) publish(lookups []*lookup) {
	records := map[*topic][]keyrange.Record{}
	for _, l := range lookups {
		for _, t := range l.topics {
			if l.err != nil {
				h.end(t, l.err)
			} else {
				records[t] = append(records[t], l.record)
			}
		}
	}
	for t, changed := range records {
		h.charge(t, t.store(changed))
		h.scheduleExpiry(t)
	}
}
