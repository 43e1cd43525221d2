package chaos

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// killOne kills a random node and restarts it within 2.5 seconds. In 60 % of the cases it waits until the node is
// ready.
func killOne(ctx context.Context, h *injector) error { return h.failOne(ctx, h.kill, 2.5, 60) }

// failOne injects a crash: it stops a random running node by calling fell, such as a kill or a power cut, and restarts
// it after up to most seconds. ready is the probability, in percent, that it then waits until the node is ready. If no
// node is running, it starts all instead.
func (h *injector) failOne(ctx context.Context, fell func(*localcluster.Node) error, most float64, ready int) error {
	n := h.anyNode()
	if n == nil {
		return h.startAll(ctx)
	}
	if err := fell(n); err != nil {
		return err
	}
	h.sleep(ctx, 0.05, most)
	return h.restart(ctx, n, ready)
}

// restart starts a node that was stopped. With a probability of ready percent it waits until the node is ready;
// otherwise the next fault may come before the node has caught up.
func (h *injector) restart(ctx context.Context, n *localcluster.Node, ready int) error {
	if err := h.start(n); err != nil {
		return err
	}
	if h.chance(ready) {
		h.awaitReady(ctx, n)
	}
	return nil
}

// killLeader is a fault that forces repeated elections in one shard, the injector's target. It kills that shard's
// leader, waits up to 4 seconds for another node to lead, and restarts the killed node. In 75 % of the cases it then
// waits until that node is ready; otherwise the next fault may find it still catching up.
func killLeader(ctx context.Context, h *injector) error {
	const timeout = 4 * time.Second
	n := h.leaderOf(ctx, h.target)
	if n == nil {
		return h.startAll(ctx)
	}
	if err := h.kill(n); err != nil {
		return err
	}
	for deadline := clock.Monotonic() + timeout; clock.Monotonic() < deadline; {
		if next := h.leader(ctx, h.target, n.ID); next != nil && next != n {
			break
		}
		if !h.sleep(ctx, 0.05, 0.1) {
			break
		}
	}
	h.sleep(ctx, 0, 0.5)
	return h.restart(ctx, n, 75)
}

// killAll kills all nodes at once and starts them again.
func killAll(ctx context.Context, h *injector) error {
	if err := inParallel(h.running(), h.kill); err != nil {
		return err
	}
	h.sleep(ctx, 0, 1)
	return h.startAll(ctx)
}

// startAll restarts all stopped nodes after a fault, in random order and with random delays, so that runs cover
// different startup orders. Then it waits a limited time for each node to become ready.
func (h *injector) startAll(ctx context.Context) error {
	for _, i := range h.rng.Perm(len(h.cluster.Nodes)) {
		if err := h.start(h.cluster.Nodes[i]); err != nil {
			return err
		}
		h.sleep(ctx, 0, 0.4)
	}
	for _, n := range h.running() {
		h.awaitReady(ctx, n)
	}
	return nil
}

// pauseLeader is a fault that suspends the leader of a random shard with SIGSTOP, for 0.5 to 2 or for 1 to 8 seconds.
// The node may resume still believing that it leads, and must then serve no stale reads. If no node is running, it
// starts all instead.
func pauseLeader(ctx context.Context, h *injector) error {
	n := h.leaderOf(ctx, h.anyShard())
	if n == nil {
		return h.startAll(ctx)
	}
	resume, err := h.pause(n)
	if err != nil {
		return err
	}
	if h.chance(50) {
		h.sleep(ctx, 0.5, 2)
	} else {
		h.sleep(ctx, 1, 8)
	}
	return resume()
}

// rollingRestart is a chaos step that gracefully restarts (SIGTERM) all nodes one after another, as an operator would.
// Before the next node it waits a limited time for the previous one to become ready.
func rollingRestart(ctx context.Context, h *injector) error {
	for _, n := range h.cluster.Nodes {
		if err := h.terminate(n); err != nil {
			return err
		}
		if err := h.start(n); err != nil {
			return err
		}
		h.awaitReady(ctx, n)
		if !h.sleep(ctx, 0.1, 1) {
			return nil
		}
	}
	return nil
}
