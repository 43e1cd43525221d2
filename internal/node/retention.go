package node

import (
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/retained"
	"github.com/katakv/katakv/internal/store/disk"
)

// minSpeculativeBytes is how much log a node retains for an unreachable member even if it has less data. That is sent
// within a few seconds, and spares the member a snapshot after a restart.
const minSpeculativeBytes = 256 << 20

// retentionDisk implements [core.RetentionDisk] with unnamed files in the data directory, so that neither a backup of
// the volume nor a crash leaves them behind.
type retentionDisk struct {
	dir   string
	watch *diskWatch
}

// Limits implements [core.RetentionDisk]. The budget falls with the free space, and is gone well before the reserve.
func (d retentionDisk) Limits() core.RetentionLimits {
	return core.RetentionLimits{
		Bytes:            d.watch.status().HistoryBudget,
		SpeculativeBytes: max(d.watch.dataBytes.Load(), minSpeculativeBytes),
	}
}

// Create implements [core.RetentionDisk].
func (d retentionDisk) Create() (retained.File, error) {
	file, err := disk.CreateUnnamed(d.dir)
	if err != nil {
		return nil, err
	}
	return disk.Evictable{File: file}, nil
}

// Retain implements [reactor.Core]. It runs the job on a new goroutine.
func (l *coreLoop) Retain(job replica.RetentionJob) {
	l.node.group.Start(func() {
		job.Run()
		l.Put(reactor.Event{Do: func(c *core.Core) error { c.RetentionFinished(job); return nil }})
	})
}
