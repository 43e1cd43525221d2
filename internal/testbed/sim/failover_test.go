package sim_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// A node that is cut off under load has successors in all the shards that it led within 1.5 s of simulated time, also where
// a sync takes up to 120 ms and a message up to 50: an election needs two of each.
func TestSuccessorsOfACutNodeComeInTime(t *testing.T) {
	require.Integration(t) // many simulated runs
	seeds := 60
	if testing.Short() {
		seeds = 12
	}
	for _, seed := range require.Seeds(t, seeds) {
		c := newCluster(t, sim.Options{
			Seed: seed, Shards: 16,
			Disk:    sim.Disk{MaxSync: []time.Duration{3, 20, 60, 120}[seed%4] * time.Millisecond},
			Network: sim.Network{MaxDelay: []time.Duration{2, 10, 50}[seed%3] * time.Millisecond},
		})
		must(t, c.AwaitLeaders(5*time.Second))
		sim.NewClients(c, sim.Workload{Clients: 16, Think: 4 * time.Millisecond, Registers: 32, Counters: 16, Generation: time.Minute})
		must(t, c.Run(1500*time.Millisecond+time.Duration(seed%1000)*time.Millisecond))
		cut := int(seed / 7 % 3)
		c.Isolate(cut)
		if err := c.AwaitSuccessors(cut, 1500*time.Millisecond); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		c.Close()
	}
}

// Two pauses of one node do not delay the next failover, which needs that node's vote.
func TestFailoverAfterPauses(t *testing.T) {
	c := newCluster(t, sim.Options{Seed: 1, Shards: 6})
	must(t, c.Run(5*time.Second))
	for _, pause := range []time.Duration{300 * time.Millisecond, 2 * time.Second} {
		c.Node(1).Pause()
		must(t, c.Run(pause))
		c.Node(1).Resume()
		must(t, c.Run(time.Second))
	}
	must(t, c.Run(4*time.Second))
	if c.Node(2).Leads() == 0 {
		t.Fatal("the node to freeze leads nothing")
	}
	c.Node(2).Pause()
	must(t, c.AwaitSuccessors(2, 1500*time.Millisecond))
}

// All nodes keep waiting for a processor, and later for longer than the usual timeout. No leader is replaced.
func TestNoElectionUnderStarvation(t *testing.T) {
	for _, seed := range require.Seeds(t, 3) {
		var events strings.Builder
		c := newCluster(t, sim.Options{Seed: seed, Shards: 6, EventLog: &events})
		must(t, c.Run(8*time.Second))
		sim.NewClients(c, sim.Workload{Clients: 4, Think: 200 * time.Millisecond, Registers: 16, Generation: time.Minute})
		elections := strings.Count(events.String(), " leads ")
		rng := rand.New(rand.NewPCG(seed, 0))
		var resumeAt [3]time.Duration
		for began := c.Now(); c.Now() < began+40*time.Second; {
			longest := 400 * time.Millisecond
			if c.Now() > began+5*time.Second {
				longest = 1500 * time.Millisecond
			}
			i := slices.Index(resumeAt[:], slices.Min(resumeAt[:]))
			must(t, c.Run(max(resumeAt[i]-c.Now(), 0)))
			c.Node(i).Resume()
			must(t, c.Run(20*time.Millisecond))
			c.Node(i).Pause()
			resumeAt[i] = c.Now() + time.Duration(rng.Int64N(int64(longest)))
		}
		if got := strings.Count(events.String(), " leads "); elections == 0 || got != elections {
			t.Errorf("seed %d: %d elections before the starvation, and %d during it", seed, elections, got-elections)
		}
		c.Close()
	}
}

// The coordinator of a transaction is lost, and the leaders of its two slots do not hear each other. A third node, which
// hears both, finishes it.
func TestTransactionOfLeadersThatDoNotHearEachOther(t *testing.T) {
	c := newCluster(t, sim.Options{Seed: 1, Shards: 16})
	must(t, c.Run(5*time.Second))
	keys := [][]byte{ledBy(t, c, 0), ledBy(t, c, 1)}
	slots := []katakv.Slot{slot.Of(keys[0]), slot.Of(keys[1])}
	for i, key := range keys {
		participant := txn.Participant{
			Transaction: txn.ID{Node: 3, Number: 1}, Slot: slots[i], Primary: slots[0],
			Commands: []command.Operation{command.New("set", key, []byte("v"))},
		}
		if i == 0 {
			participant.Slots = slots
		}
		execute(t, c, 2, participant.Operation())
	}
	c.Cut(0, 1)
	must(t, c.Run(6*time.Second))
	for _, key := range keys {
		if r := execute(t, c, 2, command.New("get", key)); string(r.Bulk) != "v" {
			t.Errorf("%s is %q, %v", key, r.Bulk, r.Err)
		}
	}
}
