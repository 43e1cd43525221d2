package chaos

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// cutPowerOfOne cuts the power of a random node for a while.
func cutPowerOfOne(ctx context.Context, h *injector) error { return h.failOne(ctx, h.cutPower, 2, 70) }

// cutPowerOfAll cuts the power of all nodes at once.
func cutPowerOfAll(ctx context.Context, h *injector) error {
	if err := inParallel(h.cluster.Nodes, h.cutPower); err != nil {
		return err
	}
	h.sleep(ctx, 0, 1)
	return h.startAll(ctx)
}

// fillDisk fills a node's disk for a while, until it must refuse writes or until it must stop.
func fillDisk(ctx context.Context, h *injector) error {
	n := h.anyNode()
	if n == nil {
		return h.startAll(ctx)
	}
	var dark bool
	h.change(n.ID, func(c *condition) { dark = c.noPower })
	if dark {
		return nil
	}
	h.allowFullDiskExit(n)
	leave := []int64{0, 4 << 20, 60 << 20}[h.rng.IntN(3)]
	end := h.faults.begin(FaultDiskFull, n.ID, "node %d has %d MiB left", n.ID, leave>>20)
	defer end()
	disk := h.disks[n.ID-1]
	if err := disk.Fill(leave); err != nil {
		return err
	}
	h.sleep(ctx, 2, 8)
	if err := disk.Free(); err != nil {
		return err
	}
	h.sleep(context.WithoutCancel(ctx), 0.5, 1.5) // it may be about to stop, also after the last fault
	if err := errors.Join(h.restartAfterFullDisk(n), h.start(n)); err != nil {
		return err
	}
	h.awaitReady(ctx, n)
	return nil
}

// maxSyncDelay and maxSyncJitter are the largest delay of a sync and its variation, in milliseconds.
const maxSyncDelay, maxSyncJitter = 300, 200

// slowDisk makes the syncs of one node or of all nodes slow, or makes those of one node hang.
func slowDisk(ctx context.Context, h *injector) error {
	nodes := h.cluster.Nodes
	text := "all nodes"
	node := 0
	if h.chance(65) {
		n := nodes[h.rng.IntN(len(nodes))]
		nodes, node, text = []*localcluster.Node{n}, n.ID, fmt.Sprintf("node %d", n.ID)
	}
	faults := faultfs.Faults{
		SyncDelay:  h.randomMillis(20, maxSyncDelay),
		SyncJitter: h.randomMillis(0, maxSyncJitter),
	}
	what := "syncs take up to " + (faults.SyncDelay + faults.SyncJitter).Round(time.Millisecond).String()
	if node != 0 && h.chance(40) {
		faults, what = faultfs.Faults{StallSyncs: true}, "syncs hang"
	}
	end := h.faults.begin(FaultSlowDisk, node, "%s: %s", text, what)
	defer end()
	for _, n := range nodes {
		h.mounts[n.ID-1].Set(faults)
	}
	h.sleep(ctx, 1, 7)
	for _, n := range nodes {
		h.mounts[n.ID-1].Clear()
	}
	return nil
}

// randomMillis returns a duration between least and most milliseconds.
func (h *injector) randomMillis(least, most int) time.Duration {
	return time.Duration(least+h.rng.IntN(most-least)) * time.Millisecond
}

// failSyncs makes a sync fail on one node and later on a second one. Each must stop, and refuse to start again. In
// between, leaders are paused; after the second loss the cluster needs all remaining nodes.
func failSyncs(ctx context.Context, h *injector) error {
	const pauses = 4
	for round := range 2 {
		if !h.sleep(ctx, 3, 8) {
			return nil
		}
		n := h.anyNode()
		if n == nil {
			return nil
		}
		if err := h.failSync(ctx, n); err != nil {
			return err
		}
		for range pauses * (1 - round) {
			if !h.sleep(ctx, 2, 5) {
				return nil
			}
			if err := pauseLeader(ctx, h); err != nil {
				return err
			}
		}
	}
	return nil
}

// failSync makes one sync of a node fail and lose the data, like a broken disk.
func (h *injector) failSync(ctx context.Context, n *localcluster.Node) error {
	const timeout = 3 * time.Second // while the node runs, the shards that it leads accept no writes
	h.change(n.ID, func(c *condition) { c.mayStop, c.lost = true, true })
	h.faults.begin(FaultSyncError, n.ID, "node %d", n.ID)
	mount := h.mounts[n.ID-1]
	mount.Set(faultfs.Faults{FailSyncs: 1, DropUnsynced: true})
	select {
	case <-n.Done():
	case <-ctx.Done():
	case <-clock.After(timeout):
		h.tally.violate("node %d is still running %v after a sync failed", n.ID, timeout)
		return nil
	}
	mount.Clear()
	if n.Running() {
		<-clock.After(time.Second) // the scenario ended while the sync failed
		return nil
	}
	return h.expectRefusal(n, "a sync of its disk failed")
}

// expectRefusal starts a node whose data cannot be trusted. It must end at once, and say how to continue.
func (h *injector) expectRefusal(n *localcluster.Node, why string) error {
	const timeout = 30 * time.Second // a start takes long on a busy machine
	h.awaitJudged(n)
	if err := n.Start(); err != nil {
		return err
	}
	select {
	case <-n.Done():
	case <-clock.After(timeout):
		h.tally.violate("node %d starts again although %s", n.ID, why)
		return unlessEnded(n, n.Kill())
	}
	if log := n.LogTail(); !strings.Contains(log, "let the node rejoin the cluster as a new one") {
		h.tally.violate("node %d refuses to start because %s, but logs no recovery steps:\n%s", n.ID, why, log)
	}
	h.faults.logf("node %d refuses to restart, as expected", n.ID)
	return nil
}
