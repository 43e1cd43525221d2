package core_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// grantHarness is three cores with one shard whose leaders may have leases.
type grantHarness struct {
	*harness
	lead, peer, other int // cores: of the leader, and of its followers
}

// aSeries is a series in which a follower's node gives lease grants.
var aSeries = wire.GrantSeries{Boot: 1, Count: 1}

func newGrantHarness(t *testing.T) *grantHarness {
	t.Helper()
	h := &grantHarness{harness: newHarness(t, 3, 1, func(cfg *core.Config) { cfg.Leases = true })}
	h.elect()
	h.lead = h.leader(1)
	h.peer, h.other = (h.lead+1)%3, (h.lead+2)%3
	return h
}

// leads reports whether a core leads the shard.
func (h *grantHarness) leads(i int) bool { return h.cores[i].Status()[1].Leads }

func (h *grantHarness) node(i int) katakv.NodeID { return h.m.Nodes[i].ID }

// hold lets a follower give a lease grant to the leader's node, and acknowledge a write in that series.
func (h *grantHarness) hold(follower int, s wire.GrantSeries) {
	h.t.Helper()
	h.cores[follower].BeginGrant(h.node(h.lead), s)
	h.write()
}

func (h *grantHarness) write() {
	h.t.Helper()
	h.cores[h.lead].Submit(h.request(1, "incr"))
	h.settle()
	if done := h.take(1)[0]; done.Err != nil {
		h.t.Fatal(done.Err)
	}
}

// granted passes the lease grant of a follower's node to the leader's core.
func (h *grantHarness) granted(follower int, s wire.GrantSeries, until time.Duration) {
	h.cores[h.lead].SetGrants(map[katakv.NodeID]replica.Grant{h.node(follower): {Series: s, Until: until}})
}

// readsAlone reports whether the leader answers a strong read without hearing anybody.
func (h *grantHarness) readsAlone(now time.Duration) bool {
	h.t.Helper()
	h.cores[h.lead].SetTime(replica.Time{Monotonic: now})
	h.cores[h.lead].Submit(h.request(1, "get"))
	fx := h.pass(h.lead)
	alone := len(fx.Completions) == 1
	h.carry(h.lead, fx)
	h.settle()
	h.take(1)
	return alone
}

func TestLeaderWithALeaseReadsAlone(t *testing.T) {
	h := newGrantHarness(t)
	h.granted(h.peer, aSeries, 10)
	if h.readsAlone(1) {
		t.Error("the grant counts although the peer has acknowledged nothing in its series")
	}
	h.hold(h.peer, aSeries)
	if !h.readsAlone(9) {
		t.Error("no read under the lease")
	}
	if h.readsAlone(10) {
		t.Error("a read when the lease is over")
	}
	h.granted(h.peer, wire.GrantSeries{Boot: 1, Count: 2}, 30)
	if h.readsAlone(11) {
		t.Error("a grant of another series than that of the acknowledgement counts")
	}
	// The question of that read made the peer acknowledge anew, in the series that runs.
	h.cores[h.peer].BeginGrant(h.node(h.lead), wire.GrantSeries{Boot: 1, Count: 2})
	h.readsAlone(12)
	if !h.readsAlone(13) {
		t.Error("no lease after an acknowledgement in the new series")
	}
}

func TestLeaseIsGivenUpForTheRestOfTheTerm(t *testing.T) {
	h := newGrantHarness(t)
	h.hold(h.peer, aSeries)
	h.granted(h.peer, aSeries, 100)
	if !h.readsAlone(1) {
		t.Fatal("no lease")
	}
	c := h.cores[h.lead]
	h.leave(h.lead)
	c.Tick()
	_ = h.pass(h.lead) // nobody hears that
	for now := time.Duration(2); now < 30; now++ {
		c.SetTime(replica.Time{Monotonic: now})
		c.Tick() // the transfer is given up, and begun again
		if c.Status()[1].Lease != 0 {
			t.Fatal("a lease while, or after, the leadership is handed over")
		}
		_ = h.pass(h.lead)
	}
}

