package node

import (
	"path/filepath"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/indexing"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// documentQuarters is the part of the account's total that indexing one document may take. With more, the node would be
// killed, and again after each start.
const documentQuarters = 3

// openIndexes opens the search indexes. The cores need them before they replay the log. The indexer calls Resume when
// it has worked off a shard's backlog of changed keys, and the callback passes that on to the shard's core.
func (n *Node) openIndexes(m *backend) (err error) {
	m.indexes, err = indexing.Open(indexing.Config{
		Dir: filepath.Join(n.dir.StatePath(), pebble.SearchName), Engine: m.engine, MemoryBytes: n.cfg.MemoryBytes,
		DiskNearlyFull: func() bool { return n.disk.status().Reserve.Low }, Logger: n.cfg.Logger, Cluster: host{n},
		Barrier: n.Sync, Account: n.Memory, DocumentBytes: n.cfg.Account.Total / 4 * documentQuarters,
		Resume: func(shard katakv.ShardID) {
			resume := func(c *core.Core) error { c.BacklogEnded(shard); return nil }
			m.cores[reactor.CoreOf(shard, len(m.cores))].Put(reactor.Event{Do: resume})
		},
	})
	return err
}

// reindexing returns the shards whose indexes this node is rebuilding.
func (n *Node) reindexing() []katakv.ShardID {
	if m := n.backend.Load(); m != nil {
		return m.indexes.Reindexing()
	}
	return nil
}

// ExpectSnapshot implements [statetransfer.Host].
func (h host) ExpectSnapshot(shard katakv.ShardID, index katakv.Index) {
	h.backend.Load().indexes.ExpectSnapshot(shard, index)
	h.reactor.GossipSoon()
}

// IndexSources implements [indexing.Cluster].
func (h host) IndexSources(shard katakv.ShardID) []katakv.NodeID {
	return h.reactor.IndexSources(shard)
}

// ReserveBandwidth implements [indexing.Cluster].
func (h host) ReserveBandwidth(bytes int) time.Duration { return h.sender.Reserve(bytes) }

// receiveIndexTransfer handles a peer's message about copying a search index. It uses a new goroutine, because serving
// a request may block, and the connection's reader must not.
func (n *Node) receiveIndexTransfer(from katakv.NodeID, m *wire.IndexTransfer) {
	n.group.Start(func() { n.backend.Load().indexes.Receive(n.ctx, from, m) })
}

// verifyIndexes verifies a replica's indexes for an audit, and reports whether the leader should learn of damage.
func (n *Node) verifyIndexes(shard katakv.ShardID) bool {
	damaged := n.backend.Load().indexes.VerifyAtRate(n.group.Stopped(), shard, auditBytesPerSecond)
	return damaged > 0
}
