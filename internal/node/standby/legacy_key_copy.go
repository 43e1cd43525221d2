package standby

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
)

// keyCopyPause returns how long a node that replicates key by key, as older feature levels do, may still write after it
// has lost that task: 2 s until it notices, plus the time until its last writes are proposed or abandoned.
func (s *Standby) keyCopyPause() time.Duration {
	return 2*time.Second + router.ProposeTimeout(s.cfg.RequestTimeout)
}

// awaitKeyCopyEnd delays a promotion until key-by-key replication, which older feature levels use, can write no more.
// Nothing fences those writes, so a late one could overwrite a client's write. epoch is that of the cluster map that
// ended replication. It returns false if ctx ends first.
func (s *Standby) awaitKeyCopyEnd(ctx context.Context, epoch katakv.Epoch) bool {
	if !s.cfg.Changes.AwaitKnown(ctx, epoch, s.cfg.Changes.Silent) {
		return false
	}
	// Nodes that have the map have stopped replicating, so only their writes in flight remain. An unreachable node
	// needs extra time to notice that it must stop.
	pause := router.ProposeTimeout(s.cfg.RequestTimeout)
	if !s.cfg.Changes.AllKnow(epoch, nil) {
		pause = s.keyCopyPause()
	}
	return clock.Sleep(ctx, pause) == nil
}
