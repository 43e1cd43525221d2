package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/test/harness"
)

// faultInterval is the time between two changes of the cluster. A leader takes a second or two to move, so most shards
// always have a move ahead.
const faultInterval = 150 * time.Millisecond

// faults disturbs a cluster during one workload.
type faults struct {
	cluster *localcluster.Cluster
	rng     *rand.Rand
	kills   bool
	// covered is set once each kind of fault has happened, or run has ended.
	covered atomic.Bool

	leaders       map[katakv.ShardID]katakv.NodeID
	splitStarted  bool
	killed, moves int
}

// run splits a shard, moves leaders, and kills one if that is wanted, until ctx ends. It splits only once, so that the
// number of shards stays near twelve.
func (f *faults) run(ctx context.Context) error {
	defer f.covered.Store(true)
	f.leaders = make(map[katakv.ShardID]katakv.NodeID)
	deadline := time.Now().Add(harness.Patience)
	ticker := time.NewTicker(faultInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		err := f.step(ctx) // the cluster may refuse a change while another one is under way
		if !f.covered.Load() && time.Now().After(deadline) {
			return errors.Join(fmt.Errorf("only %d moves and %d kills, or no split", f.moves, f.killed), err)
		}
	}
}

// step notes what has happened, and starts the next fault.
func (f *faults) step(ctx context.Context) error {
	view, err := adminapi.FetchCluster(ctx, f.cluster.Nodes[0].HTTP, harness.Patience)
	if err != nil {
		return err
	}
	for _, row := range view.Shards {
		if before := f.leaders[row.ID]; before != 0 && before != row.Leader {
			f.moves++
		}
		f.leaders[row.ID] = row.Leader
	}
	alone := len(f.cluster.Nodes) == 1
	splitting := slices.ContainsFunc(view.Shards, func(row adminapi.ShardRow) bool { return row.Splitting })
	awaitsKill := f.kills && f.killed == 0
	if f.splitStarted && !splitting && (alone || f.moves > 0) && !awaitsKill {
		f.covered.Store(true)
	}
	row := shardOf(view, katakv.Slot(f.rng.IntN(katakv.SlotCount)))
	switch {
	case !f.splitStarted:
		middle := row.Slots.First + katakv.Slot(row.Slots.Len()/2)
		err = f.change(ctx, placement.Change{SplitShard: &placement.SplitShard{Shard: row.ID, At: middle}})
		f.splitStarted = err == nil
		return err
	case alone || row.Leader == 0:
		return nil
	case awaitsKill && f.rng.IntN(3) == 0:
		return f.kill(ctx, f.cluster.Nodes[row.Leader-1])
	}
	followers := slices.DeleteFunc(row.Replicas, func(r placement.Replica) bool { return r.Node == row.Leader })
	target := followers[f.rng.IntN(len(followers))].Node
	return f.change(ctx, placement.Change{SetLeader: &placement.SetLeader{Shard: row.ID, Node: target, Pin: true}})
}

func shardOf(view *adminapi.ClusterView, slot katakv.Slot) adminapi.ShardRow {
	owns := func(row adminapi.ShardRow) bool { return row.Slots != nil && row.Slots.Contains(slot) }
	return view.Shards[slices.IndexFunc(view.Shards, owns)]
}

func (f *faults) change(ctx context.Context, change placement.Change) error {
	_, err := adminapi.Change(ctx, f.cluster.Nodes[0].HTTP, change, true)
	return err
}

// kill ends a node with kill -9, and waits until it is back.
func (f *faults) kill(ctx context.Context, n *localcluster.Node) error {
	if err := n.Restart(); err != nil {
		return err
	}
	f.killed++
	ctx, cancel := context.WithTimeout(ctx, harness.Patience)
	defer cancel()
	return f.cluster.WaitReady(ctx)
}
