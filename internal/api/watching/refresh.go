package watching

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/listing"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// These limit the pages that are listed at a time, since a new leader may make thousands of topics stale. A wide
// listing visits many slots or a whole database, and competes with the writes of its shards.
const maxNarrowListings, maxWideListings = 32, 2

// everyone reads for the topics, which users with different permissions share.
var everyone = access.Default()

// markStaleLocked has a topic compared with the shards, as far as it has keys in some slots.
func (h *Hub) markStaleLocked(t *topic, slots slot.Range) {
	slots = slot.Range{First: max(slots.First, t.slots.First), Last: min(slots.Last, t.slots.Last)}
	covers := func(a, b slot.Range) bool { return a.Contains(b.First) && a.Contains(b.Last) }
	isCovered := slices.ContainsFunc(t.stale, func(other slot.Range) bool { return covers(other, slots) })
	if !slots.Valid() || isCovered {
		return
	}
	t.stale = slices.DeleteFunc(t.stale, func(other slot.Range) bool { return covers(slots, other) })
	t.stale = append(t.stale, slots)
	if !t.refreshing {
		ready := h.mu.listener.ready
		t.refreshing = true
		h.group.Start(func() {
			<-ready
			h.refreshWhileStale(t)
		})
	}
}

func (h *Hub) refreshWhileStale(t *topic) {
	for {
		h.mu.Lock()
		stale, refreshed := t.stale, t.refreshed
		t.stale, t.refreshed, t.refreshing = nil, nil, len(stale) > 0
		h.mu.Unlock()
		if len(stale) == 0 {
			return
		}
		for _, slots := range stale {
			err := h.refresh(t, slots)
			if err != nil {
				h.end(t, err)
				return
			}
		}
		if refreshed != nil {
			close(refreshed)
		}
	}
}

// refresh finds the keys in some slots in which a topic differs from the shards, and waits until the lanes have read
// them.
func (h *Hub) refresh(t *topic, slots slot.Range) *katakv.Error {
	if t.bounds.IsOneKey() {
		return h.readAgain(t, []string{string(t.bounds.From)})
	}
	err := cmp.Or(await(t, h.runningBatches(slots)), h.probe(t, slots))
	if err != nil {
		return err
	}
	t.withView(func(v *view) { v.listing++ })
	err = h.compare(t, slots)
	if err != nil {
		return err
	}
	var deleted []string
	t.withView(func(v *view) {
		deleted = v.unlisted(func(key []byte) bool { return slots.Contains(slot.In(t.query.Database, key)) })
	})
	return h.readAgain(t, deleted)
}

// compare lists a topic's keys in some slots, and has those read whose revisions it lacks.
func (h *Hub) compare(t *topic, slots slot.Range) *katakv.Error {
	memory := h.cfg.Memory.Replies.Reserve()
	config := listing.Config{
		Database: t.query.Database, Topology: h.cfg.Topology(), Slots: &slots,
		Memory: &memory, Patience: memoryPatience, Rounds: &h.cfg.Memory.Searches,
		Run: func(calls []router.Call) { h.execute(t.ctx, calls) },
	}
	query := keyrange.Query{Range: t.query.Range, Order: keyrange.Stored, KeysOnly: true}
	l, err := listing.New(t.ctx, config, query, nil)
	if err != nil {
		return err
	}
	defer l.Close()
	for !l.Done() {
		page, err := h.nextPage(t, l)
		if err != nil {
			return err
		}
		var differing []string
		t.withView(func(v *view) { differing = v.compare(page) })
		memory.Release() // the lanes may wait for the same budget
		err = h.readAgain(t, differing)
		if err != nil {
			return err
		}
	}
	return nil
}

// probe returns an error if a shard with some of the slots is unavailable. Otherwise each stale topic would find that
// out in its turn to list, one timeout after the other.
func (h *Hub) probe(t *topic, slots slot.Range) *katakv.Error {
	var calls []router.Call
	for first := int(slots.First); first <= int(slots.Last); {
		scan := internode.ScanOfKey(t.query.Database, nil)
		scan.Slots, scan.ValuesBelow = slot.Range{First: katakv.Slot(first), Last: katakv.Slot(first)}, 0
		calls = append(calls, router.Call{Operation: scan.Operation(t.query.Database)})
		shard, _ := h.cfg.Topology().ShardAt(scan.Slots.First)
		first = int(shard.Slots.Last) + 1
	}
	h.execute(t.ctx, calls)
	for i := range calls {
		if calls[i].Reply.Err != nil {
			return calls[i].Reply.Err
		}
	}
	return nil
}

// nextPage waits for a turn to list, and reads one page.
func (h *Hub) nextPage(t *topic, l *listing.Listing) ([]keyrange.Record, *katakv.Error) {
	turns := h.narrowListings
	if t.slots.Len() > 1 || t.query.Database != 0 {
		turns = h.wideListings
	}
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
		return l.Next(everyone)
	case <-t.ctx.Done():
		return nil, t.err()
	}
}