// One follower honors a lease grant to a leader that is gone, while the other one campaigns in vain. At its end a first
// campaign is enough, whichever of the two is next in turn to lead.
func TestHeldFollowersKeepTheirVotes(t *testing.T) {
	for _, swapped := range []bool{false, true} {
		h := newGrantHarness(t)
		if swapped {
			h.peer, h.other = h.other, h.peer
		}
		h.hold(h.peer, aSeries)
		followers := []int{h.peer, h.other}
		for range 60 { // neither hears the leader
			for _, i := range followers {
				h.cores[i].Suspect(h.node(h.lead))
				h.cores[i].Tick()
				h.among(followers)
			}
		}
		if h.leads(h.peer) || h.leads(h.other) {
			t.Fatalf("swapped %v: the others elected a leader under a grant", swapped)
		}
		h.cores[h.peer].EndGrant(h.node(h.lead), true)
		h.abreast(followers)
		if !h.leads(h.peer) && !h.leads(h.other) {
			t.Errorf("swapped %v: the others have no leader at the end of the grant", swapped)
		}
	}
}

// A follower had lost its leader for a moment, and the other one withheld its vote. Both have long heard the leader
// again when it is lost for good: the old question, answered then, would be taken for the new one and refuse that.
func TestWithheldVotesEndWithTheLeadersWord(t *testing.T) {
	for _, swapped := range []bool{false, true} { // one of the two is next in turn to lead
		h := newGrantHarness(t)
		if swapped {
			h.peer, h.other = h.other, h.peer
		}
		followers := []int{h.peer, h.other}
		h.hold(h.peer, aSeries)
		h.cores[h.other].EndGrant(h.node(h.lead), true)
		for range 30 {
			h.cores[h.other].Tick()
			h.among(followers)
		}
		h.hold(h.other, aSeries)

		h.cores[h.lead].Submit(h.request(1, "incr"))
		h.among([]int{h.lead, h.other}) // whose log goes further from now on
		for _, i := range followers {
			h.cores[i].EndGrant(h.node(h.lead), true)
		}
		h.abreast(followers)
		if !h.leads(h.other) {
			t.Errorf("swapped %v: a first campaign was not enough", swapped)
		}
	}
}

func TestLeaderThatStepsDownSaysSo(t *testing.T) {
	h := newGrantHarness(t)
	for _, i := range []int{h.peer, h.other} {
		h.hold(i, aSeries)
	}
	for range 25 { // it hears nobody
		h.cores[h.lead].Tick()
		_ = h.pass(h.lead)
	}
	if h.leads(h.lead) {
		t.Fatal("it leads without a majority")
	}
	for range 5 {
		for _, c := range h.cores {
			c.Tick()
		}
		h.settle()
	}
	if !h.leads(h.lead) && !h.leads(h.peer) && !h.leads(h.other) {
		t.Error("no leader, under lease grants to one that said it leads no more")
	}
}

func TestRestartedNodeIsQuiet(t *testing.T) {
	h := newHarness(t, 1, 1, func(cfg *core.Config) { cfg.OldGrantsUntil = 5 })
	c := h.cores[0]
	for range 50 {
		c.Tick()
		h.settle()
	}
	if c.Leading() != 0 {
		t.Fatal("it campaigned while grants of an earlier run may be in force")
	}
	c.SetTime(replica.Time{Monotonic: 5})
	h.elect()
}

func TestLeaseTellsFollowersTheCommitIndex(t *testing.T) {
	h := newGrantHarness(t)
	h.hold(h.peer, aSeries)
	h.granted(h.peer, aSeries, 100)
	for _, level := range []katakv.Consistency{session, anyStrong} {
		h.cores[h.lead].Submit(h.request(1, "incr"))
		h.settle()
		read := h.request(1, "get")
		read.Read, read.Index = level, h.take(1)[0].Index
		h.cores[h.other].Submit(read)
		h.settle()
		if level == session { // it asks with its next tick, and no heartbeat comes
			h.cores[h.other].Tick()
			h.settle()
		}
		if done := h.take(1)[0]; done.Err != nil || done.Index < read.Index {
			t.Errorf("%v: answered at %d, %v, want %d", level, done.Index, done.Err, read.Index)
		}
	}
}
