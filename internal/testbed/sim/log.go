package sim

import (
	"fmt"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// pendingBatch is a log batch that is not on disk yet, with the updates that the witness recorded for it.
type pendingBatch struct {
	batch   *raftlog.Batch
	seq     uint64
	updates []checkedUpdate
}

func batchesOf(list []pendingBatch) []*raftlog.Batch {
	batches := make([]*raftlog.Batch, len(list))
	for i := range list {
		batches[i] = list[i].batch
	}
	return batches
}

// write starts a sync of all waiting batches, unless one is running.
func (n *Node) write() {
	if n.writing || len(n.waiting) == 0 {
		return
	}
	n.writing, n.inflight, n.waiting = true, n.waiting, nil
	n.syncBegan = n.now()
	took := n.disk.syncTime()
	if took > n.cluster.opts.Disk.MaxSync {
		n.cluster.logf("%v begins a slow sync of %.6f s", n.id, took.Seconds())
	}
	n.after(took, kindSync, n.synced)
}

// synced is called at the end of a sync: it appends the batches to the log and tells the core.
func (n *Node) synced() {
	if n.crashIfAt(crashBeforeSync) {
		return
	}
	n.logWrites.Add(n.now()-n.syncBegan, 0)
	done := n.inflight
	n.writing, n.inflight = false, nil
	if err := n.log.Append(batchesOf(done)); err != nil {
		n.diskFailed(fmt.Errorf("append to the raft log: %w", err))
		return
	}
	n.cluster.witness.synced(done)
	if n.crashIfAt(crashAfterSync) {
		return
	}
	host{n}.Put(reactor.Event{Durable: done[len(done)-1].seq})
	n.write()
}

// syncDeferred syncs what the log has left in the page cache.
func (n *Node) syncDeferred() {
	err := n.log.Sync()
	if err != nil {
		n.diskFailed(fmt.Errorf("sync the raft log: %w", err))
	}
}

// tidy lets the log tidy up if no sync is running.
func (n *Node) tidy() {
	if n.writing {
		return
	}
	if err := n.log.Tidy(); err != nil {
		n.diskFailed(fmt.Errorf("tidy the raft log: %w", err))
	}
}

// flushLater flushes the state engine at random intervals.
func (n *Node) flushLater() {
	interval := n.cluster.opts.FlushInterval
	n.after(between(n.cluster.rng, interval/2, 2*interval), kindFlush, func() {
		if !n.writing { // the log has one writer
			n.flush()
		}
		if n.up {
			n.flushLater()
		}
	})
}

// flush makes the state durable and releases the log entries that it contains.
func (n *Node) flush() {
	if err := n.disk.engine.Flush(); err != nil {
		n.diskFailed(fmt.Errorf("flush the state engine: %w", err))
		return
	}
	if n.crashIfAt(crashAfterSync) {
		return
	}
	if err := n.releaseLog(); err != nil {
		n.diskFailed(fmt.Errorf("release the log: %w", err))
	}
}

// releaseLog releases the log entries whose effects the engine has made durable.
func (n *Node) releaseLog() error {
	metas, err := inventory.ListDurableMetas(n.disk.engine)
	if err != nil {
		return err
	}
	n.cluster.witness.flushed(metas)
	for i := range metas {
		n.log.Release(metas[i].Shard, metas[i].Replica, metas[i].Applied)
	}
	return n.log.Tidy()
}
