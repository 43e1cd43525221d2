package archiving

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archiver"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

const (
	// cutTimeout is how long storing a restore point may take. After that a newer one is more useful.
	cutTimeout = 10 * time.Second
	// idleCutInterval is how often a restore point is stored while no shard has new entries.
	idleCutInterval = time.Minute
	// cutsPruneInterval is how often old restore points are deleted.
	cutsPruneInterval = time.Hour
)

// cutStorer stores the restore points that this node finds while it leads the meta shard.
type cutStorer struct {
	service  *Service
	archive  *archive.Archive
	archiver *archiver.Archiver
	writer   *archive.CutWriter
	every    time.Duration

	last    consistentcut.Cut  // that was stored
	located []archive.Position // those of last
	checked time.Time          // when the store was last known to have the earlier restore points
	failing bool
	// When to store, to check the store and to delete old restore points.
	next, check, prune time.Duration
}

// run writes the restore points that this node finds to the archive as they become due, until the context ends.
func (s *cutStorer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case cut := <-s.service.cuts:
			s.take(ctx, cut)
		}
	}
}

// take handles a restore point that this node has found: it writes the point to the archive, but at most one in each
// interval s.every. While no shard has new entries, one in each idleCutInterval is enough. It also checks the store and
// deletes expired restore points when those are due. Only the first of consecutive failures is logged.
func (s *cutStorer) take(ctx context.Context, cut consistentcut.Cut) {
	now := clock.Monotonic()
	if now >= s.check {
		s.check = now + archiver.ProbeInterval
		s.checkStore(ctx)
	}
	// The stored restore point has the same state, so the archive is complete up to this one's time.
	if cut.Time.Sub(s.last.Time) < idleCutInterval && slices.Equal(cut.Shards, s.last.Shards) {
		s.service.points.stored(cut.Time)
		return
	}
	if now < s.next || !s.service.cfg.Consistent(ctx, cut) {
		return
	}
	located, ok := s.locate(ctx, cut)
	if !ok { // a shard is between two leaders; the archive's lag shows if that lasts
		return
	}
	// Restore points arrive once in each consistentcut.Interval. The slack keeps jitter from skipping the one that is
	// due.
	s.next = now + s.every - consistentcut.Interval/2
	err := s.store(ctx, archive.Cut{Time: cut.Time, Shards: located})
	if err == nil {
		s.last, s.located = cut, located
		s.service.points.stored(cut.Time)
	} else if ctx.Err() == nil {
		s.service.points.failed(err)
	}
	if keep := s.service.retention(); err == nil && keep != 0 && now >= s.prune {
		s.prune = now + cutsPruneInterval
		err = s.archive.PruneCuts(ctx, clock.Wall().Add(-keep))
	}
	if err != nil && !s.failing && ctx.Err() == nil {
		s.service.cfg.Logger.Warn("cannot archive restore points; retrying: check the object store", "error", err)
	}
	s.failing = err != nil
}

// checkStore checks that the object store still has the restore points, and reports a loss to the archiver. After a
// loss or a failure it forgets the last restore point, so that the next one is stored at once, even on an idle cluster.
// That write repairs the loss, or reports the failure.
func (s *cutStorer) checkStore(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	began := clock.Wall()
	err := s.writer.Check(ctx)
	if errors.Is(err, archive.ErrLost) {
		s.archiver.ReportLoss(fmt.Errorf("restore points: %w", err), s.checked)
	}
	if err != nil {
		s.last, s.next = consistentcut.Cut{}, 0
		return
	}
	s.checked = began
}

// locate converts the log positions of a restore point into archive positions, by adding each shard's timeline. A
// rollback begins a new timeline, so an index alone is ambiguous. It queries only the shards whose position has changed
// since the last stored restore point, and returns false if one of them cannot answer yet.
func (s *cutStorer) locate(ctx context.Context, cut consistentcut.Cut) ([]archive.Position, bool) {
	located := make([]archive.Position, len(cut.Shards))
	var queries []command.Operation
	var asked []*archive.Position
	for i, p := range cut.Shards {
		located[i] = archive.Position{Shard: p.Shard, Index: p.Index, Slots: p.Slots}
		if i < len(s.last.Shards) && s.last.Shards[i] == p {
			located[i] = s.located[i]
		} else {
			q := cdc.Query{Shard: p.Shard, From: p.Index, Timelines: true, Locate: true}
			queries, asked = append(queries, q.Operation()), append(asked, &located[i])
		}
	}
	if len(queries) == 0 {
		return located, true
	}
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	for i, answer := range s.service.cfg.Host.Ask(ctx, queries...) {
		page, err := cdc.DecodePage(&answer.Reply)
		if err != nil || !page.Kept {
			return nil, false
		}
		asked[i].Timeline = page.Timeline
	}
	return located, true
}

// store writes a restore point to the archive, together with what a restore needs from the current cluster map.
func (s *cutStorer) store(ctx context.Context, cut archive.Cut) error {
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	m := s.service.cfg.Host.Topology().Map
	return s.writer.Add(ctx, cut, &archive.ClusterMetadata{
		Epoch: m.Epoch, FeatureLevel: m.FeatureLevel, Settings: m.Settings.Portable(), Users: m.Users,
	})
}
