package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// lastingDelay is the duration of each sync or round trip of a node that stays slow.
	lastingDelay = maxSyncDelay * time.Millisecond
	// avoidLimit is how long the cluster may take to work around that node: twice the documented time, because one
	// machine runs all nodes and the clients.
	avoidLimit = time.Minute
)

// slowDown makes a node's disk or links slow, and returns the function that repairs it.
type slowDown func(h *injector, node int) (repair func() error, err error)

func delaySyncs(h *injector, node int) (repair func() error, err error) {
	end := h.faults.begin(FaultSlowDisk, node, "node %d: every sync takes %v", node, lastingDelay)
	h.mounts[node-1].Set(faultfs.Faults{SyncDelay: lastingDelay})
	return func() error { end(); h.mounts[node-1].Clear(); return nil }, nil
}

func delayLinks(h *injector, node int) (repair func() error, err error) {
	end := h.faults.begin(FaultDegrade, node, "node %d: every round trip takes %v", node, lastingDelay)
	return func() error { end(); return h.network.Heal() }, h.setLinksOf(node, faultnet.Link{Delay: lastingDelay / 2})
}

// afterSlowNode returns a nemesis (a fault injector) that first tests the handling of a slow node. It slows down the
// leader of the meta shard, which runs the controller, until the cluster has worked around that node. Then it repairs
// the node and runs next. If the scenario's time is too short for the first part, it is extended.
func afterSlowNode(slow slowDown, next nemesis) nemesis {
	return func(ctx context.Context, h *injector) error {
		n := h.leaderOf(ctx, katakv.MetaShard)
		if n == nil {
			return errors.New("no node is running")
		}
		repair, err := slow(h, n.ID)
		if err != nil {
			return err
		}
		h.awaitAvoided(ctx, n)
		if err := repair(); err != nil {
			return err
		}
		return next(ctx, h)
	}
}

// awaitAvoided polls until the cluster has worked around a node that is kept slow: it reports the node, has moved its
// leaders away, and writes are fast again. Exceeding avoidLimit is a violation. The scenario's deadline is ignored,
// since it may be shorter than that limit; only cancellation ends the wait early.
func (st *environment) awaitAvoided(ctx context.Context, slow *localcluster.Node) {
	for began := clock.Monotonic(); !errors.Is(ctx.Err(), context.Canceled); <-clock.After(time.Second) {
		err := st.checkAvoided(context.WithoutCancel(ctx), slow)
		switch took := clock.Monotonic() - began; {
		case err == nil:
			st.faults.logf("writes are fast again after %.1f s, while node %d stays slow", took.Seconds(), slow.ID)
			return
		case took > avoidLimit:
			st.tally.violate("%v after node %d became slow, %v", avoidLimit, slow.ID, err)
			return
		}
	}
}

// checkAvoided returns nil if the cluster has worked around a node that is kept slow, and otherwise what is missing.
// The cluster must report it as the only slow node, it must lead no shard, and a write to each shard must take less
// than the injected delay.
func (st *environment) checkAvoided(ctx context.Context, slow *localcluster.Node) error {
	v, err := st.view(ctx, slow.ID)
	if err != nil {
		return err
	}
	id := katakv.NodeID(slow.ID)
	if !slices.ContainsFunc(v.Problems, func(p problems.Problem) bool {
		return p.Kind == problems.SlowNode && slices.Equal(p.Nodes, []katakv.NodeID{id})
	}) {
		return errors.New("the cluster does not report it as its only slow node")
	}
	// v.Self is the node that returned the status, and so is not the slow one.
	conn, err := client.Dial(ctx, st.cluster.Nodes[v.Self-1].Plain, client.Options{Timeout: askTimeout})
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, s := range v.Shards {
		if s.Leader == id {
			return fmt.Errorf("it still leads %v", s.ID)
		}
		if s.Slots == nil {
			continue
		}
		began := clock.Monotonic()
		if _, err := conn.Do(ctx, "INCR", s.Slots.Key("speed")); err != nil {
			return fmt.Errorf("a write to %v fails: %w", s.ID, err)
		}
		if took := clock.Monotonic() - began; took >= lastingDelay {
			return fmt.Errorf("a write to %v takes %v", s.ID, took)
		}
	}
	return nil
}
