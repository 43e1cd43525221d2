package archiver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

var errNoTimeline = errors.New("the shard's leader has not started its timeline yet")

// copy uploads a new base copy (a snapshot) of a shard to the archive, and records the outcome in the shard's state.
// After a failure it sleeps while it still holds the copier's token, which delays the retry.
func (a *Archiver) copy(ctx context.Context, s *shard) {
	a.mu.Lock()
	// Changes that are uploaded during the copy count towards the next one.
	written := s.written
	a.mu.Unlock()
	c, err := a.copyShard(ctx, s)
	if errors.Is(err, errNoTimeline) {
		_ = clock.Sleep(ctx, pollInterval)
		return
	}
	a.mu.Lock()
	if s.copyProblem = err; err == nil {
		s.copied = copied{index: c.Index, timeline: c.Timeline, at: c.Time, size: c.Size, written: written}
		s.audit = 0 // chunks may have disappeared while the others were written
	}
	a.mu.Unlock()
	if err == nil {
		a.cfg.Logger.Info("archived a new base copy of a shard", "shard", uint64(s.id), "bytes", c.Size)
		return
	}
	if ctx.Err() == nil {
		a.cfg.Logger.Warn("cannot archive a base copy of a shard; retrying",
			"shard", uint64(s.id), "error", err)
		_ = clock.Sleep(ctx, maxPause)
	}
}

// removeOld deletes a shard's archived objects that are beyond the retention period. A failure is only logged: the next
// pruning deletes them.
func (a *Archiver) removeOld(ctx context.Context, shard katakv.ShardID) {
	view, err := a.view(shard)
	if err == nil {
		err = view.Prune(ctx, shard, clock.Wall().Add(-a.cfg.Keep()))
	}
	if err != nil && ctx.Err() == nil {
		a.cfg.Logger.Warn("cannot delete expired objects from the archive; retrying",
			"shard", uint64(shard), "error", err)
	}
}

// copyShard uploads a base copy of a shard from one snapshot of the engine, and returns its description. It reads the
// shard twice, at a limited rate: for the checksum that verifications compare, and for the chunks. The description is
// stored last, and makes the copy visible to restores.
func (a *Archiver) copyShard(ctx context.Context, s *shard) (c *archive.Copy, err error) {
	began := clock.Wall().UTC()
	view := a.cfg.Source.View()
	if view == nil {
		return nil, errStopping
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	meta, t, err := timelines(view, s.id)
	if err != nil {
		return nil, err
	}
	timeline, _, started := t.At(meta.Applied)
	if !started {
		return nil, errNoTimeline
	}
	err = a.withTimeout(ctx, func(ctx context.Context) error { return a.recordTimeline(ctx, s, t, timeline) })
	if err != nil {
		return nil, err
	}
	paced := &pacedView{Snapshot: view, ctx: ctx, bytesPerSecond: a.cfg.BytesPerSecond}
	digest, err := snapshot.ContentDigest(paced, s.id)
	if err != nil {
		return nil, err
	}
	stream, err := snapshot.NewCopyReader(paced, s.id)
	if err != nil {
		return nil, err
	}
	c = &archive.Copy{
		Shard: s.id, Index: meta.Applied, Timeline: timeline, Slots: *meta.Slots, Time: began, Digest: digest.Sum,
	}
	memory := a.cfg.Memory.Reserve()
	defer memory.Release()
	chunkBytes, err := a.reserveObject(ctx, &memory, archive.CopyChunkBytes)
	if err != nil {
		return nil, err
	}
	for final := false; !final; {
		var chunk []byte
		if chunk, final, err = stream.Next(chunkBytes); err != nil {
			return nil, err
		}
		if err := a.withTimeout(ctx, func(ctx context.Context) error {
			return a.cfg.Archive.WriteCopyChunk(ctx, c, chunk)
		}); err != nil {
			return nil, err
		}
	}
	return c, a.withTimeout(ctx, func(ctx context.Context) error { return a.cfg.Archive.FinishCopy(ctx, c) })
}

func (a *Archiver) withTimeout(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return f(ctx)
}

// scanBytes is how much is read between two pauses.
const scanBytes = 256 << 10

// pacedView reads at a limited speed until the context ends.
type pacedView struct {
	engine.Snapshot
	ctx            context.Context
	bytesPerSecond int
}

// Scan implements [engine.Reader] with a rate limit, so that a base copy for the archive does not starve clients of the
// disk. It sleeps after every scanBytes, and fails if the context ends.
func (v *pacedView) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	read, stopped := 0, error(nil)
	err := v.Snapshot.Scan(span, func(key, value []byte) bool {
		if read += len(key) + len(value); read >= scanBytes {
			stopped = clock.Sleep(v.ctx, time.Duration(read)*time.Second/time.Duration(v.bytesPerSecond))
			read = 0
		}
		return stopped == nil && visit(key, value)
	})
	if stopped != nil {
		return fmt.Errorf("read the shard: %w", stopped)
	}
	return err
}
