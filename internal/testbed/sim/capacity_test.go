package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/sim"
)

const gib = 1 << 30

// withDisks is a plan without random faults, with four shards of 8 GiB, and four nodes that hold three each.
func withDisks(machines []sim.Machine, events ...sim.CapacityEvent) sim.Plan {
	p := quiet(1)
	o := &p.Options
	o.Nodes, o.Shards, o.Controlled, o.DeadAfter, o.Loads = 4, 4, true, 3*time.Second, []string{}
	o.Capacity = sim.Capacity{Machines: machines, LargestShard: 8 * gib, CopyRate: 2 * gib, Events: events}
	p.Workload.Clients, p.Workload.Think = 2, time.Second
	return p
}

func equalMachines(count int, diskBytes int64) []sim.Machine {
	return slices.Repeat([]sim.Machine{{DiskBytes: diskBytes}}, count)
}

// In these tests, the simulator checks the reserves, the zones, and that whatever fits is moved.
func TestRebuildWaitsForSpace(t *testing.T) {
	machines, lost := equalMachines(5, 32*gib), sim.CapacityEvent{Kind: sim.NodeIsLost, Node: 4}
	if r := carryOut(t, withDisks(machines, lost)); r.Waiting != 3 {
		t.Errorf("%d moves wait, want the 3 of the lost node", r.Waiting)
	}
	joins := sim.CapacityEvent{After: 6 * time.Second, Kind: sim.NodeJoins}
	if r := carryOut(t, withDisks(machines, lost, joins)); r.Waiting != 0 || r.Moved < 3 {
		t.Errorf("with a new node, %d moves wait and %d have finished, want 0 and at least 3", r.Waiting, r.Moved)
	}
}

func TestReplicasLeaveADiskThatOtherFilesFill(t *testing.T) {
	r := carryOut(t, withDisks(equalMachines(4, 64*gib), sim.CapacityEvent{Kind: sim.OtherFilesGrow, Node: 2}))
	if r.Moved == 0 {
		t.Error("no replica has moved")
	}
}

func TestRepairAvoidsACrashingNode(t *testing.T) {
	r := carryOut(t, withDisks(equalMachines(5, 64*gib),
		sim.CapacityEvent{Kind: sim.CrashingNodeJoins}, sim.CapacityEvent{Kind: sim.NodeIsLost, Node: 4}))
	if r.Waiting != 0 || r.Moved < 3 {
		t.Errorf("%d moves wait and %d have finished, want 0 and at least 3", r.Waiting, r.Moved)
	}
}
