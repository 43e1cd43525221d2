package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/store/space"
)

// fill writes so many keys of a kilobyte through a core.
func (h *harness) fill(leader int, database uint8, keys int) {
	h.t.Helper()
	for i := range keys {
		op := command.New("set", fmt.Appendf(nil, "key%d", i), []byte(strings.Repeat("v", 1000)))
		op.DB = database
		h.cores[leader].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{op}})
		h.settle()
	}
	h.take(keys)
}

// size returns the bytes of the only database with a limit in shard 1.
func (h *harness) size() int64 {
	if len(h.sizes[1]) != 1 {
		return 0
	}
	return h.sizes[1][0].Bytes
}

func TestLimitsFollowTheMap(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.leader(1)
	if h.fill(leader, 3, 1500); h.size() != 0 {
		t.Errorf("without a limit, somebody has counted %d bytes", h.size())
	}
	h.change(placement.Change{SetEviction: &placement.SetEviction{Database: 3, Eviction: placement.AllKeysLRU}})
	h.change(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: 3, MaxBytes: 1 << 20}})
	h.settle() // nobody writes, and what is too much goes all the same
	if got := h.size(); got == 0 || got > 1<<20 {
		t.Errorf("%d bytes, want 1 MiB at most", got)
	}

	next := (leader + 1) % 3
	h.change(placement.Change{SetLeader: &placement.SetLeader{Shard: 1, Node: h.m.Nodes[next].ID}})
	h.ticks(30)
	if h.fill(next, 3, 1500); h.size() == 0 || h.size() > 1<<20 {
		t.Errorf("%d bytes with another leader, want 1 MiB at most", h.size())
	}
	h.ticks(4)
	want := uint64(0)
	for i := range h.cores { // the log has what was evicted
		sum, _, err := snapshot.Checksum(h.engines[i], 1)
		if err != nil || want != 0 && sum != want {
			t.Errorf("node %d: checksum %x, want %x; %v", i+1, sum, want, err)
		}
		want = sum
	}

	h.change(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: 3}})
	if h.fill(next, 3, 1500); len(h.sizes[1]) != 0 {
		t.Errorf("without a limit again, somebody counts: %v", h.sizes[1])
	}
}

func TestFullDiskEvictsOnlyWithALimit(t *testing.T) {
	for _, database := range []uint8{3, placement.AllDatabases} {
		for _, maxBytes := range []int64{0, 1 << 30} {
			h := newHarness(t, 1, 1)
			h.elect()
			h.change(placement.Change{SetEviction: &placement.SetEviction{Database: database, Eviction: placement.AllKeysLRU}})
			if maxBytes > 0 {
				h.change(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: database, MaxBytes: maxBytes}})
			}
			h.fill(0, 3, 100)
			h.cores[0].SetDisk(h.m.Nodes[0].ID, space.Status{
				NearlyFull: true, Reserve: space.Reserve{Bytes: 1 << 26, EvictPercent: space.MaxEvictPercent},
			})
			for range 10 {
				h.cores[0].UpdateShortages()
				h.ticks(1)
			}
			var keys [][]byte
			for i := range 100 {
				keys = append(keys, fmt.Appendf(nil, "key%d", i))
			}
			count := command.New("exists", keys...)
			count.DB = 3
			h.cores[0].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{count}})
			h.settle()
			left := h.take(1)[0].Replies[0].Int
			if left == 0 || (left == 100) != (maxBytes == 0) {
				t.Errorf("limit %d for database %d: %d of 100 keys are left", maxBytes, database, left)
			}
		}
	}
}

// A busy core gets a new map and the next write in one pass, after CONFIG SET has been answered.
func TestWriteInThePassOfANewLimitSeesIt(t *testing.T) {
	for name, maxBytes := range map[string]int64{"removed": 0, "raised": 1 << 30} {
		h := newHarness(t, 1, 1)
		h.elect()
		h.fill(0, 3, 1500)
		set := func() command.Reply {
			op := command.New("set", []byte("key"), []byte("value"))
			op.DB = 3
			h.cores[0].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{op}})
			h.settle()
			return h.take(1)[0].Replies[0]
		}
		h.change(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: 3, MaxBytes: 1 << 20}})
		h.settle()
		if set().Err == nil {
			t.Fatal("a write to a full database has succeeded")
		}
		h.change(placement.Change{SetMaxBytes: &placement.SetMaxBytes{Database: 3, MaxBytes: maxBytes}})
		if err := set().Err; err != nil {
			t.Errorf("after the limit was %s: %v", name, err)
		}
	}
}
