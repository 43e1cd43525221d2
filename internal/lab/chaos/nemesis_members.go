package chaos

import (
	"context"
	"errors"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// grow lets the scenario's additional nodes join. They get replicas while clients work. It also sets the shortest time
// after which nodes are declared dead, so that replicas are rebuilt and moved back all the time.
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

// membersChange kills nodes and drains nodes in parallel.
func membersChange(ctx context.Context, h *injector) error {
	other := h.newInjector(h.rng.Uint64(), 1)
	var group sync.WaitGroup
	var failed error
	group.Go(func() { failed = repeat(drainOne, 0.5, 3)(ctx, other) })
	err := repeat(oneOf(killOne, killLeader), 0.5, 4)(ctx, h)
	group.Wait()
	return errors.Join(err, failed)
}

// raid kills nodes, cuts links, and lets replicas and slots move, all in parallel.
func raid(ctx context.Context, h *injector) error {
	series := []nemesis{
		repeat(oneOf(killOne, killLeader), 0.5, 4),
		repeat(oneOf(cutPair, cutOneWay, isolateLeader, flap), 1, 5),
		repeat(oneOf(drainOne, splitOne), 2, 8),
	}
	errs := make([]error, len(series))
	var group sync.WaitGroup
	for i, step := range series {
		own := h.newInjector(h.rng.Uint64(), uint64(i))
		group.Go(func() { errs[i] = step(ctx, own) })
	}
	group.Wait()
	return errors.Join(errs...)
}

// splitOne splits a random shard, until there are three times as many as at the beginning.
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
		h.faults.begin(FaultSplit, 0, "shard %v", row.ID)()
	}
	return nil
}

// drainOne drains a node for a while.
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

// changeMap asks a running node to change the cluster map, and reports whether that succeeded.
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
