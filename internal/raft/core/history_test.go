package core_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// archived returns cores that lead, with a cluster map that has an archive.
func archived(t *testing.T) *harness {
	h := newHarness(t, 3, 1)
	h.elect()
	h.change(placement.Change{SetHistoryBytes: &placement.SetHistoryBytes{HistoryBytes: placement.MinHistoryBytes}})
	h.change(placement.Change{SetArchive: &placement.SetArchive{Archive: "/archive"}})
	h.settle()
	return h
}

// history returns where a core's history of shard 1 begins, and how many changes it has.
func (h *harness) history(i int) (from katakv.Index, changes int) {
	h.t.Helper()
	meta, err := layout.ReadMeta(h.engines[i], 1)
	if err != nil {
		h.t.Fatal(err)
	}
	if from = meta.History.From; from == 0 {
		return 0, 0
	}
	_, err = history.Read(h.engines[i], 1, from, 1<<30, func(katakv.Index, []byte) bool { changes++; return true })
	if err != nil {
		h.t.Fatal(err)
	}
	return from, changes
}

func (h *harness) wantHistory(when string, from katakv.Index, changes int) {
	h.t.Helper()
	h.ticks(4) // a heartbeat tells the commit index, and followers apply with the next tick
	h.settle()
	for i := range h.cores {
		if gotFrom, got := h.history(i); gotFrom != from || got != changes {
			h.t.Errorf("%s, node %d has %d changes from index %d on; want %d from %d on", when, i+1, got, gotFrom, changes, from)
		}
	}
}

func (h *harness) writes(n int) {
	h.t.Helper()
	for range n {
		h.cores[h.leader(1)].Submit(h.request(1, "incr"))
		h.settle()
	}
	h.take(n)
}

func TestHistoryFollowsTheMap(t *testing.T) {
	h := archived(t)
	leader := h.leader(1)
	first, _ := h.history(leader)
	if first == 0 {
		t.Fatal("the map has an archive, and the shard no history")
	}
	h.writes(5)
	h.wantHistory("after 5 writes", first, 5)

	h.cores[leader].HistoryRead(1, first+3)
	h.settle()
	h.wantHistory("once 3 are read", first+3, 2)
	for range 3 { // a reader that has read everything, also the entries that trim
		meta, err := layout.ReadMeta(h.engines[leader], 1)
		if err != nil {
			t.Fatal(err)
		}
		h.cores[leader].HistoryRead(1, meta.Applied+1)
		h.settle()
	}
	// Index first+5 has trimmed before, first+6 has now, and nothing after that.
	h.wantHistory("once all are read", first+6, 0)
	if meta, _ := layout.ReadMeta(h.engines[leader], 1); meta.Applied != first+6 {
		t.Errorf("an idle shard goes on to trim: index %d, want %d", meta.Applied, first+6)
	}

	outdated := h.m
	h.change(placement.Change{SetArchive: &placement.SetArchive{}})
	h.settle()
	h.wantHistory("without an archive", 0, 0)

	h.change(placement.Change{SetArchive: &placement.SetArchive{Archive: "/other"}})
	h.settle()
	h.writes(1)
	from, _ := h.history(leader)
	outdated, _ = outdated.Apply(placement.Change{SetArchive: &placement.SetArchive{}})
	h.cores[leader].SetMap(outdated)
	h.settle()
	h.wantHistory("the leader's map is older than the archive", from, 1)
}

// TestHistoryIsBounded lets a reader stand still for a day in which clients write. The history must not fill the disk,
// and clients must not notice: each write is answered at once, and few entries are added that delete old changes.
func TestHistoryIsBounded(t *testing.T) {
	h := archived(t)
	leader, value := h.leader(1), strings.Repeat("v", 10<<10)
	first, _ := h.history(leader)
	const (
		writes  = 3000 // 30 MB, and 1 MiB is allowed
		started = 1_775_000_000_000
	)
	for i := range writes {
		now := time.Duration(i) * 24 * time.Hour / writes
		for _, c := range h.cores {
			c.SetTime(replica.Time{Monotonic: now, Wall: started + now.Milliseconds()})
		}
		h.cores[leader].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{
			command.New("set", h.key(1), []byte(value)),
		}})
		h.settle()
		h.take(1)
		if i%100 != 99 {
			continue
		}
		if _, changes := h.history(leader); changes*len(value) > placement.MinHistoryBytes {
			t.Fatalf("after %v, %d changes are kept, want at most 1 MiB", now, changes)
		}
	}
	from, changes := h.history(leader)
	if changes*len(value) < placement.MinHistoryBytes/2 {
		t.Errorf("only %d changes are kept", changes)
	}
	meta, err := layout.ReadMeta(h.engines[leader], 1)
	if trims := meta.Applied + 1 - first - writes; err != nil || trims > writes/20 {
		t.Errorf("%d writes made %d other entries, %v", writes, trims, err)
	}
	_, err = history.Read(h.engines[leader], 1, first, 1, nil)
	if from <= first || !errors.Is(err, history.ErrTrimmed) {
		t.Errorf("the history begins at %d; a reader that stood still gets %v", from, err)
	}
}

// A reader that stands still must not take the last space of a disk.
func TestHistoryLeavesSpaceOnNearlyFullDisks(t *testing.T) {
	h := archived(t)
	h.change(placement.Change{SetHistoryBytes: &placement.SetHistoryBytes{HistoryBytes: placement.DefaultHistoryBytes}})
	h.settle()
	leader, value := h.leader(1), strings.Repeat("v", 100<<10)
	for range 30 {
		h.cores[leader].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{
			command.New("set", h.key(1), []byte(value)),
		}})
		h.settle()
	}
	h.take(30)
	if _, changes := h.history(leader); changes != 30 {
		t.Fatalf("%d changes are kept while the disk has space, want all 30", changes)
	}
	h.nearlyFull((leader+1)%len(h.cores), true)
	h.settle()
	if _, changes := h.history(leader); changes*len(value) > placement.MinHistoryBytes {
		t.Errorf("%d changes are kept although a follower's disk is nearly full, want at most 1 MiB", changes)
	}
}

// Readers have time to read an entry that is larger than the history may be.
func TestHistoryKeepsItsLastEntry(t *testing.T) {
	h := archived(t)
	leader := h.leader(1)
	for i := range 3 {
		h.cores[leader].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{
			command.New("set", h.key(1), bytes.Repeat([]byte("x"), 2*placement.MinHistoryBytes)),
		}})
		h.settle()
		h.take(1)
		if _, changes := h.history(leader); changes != 1 {
			t.Errorf("after %d large writes, %d changes are kept, want the last one", i+1, changes)
		}
	}
}
