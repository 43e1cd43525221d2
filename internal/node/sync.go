package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// SyncMode says when a node syncs its log.
type SyncMode string

// The values of the setting sync, named as those of Redis's appendfsync.
const (
	// SyncAlways syncs each write before it is acknowledged.
	SyncAlways SyncMode = "always"
	// SyncEverySecond acknowledges a write once the operating system has it, and syncs within syncInterval.
	SyncEverySecond SyncMode = "everysec"
)

const (
	// syncInterval is the age of the oldest unsynced write at which a sync begins.
	syncInterval = time.Second
	// maxSyncLag is the age at which further writes wait for that sync. It bounds what a slow disk can lose.
	maxSyncLag = 2 * syncInterval
	// maxSyncWaiters bounds the goroutines of AwaitSync, which outlive their clients' timeouts on a stalled disk.
	maxSyncWaiters = 1024

	// A write takes some 0.1 ms besides its sync, so a sync of slowSync dominates it. The mean is taken over at least
	// syncSamples syncs and syncSampleTime, so that one burst does not decide.
	slowSync, syncSamples, syncSampleTime = time.Millisecond, 200, 10 * time.Second
)

// SyncStatus says how a node syncs its log.
type SyncStatus struct {
	// Mode is in force.
	Mode SyncMode
	// Overruled is the reason if Mode is not the configured one.
	Overruled string
	// SlowSync is the mean duration of a sync, if syncs dominate the latency of writes and SyncEverySecond would help.
	SlowSync time.Duration
}

// syncState is the state of a node's choice between the modes.
type syncState struct {
	// log is the node's only log. It is nil before that is open, and if there are several.
	log atomic.Pointer[raftlog.Log]
	// obstacle is nil before the first cluster map.
	obstacle atomic.Pointer[syncObstacle]
	slowSync atomic.Int64  // see SyncStatus
	failed   atomic.Bool   // Sync has reported an error
	waiters  chan struct{} // has a token for each goroutine of AwaitSync
}

// syncObstacle is why a node must sync every write. The zero value means that it need not. An obstacle stays
// until a restart, because a reader of the node's writes may outlive its setting.
type syncObstacle string

// findSyncObstacle returns what rules out SyncEverySecond. Losing the end of the log equals an earlier crash only if
// there is one log, and nothing else holds the lost writes.
func findSyncObstacle(m *placement.Map, standsAlone, oneLog bool) syncObstacle {
	switch s := &m.Settings; {
	case len(m.Nodes) > 1:
		return "the cluster has had several nodes since this node started"
	case !standsAlone:
		return "this node is configured to have peers"
	case !oneLog:
		return "the data directory has several logs, from an earlier release"
	case m.KeptHistoryBytes() > 0 || s.Follow != "" || s.FollowSince != 0:
		return "an archive, a change feed or a standby has been in use since this node started"
	}
	return ""
}

// chooseSyncMode puts the mode in force that a cluster map allows. The map must be durable, and not yet in use: so all
// writes are synced before a new node, archive or feed can get one. Calls must not overlap.
func (n *Node) chooseSyncMode(m *placement.Map) error {
	log, before := n.syncs.log.Load(), n.syncs.obstacle.Load()
	obstacle := findSyncObstacle(m, n.cfg.StandsAlone, log != nil)
	if before != nil && (*before != "" || obstacle == "") {
		return nil
	}
	if n.cfg.Sync == SyncEverySecond {
		if log != nil {
			if err := log.DeferSyncs(obstacle == ""); err != nil {
				return err
			}
		}
		if obstacle == "" {
			n.cfg.Logger.Info("syncing once a second: a power failure can lose the latest writes", "sync", n.cfg.Sync)
		} else {
			n.cfg.Logger.Warn("syncing every write although sync is everysec", "reason", string(obstacle))
		}
	}
	n.syncs.obstacle.Store(&obstacle)
	return nil
}

