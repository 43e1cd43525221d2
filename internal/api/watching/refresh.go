package watching

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/listing"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
)

// maxListings limits the topics that are listed at a time, since a new leader may make thousands of them stale.
const maxListings = 32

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
	err := await(t, h.runningBatches(slots))
	if err != nil {
		return err
	}
	select {
	case h.listings <- struct{}{}:
		defer func() { <-h.listings }()
	case <-t.ctx.Done():
		return t.err()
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
		page, err := l.Next(everyone)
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
