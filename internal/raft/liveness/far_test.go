package liveness_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// crowd is node 1 among many: 2 is its partner, the others are not.
type crowd struct {
	t      *testing.T
	watch  *liveness.Watch
	now    time.Duration
	silent map[katakv.NodeID]bool
	has    uint64 // the version of the gossip that all have
	boot   katakv.BootID
	probes map[katakv.NodeID]int
	sent   []katakv.NodeID
	found  []liveness.Verdict
}

func newCrowd(t *testing.T, nodes int) *crowd {
	c := &crowd{
		t: t, watch: liveness.New(liveness.Config{Boot: 7, Firm: true}),
		silent: map[katakv.NodeID]bool{}, probes: map[katakv.NodeID]int{}, boot: 3,
	}
	var all []katakv.NodeID
	for id := katakv.NodeID(2); int(id) <= nodes; id++ {
		all = append(all, id)
	}
	c.watch.SetPeers(0, all, []katakv.NodeID{2})
	return c
}

// run lets time pass. Whoever is not silent answers.
func (c *crowd) run(d time.Duration) {
	clear(c.probes)
	c.sent, c.found = nil, nil
	for until := c.now + d; c.now < until; {
		c.now = max(c.watch.Next(), c.now+time.Millisecond)
		c.watch.Tick(c.now)
		c.carry()
	}
}

func (c *crowd) carry() {
	fx := c.watch.Effects()
	c.sent, c.found = append(c.sent, fx.SendGossipTo...), append(c.found, fx.Verdicts...)
	for _, f := range fx.Frames {
		probe, ok := f.Message.(*wire.Probe)
		if c.probes[f.To]++; ok && !c.silent[f.To] {
			c.watch.Answer(c.now, f.To, &wire.ProbeAnswer{
				Series: wire.GrantSeries{Boot: c.boot}, Boot: 7, Sent: probe.Sent, GossipVersion: c.has,
			})
		}
	}
	if len(fx.Frames) > 0 {
		c.carry()
	}
}

func (c *crowd) total() (probes int) {
	for id, n := range c.probes {
		if id != 2 {
			probes += n
		}
	}
	return probes
}

// TestCostDoesNotGrowWithTheCluster: only partners are probed all the time.
func TestCostDoesNotGrowWithTheCluster(t *testing.T) {
	counts := map[int]int{}
	for _, nodes := range []int{50, 500} {
		c := newCrowd(t, nodes)
		c.run(time.Second)
		if c.total() < nodes-2 {
			t.Errorf("%d of %d nodes were asked at first", c.total(), nodes-2)
		}
		c.run(10 * time.Second)
		if counts[nodes] = c.total(); c.probes[2] < 200 {
			t.Errorf("the partner got %d probes in ten seconds", c.probes[2])
		}
	}
	if counts[50] != counts[500] || counts[50] < 10 || counts[50] > 50 {
		t.Errorf("got %v probes to others in ten seconds, want as few for any size", counts)
	}
}

// TestPartnersCostLittleAtRest: twice as many partners do not need twice as many probes then.
func TestPartnersCostLittleAtRest(t *testing.T) {
	for partners, want := range map[int]int{6: 50, 15: 125, 30: 125} {
		w := liveness.New(liveness.Config{Boot: 7})
		var all []katakv.NodeID
		for i := range partners {
			all = append(all, katakv.NodeID(i+2))
		}
		w.SetPeers(0, all, all)
		w.SetResting(true)
		probes := 0
		for now := time.Millisecond; now < time.Second; now = w.Next() {
			w.Tick(now)
			probes += len(w.Effects().Frames)
		}
		if probes < want*9/10 || probes > want*5/4 {
			t.Errorf("%d partners: got %d probes in a second, want about %d", partners, probes, want)
		}
	}
}

func TestOthersAreSuspectedOnceTheyAreAsked(t *testing.T) {
	c := newCrowd(t, 100)
	c.run(time.Second)
	c.silent[50] = true
	c.watch.StartProbing(c.now, []katakv.NodeID{50, 51})
	c.run(liveness.DefaultTimeout + 2*liveness.ProbeInterval)
	if want := []liveness.Verdict{{Node: 50, Suspect: true}}; !slices.Equal(c.found, want) {
		t.Fatalf("got %v, want %v", c.found, want)
	}
	c.silent[50] = false
	c.run(time.Second)
	if want := []liveness.Verdict{{Node: 50}}; !slices.Equal(c.found, want) {
		t.Fatalf("after it answers: got %v, want %v", c.found, want)
	}
}

// TestOthersAreAskedInTurn: a cut that no partner has noticed is found, too.
func TestOthersAreAskedInTurn(t *testing.T) {
	c := newCrowd(t, 30)
	c.run(time.Second)
	c.silent[20] = true
	c.run(12 * time.Second)
	if want := []liveness.Verdict{{Node: 20, Suspect: true}}; !slices.Equal(c.found, want) {
		t.Fatalf("got %v, want %v", c.found, want)
	}
}

func TestGossipReachesThoseWhoNeedIt(t *testing.T) {
	c := newCrowd(t, 30)
	c.run(time.Second)
	c.watch.SetGossipVersion(c.now, 5, []katakv.NodeID{2, 9})
	c.run(time.Second)
	for _, id := range c.sent {
		if id != 2 && id != 9 {
			t.Errorf("%v got gossip that it does not need", id)
		}
	}
	if len(c.sent) < 6 {
		t.Errorf("got %v, want gossip repeated until it is confirmed", c.sent)
	}
	c.has = 5
	c.run(time.Second)
	c.run(time.Second)
	if len(c.sent) > 0 || c.probes[9] > 1 {
		t.Errorf("after the confirmation: gossip to %v, %d probes to n9", c.sent, c.probes[9])
	}

	// A new process of a node has none.
	c.has, c.boot = 0, 4
	c.watch.Probe(c.now, 9, &wire.Probe{Boot: 4, Sent: 1})
	c.run(time.Second)
	if !slices.Contains(c.sent, 9) {
		t.Errorf("gossip went to %v, not to the node that has started again", c.sent)
	}
}

// TestGrantsAreForPartners: other nodes lead nothing on which this one votes.
func TestGrantsAreForPartners(t *testing.T) {
	c := newCrowd(t, 5)
	for id := katakv.NodeID(2); id <= 3; id++ {
		c.watch.Probe(c.now, id, &wire.Probe{Boot: 3, Sent: 1})
		fx := c.watch.Effects()
		answer := fx.Frames[0].Message.(*wire.ProbeAnswer)
		if granted := id == 2; (answer.Grant > 0) != granted || (len(fx.GrantChanges) > 0) != granted || answer.Series.Boot != 7 {
			t.Errorf("%v gets the answer %+v and changes %v", id, answer, fx.GrantChanges)
		}
	}
}