// SyncStatus returns how the node syncs its log.
func (n *Node) SyncStatus() SyncStatus {
	status := SyncStatus{Mode: SyncAlways}
	switch obstacle := n.syncs.obstacle.Load(); {
	case obstacle == nil:
	case *obstacle == "":
		status.Mode, status.SlowSync = n.cfg.Sync, time.Duration(n.syncs.slowSync.Load())
	case n.cfg.Sync == SyncEverySecond:
		status.Overruled = string(*obstacle)
	}
	return status
}

// Sync is the barrier of SyncEverySecond: it returns when all writes that this node has applied or acknowledged are
// durable. Whatever stores or exports state calls it after capturing that state, and before the copy takes effect.
// With SyncAlways it returns at once. An error stops the node.
func (n *Node) Sync() error {
	log := n.syncs.log.Load()
	if log == nil {
		return nil
	}
	err := log.Sync()
	if err != nil && !n.syncs.failed.Swap(true) {
		n.failDisk(err)
	}
	return err
}

// AwaitSync is Sync for a client, who may give up before the disk has finished.
func (n *Node) AwaitSync(ctx context.Context) error {
	if log := n.syncs.log.Load(); log == nil || log.UnsyncedBytes() == 0 {
		return nil
	}
	select {
	case n.syncs.waiters <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	if !n.group.Start(func() { done <- n.Sync(); <-n.syncs.waiters }) {
		<-n.syncs.waiters
		return group.ErrStopping
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// syncMeter finds out whether syncs dominate the latency of writes.
type syncMeter struct {
	writes slowness.Writes
	since  time.Duration
	// slow is the mean of the last complete sample, or 0 if that was fast.
	slow   time.Duration
	logged bool
}

// add adds the log writes that have ended since the previous call.
func (m *syncMeter) add(now time.Duration, writes slowness.Writes) {
	if m.writes.Count() == 0 {
		m.since = now
	}
	if m.writes.Merge(writes); m.writes.Count() < syncSamples || now-m.since < syncSampleTime {
		return
	}
	if m.slow = m.writes.Mean().Round(slowSync / 10); m.slow < slowSync {
		m.slow = 0
	}
	m.writes = slowness.Writes{}
}

// meterSyncs updates [SyncStatus.SlowSync], and logs it once.
func (n *Node) meterSyncs(m *syncMeter, writes slowness.Writes) {
	if n.cfg.Sync != SyncAlways {
		return
	}
	m.add(clock.Monotonic(), writes)
	if n.syncs.slowSync.Store(int64(m.slow)); !m.logged && n.SyncStatus().SlowSync > 0 {
		m.logged = true
		n.cfg.Logger.Warn("disk syncs dominate the latency of writes: if a power failure may lose about a second of "+
			"writes, set KATAKV_SYNC=everysec", "syncTime", m.slow)
	}
}

// syncTimer schedules the syncs of a log that defers them. An idle log causes no wakeups.
type syncTimer struct {
	// unsynced has the time of the oldest write that no begun sync covers, by the monotonic clock.
	unsynced chan time.Duration
	// deadline is when the scheduled or running sync must have ended; 0: there is none.
	deadline atomic.Int64
}

// schedule asks for a sync of a write that has ended.
func (t *syncTimer) schedule(written time.Duration) {
	select {
	case t.unsynced <- written:
	default:
	}
}

// overdue reports whether a write has been unsynced for longer than maxSyncLag.
func (t *syncTimer) overdue(now time.Duration) bool {
	deadline := t.deadline.Load()
	return deadline != 0 && now > time.Duration(deadline)
}

// run calls sync as scheduled, until that fails or stop is closed.
func (t *syncTimer) run(stop <-chan struct{}, sync func() error) {
	for {
		select {
		case <-stop:
			return
		case written := <-t.unsynced:
			t.deadline.Store(int64(written + maxSyncLag))
			if !clock.SleepUnless(stop, written+syncInterval-clock.Monotonic()) {
				return
			}
		}
		select {
		case <-t.unsynced: // this sync covers that write too
		default:
		}
		if sync() != nil {
			return
		}
		t.deadline.Store(0)
	}
}
