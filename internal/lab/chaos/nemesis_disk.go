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

// cutPowerOfOne cuts the power of a random node for up to 2 seconds, and restarts it. In 70 % of the cases it waits
// until the node is ready.
func cutPowerOfOne(ctx context.Context, h *injector) error { return h.failOne(ctx, h.cutPower, 2, 70) }

// cutPowerOfAll cuts the power of all nodes at once.
func cutPowerOfAll(ctx context.Context, h *injector) error {
	if err := inParallel(h.cluster.Nodes, h.cutPower); err != nil {
		return err
	}
	h.sleep(ctx, 0, 1)
	return h.startAll(ctx)
}

// fillDisk is a fault that fills a random node's disk for 2 to 8 seconds. It leaves 0, 4 or 60 MiB free, so that the
// node must either reject writes or shut down. Then it frees the space, and restarts the node if it has stopped.
func fillDisk(ctx context.Context, h *injector) error {
	n := h.anyNode()
	if n == nil {
		return h.startAll(ctx)
	}
	var noPower bool
	h.change(n.ID, func(c *condition) { noPower = c.noPower })
	if noPower {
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
	h.sleep(context.WithoutCancel(ctx), 0.5, 1.5) // the node may be about to stop, even if ctx has ended
	if err := errors.Join(h.restartAfterFullDisk(n), h.start(n)); err != nil {
		return err
	}
	h.awaitReady(ctx, n)
	return nil
}

// maxSyncDelay and maxSyncJitter are the largest delay of a sync and its variation, in milliseconds.
const maxSyncDelay, maxSyncJitter = 300, 200

// slowDisk is a fault that delays the syncs of one node (65 % of the cases) or of all nodes, for 1 to 7 seconds. The
// syncs of a single node sometimes hang for that time instead.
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

// failSyncs is the nemesis of the scenario "fsync". It makes a sync fail on one of five nodes, and later on a second
// one. Each must stop, and refuse to start again. Leaders are paused only between the two failures: after the second, a
// quorum needs all remaining nodes.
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

// failSync makes the next sync of a node fail and lose the unsynced data, like a broken disk. The node must then exit
// promptly and refuse to restart, because its data can no longer be trusted. Anything else is a violation. The node
// stays down for the rest of the run.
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

// expectRefusal starts a stopped node whose data cannot be trusted, for the reason why. It records a violation unless
// the node exits by itself, and logs how an operator can recover.
func (h *injector) expectRefusal(n *localcluster.Node, why string) error {
	const timeout = 30 * time.Second // a start takes long on a busy machine
	h.awaitExitHandled(n)
	if err := n.Start(); err != nil {
		return err
	}
	select {
	case <-n.Done():
	case <-clock.After(timeout):
		h.tally.violate("node %d starts again although %s", n.ID, why)
		return ignoreIfExited(n, n.Kill())
	}
	if log := n.LogTail(); !strings.Contains(log, "let the node rejoin the cluster as a new one") {
		h.tally.violate("node %d refuses to start because %s, but logs no recovery steps:\n%s", n.ID, why, log)
	}
	h.faults.logf("node %d refuses to restart, as expected", n.ID)
	return nil
}
