package node

import (
	"path/filepath"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/indexes"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// openIndexes opens the search indexes. The cores need them before they replay the log.
func (n *Node) openIndexes(m *backend) (err error) {
	m.indexes, err = indexes.Open(indexes.Config{
		Dir: filepath.Join(n.dir.StatePath(), pebble.SearchName), Engine: m.engine, MemoryBytes: n.cfg.MemoryBytes,
		DiskNearlyFull: func() bool { return n.disk.status().Reserve.Low }, Logger: n.cfg.Logger,
		Resume: func(shard katakv.ShardID) {
			resume := func(c *core.Core) error { c.BacklogEnded(shard); return nil }
			m.cores[machine.CoreOf(shard, len(m.cores))].Put(machine.Event{Do: resume})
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
