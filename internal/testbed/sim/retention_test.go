package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/sim"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// A node returns while clients keep writing. Each snapshot takes so long that the window overflows many times,
// but the writes meanwhile fit into RetainedBytes.
func TestNodeCatchesUpUnderSteadyWrites(t *testing.T) {
	for name, tt := range map[string]struct {
		away      time.Duration
		snapshots int
	}{
		"briefly away":  {3 * time.Second, 0},
		"away for long": {20 * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, sim.Options{
				Seed: 7, Shards: 1, WindowBytes: 4 << 10, RetainedBytes: 400 << 10,
				ChunkBytes: 256, ChunkInterval: 250 * time.Millisecond, Loads: []string{},
			})
			must(t, c.AwaitLeaders(5*time.Second))
			workload := quiet(7).Workload
			workload.Think = 10 * time.Millisecond
			clients := sim.NewClients(c, workload)
			c.Node(2).Kill()
			must(t, c.Run(tt.away))
			c.Node(2).Start()
			must(t, c.Run(30*time.Second)) // enough for several snapshots
			if got := c.Installs(); got != tt.snapshots {
				t.Errorf("got %d snapshots, want %d", got, tt.snapshots)
			}
			for i := range 3 {
				if got := c.Node(i).RetainedBytes(); got > 16<<10 {
					t.Errorf("node %d still retains %d bytes", i+1, got)
				}
			}
			clients.Stop()
			must(t, c.RunUntil(5*time.Second, clients.Idle))
			must(t, c.AwaitConvergence(simcheck.NewLiveness(5*time.Second, time.Second)))
		})
	}
}

// The connections to a node break far more often than its snapshot takes.
func TestSnapshotResumesAfterResets(t *testing.T) {
	c := newCluster(t, sim.Options{
		Seed: 7, Shards: 1, WindowBytes: 4 << 10, RetainedBytes: 400 << 10,
		ChunkBytes: 256, ChunkInterval: 250 * time.Millisecond, Loads: []string{},
	})
	must(t, c.AwaitLeaders(5*time.Second))
	workload := quiet(7).Workload
	workload.Think = 10 * time.Millisecond
	clients := sim.NewClients(c, workload)
	c.Node(2).Kill()
	must(t, c.Run(20*time.Second))
	clients.Stop()
	c.Node(2).Start()
	for range 100 {
		must(t, c.Run(600*time.Millisecond))
		c.Reset(0, 2)
		c.Reset(1, 2)
	}
	if got := c.Installs(); got != 1 {
		t.Errorf("got %d snapshots, want 1", got)
	}
	must(t, c.AwaitConvergence(simcheck.NewLiveness(5*time.Second, time.Second)))
}
