package standby

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
)

// keyCopyPause is how long a node that copies keys with the importer may still write after it has lost that task: until
// it notices, and its last writes are proposed or given up.
func (s *Standby) keyCopyPause() time.Duration {
	return 2*time.Second + router.ProposeTimeout(s.cfg.RequestTimeout)
}

// awaitKeyCopyEnd waits until no write of the importer can take effect after the map of an epoch, since nothing fences
// those writes. It returns false if ctx ends first.
func (s *Standby) awaitKeyCopyEnd(ctx context.Context, epoch katakv.Epoch) bool {
	if !s.cfg.Changes.AwaitKnown(ctx, epoch, s.cfg.Changes.Silent) {
		return false
	}
	pause := router.ProposeTimeout(s.cfg.RequestTimeout)
	if !s.cfg.Changes.AllKnow(epoch, nil) {
		pause = s.keyCopyPause()
	}
	return clock.Sleep(ctx, pause) == nil
}
