package core_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// readLeaseChecker stores the read leases of a core, and checks each against the engine's state.
type readLeaseChecker struct {
	t      *testing.T
	engine engine.Engine
	leases map[katakv.ShardID]*replica.ReadLease
	puts   int
}

// Put implements [replica.ReadLeases]. The engine must hold the state that a read lease describes, both when that is
// published and when it is withdrawn.
func (b *readLeaseChecker) Put(shard katakv.ShardID, lease *replica.ReadLease) {
	b.puts++
	meta, err := layout.ReadMeta(b.engine, shard)
	for _, t := range []*replica.ReadLease{b.leases[shard], lease} {
		if err != nil || t != nil && t.Applied() != meta.Applied {
			b.t.Errorf("a read lease names index %d, and the engine holds %d (%v)", t.Applied(), meta.Applied, err)
		}
	}
	b.leases[shard] = lease
}

// newReadLeaseHarness is newGrantHarness with the read lease of the shard, by core.
func newReadLeaseHarness(t *testing.T) (h *grantHarness, lease func(core int) *replica.ReadLease) {
	t.Helper()
	boxes := make(map[katakv.NodeID]*readLeaseChecker)
	h = &grantHarness{harness: newHarness(t, 3, 1, func(cfg *core.Config) {
		box := &readLeaseChecker{t: t, engine: cfg.Engine, leases: make(map[katakv.ShardID]*replica.ReadLease)}
		boxes[cfg.Self] = box
		cfg.Leases, cfg.ReadLeases = true, box
	})}
	h.elect()
	h.lead = h.leader(1)
	h.peer, h.other = (h.lead+1)%3, (h.lead+2)%3
	return h, func(i int) *replica.ReadLease { return boxes[h.node(i)].leases[1] }
}

func TestReadLeaseExpiresWithTheLeaderLease(t *testing.T) {
	h, lease := newReadLeaseHarness(t)
	grants := func(count uint64, until time.Duration) map[katakv.NodeID]replica.Grant {
		return map[katakv.NodeID]replica.Grant{h.node(h.peer): {Series: wire.GrantSeries{Boot: 1, Count: count}, Until: until}}
	}
	if until := lease(h.lead).LeaseUntil(grants(1, 10)); until != 0 {
		t.Errorf("until %d, although the peer has acknowledged nothing in its series", until)
	}
	h.hold(h.peer, aSeries)
	if until := lease(h.lead).LeaseUntil(grants(1, 10)); until != 10 {
		t.Errorf("until %d, want 10", until)
	}
	if until := lease(h.lead).LeaseUntil(grants(2, 30)); until != 0 {
		t.Errorf("until %d by a grant of another series than that of the acknowledgement", until)
	}
	h.hold(h.peer, wire.GrantSeries{Boot: 1, Count: 2})
	if until := lease(h.lead).LeaseUntil(grants(2, 30)); until != 30 {
		t.Errorf("until %d in the new series, want 30", until)
	}
	if lease(h.peer) != nil || lease(h.other) != nil {
		t.Error("followers have read leases")
	}
}

func TestEachWriteReplacesTheReadLease(t *testing.T) {
	h, lease := newReadLeaseHarness(t)
	before := lease(h.lead)
	h.write()
	if after := lease(h.lead); after == before || after.Applied() != before.Applied()+1 {
		t.Errorf("after a write the read lease names index %d, and before it %d", after.Applied(), before.Applied())
	}
}

func TestReadLeaseEndsWithTheLeadership(t *testing.T) {
	h, lease := newReadLeaseHarness(t)
	for range 25 { // it hears nobody
		h.cores[h.lead].Tick()
		_ = h.pass(h.lead)
	}
	if h.leads(h.lead) || lease(h.lead) != nil {
		t.Error("a read lease of a leader that has stepped down")
	}
}

func TestReadLeaseIsWithdrawnBeforeATransfer(t *testing.T) {
	h, lease := newReadLeaseHarness(t)
	c := h.cores[h.lead]
	h.leave(h.lead)
	c.Tick()
	for now := time.Duration(2); now < 30; now++ {
		if lease(h.lead) != nil {
			t.Fatal("a read lease while, or after, the leadership is handed over")
		}
		_ = h.pass(h.lead) // nobody hears that
		c.SetTime(replica.Time{Monotonic: now})
		c.Tick()
	}
}

func TestClosedCoreHasNoReadLeases(t *testing.T) {
	h, lease := newReadLeaseHarness(t)
	_ = h.cores[h.lead].Close()
	if lease(h.lead) != nil {
		t.Error("a read lease of a core that gave up")
	}
}

// A leader whose disk is slow commits by the disks of others, and they show what it has not applied.
func TestNoReadLeaseBehindTheCommitIndex(t *testing.T) {
	h, lease := newReadLeaseHarness(t)
	before := lease(h.lead).Applied()
	h.cores[h.lead].Submit(h.request(1, "incr"))
	fx := h.pass(h.lead)
	h.holdDisk = true
	h.carry(h.lead, fx)
	h.holdDisk = false
	h.settle()
	if s := h.cores[h.lead].Status()[1]; s.Commit != before+1 || s.Applied != before {
		t.Fatalf("the leader has committed %d and applied %d, want %d and %d", s.Commit, s.Applied, before+1, before)
	}
	if lease(h.lead) != nil {
		t.Error("a read lease for an older state than other replicas may expose")
	}
	h.releaseDisks()
	h.settle()
	if now := lease(h.lead); now == nil || now.Applied() != before+1 {
		t.Error("no read lease of the new state")
	}
}
