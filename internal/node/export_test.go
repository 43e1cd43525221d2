package node

import (
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// UseDisk puts the log, with small segments, and the engine on a file system.
func (cfg *Config) UseDisk(fs vfs.FS) {
	cfg.tuneLog = func(o *raftlog.Options) { o.FS, o.SegmentBytes = fs, 128<<10 }
	cfg.tuneEngine = func(o *pebble.Options) { o.FS = fs }
}

// Engine returns the state engine.
func (n *Node) Engine() engine.Engine { return host{n}.Engine() }

// UnsyncedBytes returns how much of the log a power cut could lose.
func (n *Node) UnsyncedBytes() int64 { return n.syncs.log.Load().UnsyncedBytes() }

// WarnOfOutage logs what the node would once its shards have had no leader for outageTimeout.
func (n *Node) WarnOfOutage(err error) { n.warnOfOutage(err) }
