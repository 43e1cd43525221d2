package node

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// A node has one log for all its cores, so that their batches share syncs, and the number of cores may change with each
// start. Directories of earlier releases have as many logs as they had cores, and keep them: a shard always has the
// same log, by its id. [reactor.CoreOf] gives the shards to both.

// coreLogs are the logs of a core's shards.
type coreLogs struct {
	writers []*logWriter

	mu sync.Mutex
	// durable has, for each log, the number of the last batch whose updates for that log are synced.
	durable []uint64
}

// logsOf returns the Raft logs that hold a core's shards. Shards are assigned to both cores and logs by their id, so if
// the number of logs divides the number of cores, all shards of a core are in one log. Otherwise it needs all logs.
func logsOf(core, cores int, writers []*logWriter) []*logWriter {
	if cores%len(writers) == 0 {
		return writers[core%len(writers):][:1]
	}
	return writers
}

// put queues a core's log batch, whose sequence number is seq, for writing. Data directories of earlier releases have
// several Raft logs. The batch is then split, so that each shard's updates go to that shard's log.
func (l *coreLogs) put(core int, batch *raftlog.Batch, seq uint64) {
	if len(l.writers) == 1 {
		l.writers[0].put(core, batch, seq)
		return
	}
	byLog := make([]raftlog.Batch, len(l.writers))
	for i := range batch.Updates {
		log := reactor.CoreOf(batch.Updates[i].Shard, len(byLog))
		byLog[log].Updates = append(byLog[log].Updates, batch.Updates[i])
	}
	// Every log gets the batch's number, even without updates. synced takes the minimum over all logs, so one that was
	// skipped would hold back the core's acknowledgements.
	for i, w := range l.writers {
		w.put(core, &byLog[i], seq)
	}
}

// synced records that the log writer w has synced its share of the core's batches up to the sequence number seq. It
// returns the highest number that all of the core's logs have synced: only batches up to that one are durable.
func (l *coreLogs) synced(w *logWriter, seq uint64) uint64 {
	if len(l.writers) == 1 {
		return seq
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.durable[slices.Index(l.writers, w)] = seq
	return slices.Min(l.durable)
}

func (l *coreLogs) stalled(limit time.Duration) bool {
	return slices.ContainsFunc(l.writers, func(w *logWriter) bool { return w.stalled(limit) })
}

// openLogs opens and recovers the node's Raft logs, adds a log writer for each to m, and returns the Raft state that
// they hold for each replica. There is one log, except in directories of earlier releases, which have Identity.Cores
// logs. Committed entries that do not fit into the memory for log entries are applied to the engine here. The others go
// to Raft.
func (n *Node) openLogs(m *backend) (replicas []raftlog.RecoveredReplica, err error) {
	// On a small disk, the next segments of all logs together must fit into one step, a fraction of the disk reserve.
	// The size is rounded down to whole MiB.
	segmentBytes := min(raftlog.DefaultSegmentBytes, n.disk.fixedStep()/int64(max(n.dir.Identity().Cores, 1)))
	options := raftlog.Options{SegmentBytes: max(segmentBytes&^(1<<20-1), 1<<20), Logger: n.cfg.Logger}
	options.Unsynced = n.cfg.LoadTime != 0
	options.Replay = reactor.ReplayAtStart(replica.Replay{
		Engine: m.engine, Observer: m.indexes,
		KeptBytes: cmp.Or(n.cfg.WindowBytes, core.DefaultWindowBytes) / max(n.dir.Identity().Cores, 1),
	})
	if n.cfg.tuneLog != nil {
		n.cfg.tuneLog(&options)
	}
	for i := range n.dir.Identity().Cores {
		log, recovered, err := raftlog.Open(n.dir.LogPath(i), options)
		if err != nil {
			return nil, fmt.Errorf("open the raft log: %w", err)
		}
		// A torn tail is a write whose sync never returned, so only SyncEverySecond can have acknowledged it. Invalid
		// data anywhere else makes Open fail: dropping it could lose committed entries.
		if recovered.TornBytes > 0 {
			n.cfg.Logger.Info("truncated a torn write at the end of the raft log",
				"log", i, "bytes", recovered.TornBytes)
		}
		var w *logWriter
		w = newLogWriter(log, func(core int, seq uint64) {
			l := m.loops[core]
			l.Put(reactor.Event{Durable: l.logs.synced(w, seq)})
		})
		w.soleDurable = func(core int, seq uint64) {
			r := inlineRunner{core: m.loops[core], log: w, replies: n.replyLoops.latest()}
			r.synced(reactor.Event{Durable: r.core.logs.synced(w, seq)})
		}
		w.gate = n.Doze
		m.writers = append(m.writers, w)
		replicas = append(replicas, recovered.Replicas...)
	}
	if len(m.writers) == 1 {
		n.syncs.log.Store(m.writers[0].log)
	}
	return replicas, nil
}
