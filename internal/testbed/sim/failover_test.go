package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/require"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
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

// The coordinator of a transaction is lost, and the leaders of its two slots do not hear each other. A third node, which
// hears both, finishes it.
func TestTransactionOfLeadersThatDoNotHearEachOther(t *testing.T) {
	c := newCluster(t, sim.Options{Seed: 1, Shards: 16})
	must(t, c.Run(5*time.Second))
	keys := [][]byte{ledBy(t, c, 0), ledBy(t, c, 1)}
	slots := []katakv.Slot{slot.Of(keys[0]), slot.Of(keys[1])}
	for i, key := range keys {
		part := txn.Part{
			Transaction: txn.ID{Node: 3, Number: 1}, Slot: slots[i], Anchor: slots[0],
			Commands: []command.Operation{command.New("set", key, []byte("v"))},
		}
		if i == 0 {
			part.Slots = slots
		}
		execute(t, c, 2, part.Operation())
	}
	c.Cut(0, 1)
	must(t, c.Run(6*time.Second))
	for _, key := range keys {
		if r := execute(t, c, 2, command.New("get", key)); string(r.Bulk) != "v" {
			t.Errorf("%s is %q, %v", key, r.Bulk, r.Err)
		}
	}
}
