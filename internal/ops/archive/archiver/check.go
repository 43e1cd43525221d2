package archiver

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
)

const (
	// ProbeInterval is how often the archiver checks that the store still has a shard, also while nothing is written.
	ProbeInterval = 30 * time.Second
	// checkRetry is the pause after a check that the store has not answered.
	checkRetry = 10 * time.Second
	// auditInterval is how often it lists all objects that restore the shard, which takes more requests.
	auditInterval = 10 * time.Minute
	// lossNotice is for how long a loss is reported at least, however soon it is repaired. By then the other nodes have
	// probed their shards, so the status does not call the archive complete in between.
	lossNotice = ProbeInterval + 5*time.Second

	problemLost = "objects have disappeared from the archive: new base copies are taken, but earlier restore points " +
		"may be lost"
)

// loss is the last time that objects were found missing.
type loss struct {
	count int64
	// whole is when the archive was last known to have them, and until up to when the loss is reported.
	whole time.Time
	until time.Duration
}

// ReportLoss logs and counts that objects have disappeared from the archive, and makes [Archiver.Progress] report that
// for lossNotice. whole is when the objects were last known to exist. Of overlapping losses, the earliest such time is
// reported.
func (a *Archiver) ReportLoss(err error, whole time.Time) {
	a.cfg.Logger.Error("objects have disappeared from the archive, and earlier restore points may be lost. "+
		"New base copies are being written. Check the bucket's lifecycle rules and other writers", "error", err)
	a.mu.Lock()
	defer a.mu.Unlock()
	if l := &a.mu.loss; a.now() >= l.until || whole.Before(l.whole) {
		l.whole = whole
	}
	a.mu.loss.count++
	a.mu.loss.until = a.now() + lossNotice
}

// check verifies that the object store still has a shard's base copy and the changes after it: by a cheap probe, or by
// a full audit when one is due. If objects are lost, it reports that and resets the shard's state. The next writer then
// lists the store again, and uploads what is missing.
func (a *Archiver) check(ctx context.Context, s *shard) {
	now, began := a.now(), clock.Wall()
	a.mu.Lock()
	audit, copied, next, whole := now >= s.audit, s.copied.index, s.next, s.checked
	a.mu.Unlock()
	err := a.checkChain(ctx, s.id, copied, next, audit)
	if errors.Is(err, archive.ErrLost) { // a former leader may have merged objects during the listing
		err = a.checkChain(ctx, s.id, copied, next, audit)
	}
	lost := errors.Is(err, archive.ErrLost)
	if lost {
		a.ReportLoss(err, whole)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.writing, s.checkProblem = false, nil
	switch {
	case lost:
		s.state, s.complete = state{}, whole
	case err != nil:
		s.checkProblem, s.probe = err, a.now()+checkRetry
	default:
		s.checked, s.probe = began, now+ProbeInterval
		if audit && s.copied.index == copied { // else a new copy waits for its audit
			s.audit = now + auditInterval
		}
	}
}

// checkChain checks that the store has a shard's base copy at the log index copied, and the changes from there to
// next-1. With audit it looks for every object, and otherwise only for the first ones. The error wraps
// [archive.ErrLost] if any is missing.
func (a *Archiver) checkChain(ctx context.Context, shard katakv.ShardID, copied, next katakv.Index, audit bool) error {
	view, err := a.view(shard)
	if err != nil {
		return err
	}
	return a.withTimeout(ctx, func(ctx context.Context) error {
		if audit {
			return view.Audit(ctx, shard, copied, next)
		}
		return view.Probe(ctx, shard, copied, next)
	})
}
