package chaos

import (
	"context"
	"errors"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// grow adds the nodes that join at the start of a membership scenario, so that replicas move to them while clients
// work. It also sets the time after which a node is declared dead to the minimum, so that killed nodes cause replicas
// to be rebuilt and moved back all the time.
func (st *environment) grow(ctx context.Context) error {
	if st.scenario.joins == 0 {
		return nil
	}
	soon := placement.Change{SetDeadAfter: &placement.SetDeadAfter{DeadAfter: placement.MinDeadAfter}}
	if _, err := adminapi.Change(ctx, st.cluster.Nodes[0].HTTP, soon, true); err != nil {
		return err
	}
	for range st.scenario.joins {
		st.mu.Lock()
		st.mu.condition[len(st.cluster.Nodes)+1] = &condition{}
		st.mu.Unlock()
		if _, err := st.cluster.Join(ctx); err != nil {
			return err
		}
	}
	return nil
}

// membersChange is the nemesis of the scenario "members". Until ctx ends it drains nodes and kills nodes in parallel,
// so that crashes interrupt the moves of replicas. The numbers are the shortest and longest pause between two faults,
// in seconds.
func membersChange(ctx context.Context, h *injector) error {
	// An injector's random generator belongs to one goroutine, so the second series needs its own.
	other := h.newInjector(h.rng.Uint64(), 1)
	var group sync.WaitGroup
	var failed error
	group.Go(func() { failed = repeat(drainOne, 0.5, 3)(ctx, other) })
	err := repeat(oneOf(killOne, killLeader), 0.5, 4)(ctx, h)
	group.Wait()
	return errors.Join(err, failed)
}

// bankFaults is the nemesis of the scenario "bank", which tests cross-shard transactions. Until ctx ends it runs three
// series in parallel: node kills, network faults, and drains and shard splits. The numbers are the shortest and longest
// pause between two faults, in seconds.
func bankFaults(ctx context.Context, h *injector) error {
	series := []nemesis{
		repeat(oneOf(killOne, killLeader), 0.5, 4),
		repeat(oneOf(cutPair, cutOneWay, isolateLeader, flap), 1, 5),
		repeat(oneOf(drainOne, splitOne), 2, 8),
	}
	errs := make([]error, len(series))
	var group sync.WaitGroup
	for i, step := range series {
		// An injector's random generator belongs to one goroutine, so each series needs its own.
		own := h.newInjector(h.rng.Uint64(), uint64(i))
		group.Go(func() { errs[i] = step(ctx, own) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// splitOne is a chaos step that asks the cluster to split a random shard while clients use it. It does nothing once
// there are three times as many shards as at the start, or for a shard that cannot be split: the meta shard, or one
// with a single slot.
func splitOne(ctx context.Context, h *injector) error {
	v, err := h.view(ctx, 0)
	if err != nil || len(v.Shards) > 3*chaosShards {
		return nil //nolint:nilerr // no node answers now
	}
	row := v.Shards[h.rng.IntN(len(v.Shards))]
	if row.Slots == nil || row.Slots.Len() < 2 {
		return nil
	}
	if h.changeMap(ctx, placement.Change{SplitShard: &placement.SplitShard{Shard: row.ID}}) {
		// The split is recorded as an instant: the returned function ends it at once.
		h.faults.begin(FaultSplit, 0, "shard %v", row.ID)()
	}
	return nil
}

// drainOne is a chaos step that drains a random node for 0.5 to 6 seconds, so that its replicas begin to move away
// while clients work. Then it makes the node active again.
func drainOne(ctx context.Context, h *injector) error {
	n := h.anyNode()
	if n == nil {
		return nil
	}
	id := katakv.NodeID(n.ID)
	if !h.setState(ctx, id, placement.NodeDraining) {
		return nil // too few nodes would be left, or the cluster is busy
	}
	end := h.faults.begin(FaultDrain, n.ID, "node %d", n.ID)
	defer end()
	h.sleep(ctx, 0.5, 6)
	// Concurrent faults can make the request fail, and nothing else would end the drain.
	for !h.setState(ctx, id, placement.NodeActive) {
		if !h.sleep(ctx, 0.1, 0.5) {
			return nil
		}
	}
	return nil
}

// setState asks a running node to change the state of a node in the cluster map, and reports whether that succeeded.
func (h *injector) setState(ctx context.Context, id katakv.NodeID, state placement.NodeState) bool {
	return h.changeMap(ctx, placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: state}})
}

// changeMap sends a change of the cluster map, such as a drain or a split, to a random running node, and reports
// whether it was applied. Failures are expected while faults are injected, so they are only logged.
func (h *injector) changeMap(ctx context.Context, change placement.Change) bool {
	running := h.running()
	if len(running) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 5*askTimeout)
	defer cancel()
	_, err := adminapi.Change(ctx, running[h.rng.IntN(len(running))].HTTP, change, true)
	if err != nil {
		h.faults.logf("%v: %v", change, err)
	}
	return err == nil
}
