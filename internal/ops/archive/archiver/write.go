package archiver

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/store/kv/history"
)

const (
	// objectBytes is the uncompressed size at which a change object is full.
	objectBytes = 4 << 20
	// storeTimeout is how long one request to the store may take, even if it is a large one over a slow line.
	storeTimeout = 5 * time.Minute
	// maxInRow is how many objects of one shard a writer stores before it yields to other shards.
	maxInRow = 16
)

var errStopping = errors.New("the node is stopping")

// write is the worker that uploads a shard's new changes. It stores change objects until the archive has caught up, but
// at most maxInRow, and schedules the next run. It logs only the first of a series of failures, and the recovery.
// looked is when the archiver last polled the shards that the node leads.
func (a *Archiver) write(ctx context.Context, s *shard, looked time.Duration) {
	more, err := true, error(nil)
	for n := 0; more && err == nil && n < maxInRow; n++ {
		more, err = a.writeObject(ctx, s)
	}
	a.mu.Lock()
	failures := s.failures
	// Polls come a little early or late. Half a poll interval of slack keeps the one that is due from being missed.
	s.ended(looked+a.cfg.Every-pollInterval/2, a.now(), err)
	s.writing, s.writeProblem = false, err
	a.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case err != nil && failures == 0:
		a.cfg.Logger.Warn("cannot write to the archive; retrying", "shard", uint64(s.id), "error", err)
	case err == nil && failures > 0:
		a.cfg.Logger.Info("writes to the archive have resumed", "shard", uint64(s.id))
	}
}

// writeObject reads the next range of a shard's local change log, and uploads it as one change object. When enough
// small objects exist, the range starts at the first of them, so that the new object merges and replaces them. The
// first call only loads the shard's state from the store. more reports whether another call should follow at once.
func (a *Archiver) writeObject(ctx context.Context, s *shard) (more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	a.mu.Lock()
	loaded, first := s.loaded, s.from()
	a.mu.Unlock()
	if !loaded {
		err := a.loadState(ctx, s)
		a.recordFirstMissing(s)
		return true, err
	}
	memory := a.cfg.Memory.Reserve()
	defer memory.Release()
	endRead := a.beginRead()
	defer endRead()
	fullBytes, err := a.reserveObject(ctx, &memory, objectBytes)
	if err != nil {
		return false, err
	}
	changes := archive.ChangesWriter{}
	taken := clock.Wall()
	r := a.cfg.Source.Reader()
	meta, t, err := timelines(r, s.id)
	if err != nil {
		return false, err
	}
	timeline, next, err := history.ReadTimeline(r, s.id, t, first, fullBytes, func(i katakv.Index, data []byte) bool {
		changes.Add(i, data)
		return true
	})
	if errors.Is(err, history.ErrTrimmed) && next != 0 {
		a.mu.Lock()
		s.recordTrim(next)
		connected := s.restorable()
		a.mu.Unlock()
		if !connected {
			a.logGap(s.id, next)
		}
		return true, nil
	}
	if err != nil || next <= first {
		return false, err
	}
	memory.Force(objectCopies * changes.Bytes()) // mostly much less, but one entry may exceed fullBytes
	endRead()
	p := archive.ChangeObject{Shard: s.id, First: first, Last: next - 1, Timeline: timeline}
	if err := a.recordTimeline(ctx, s, t, timeline); err != nil {
		return false, err
	}
	if err := a.cfg.Archive.WriteChanges(ctx, &p, &changes); err != nil {
		return false, err
	}
	a.mu.Lock()
	final := s.final
	replaced := s.wrote(p)
	trimmed := s.final
	if more = s.next <= meta.Applied; !more && s.restorable() {
		s.complete = taken
	}
	a.mu.Unlock()
	// The local change log may be trimmed only before the objects that await a merge, which reads it again.
	if trimmed > final {
		a.cfg.Source.Stored(s.id, trimmed)
	}
	if err := a.cfg.Archive.RemoveChangeObjects(ctx, replaced); err != nil {
		// The replaced objects do no harm, and pruning deletes them when they expire.
		a.cfg.Logger.Debug("cannot compact small objects in the archive", "shard", uint64(s.id), "error", err)
	}
	return more, nil
}

// beginRead waits until no other history is being read. The result ends the read, and may be called again.
func (a *Archiver) beginRead() (end func()) {
	a.reader <- struct{}{}
	return sync.OnceFunc(func() { <-a.reader })
}

// logGap logs that the archive lacks changes before kept, where the shard's history begins.
func (a *Archiver) logGap(shard katakv.ShardID, kept katakv.Index) {
	a.cfg.Logger.Warn("changes were trimmed before they were archived; taking a new base copy",
		"shard", uint64(shard), "until", uint64(kept-1))
}

// recordTimeline uploads the record of a shard's timeline id: the list of the timelines that lead to it. A restore on
// that timeline needs the record to select its objects. Nothing is uploaded if the last record stored was the same.
func (a *Archiver) recordTimeline(ctx context.Context, s *shard, t history.Timelines, id katakv.TimelineID) error {
	a.mu.Lock()
	recorded := s.timeline == id
	a.mu.Unlock()
	if recorded {
		return nil
	}
	if err := a.cfg.Archive.Along(s.id, t).WriteTimeline(ctx, s.id, id); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.timeline = id
	return nil
}

// loadState finds where archiving of a shard must resume, when this node has begun to lead it or objects were lost. It
// lists the store for the newest complete base copy and the change objects that continue it, on the timelines that lead
// to the shard's present state. It also uploads the record of the current timeline, which restores need.
func (a *Archiver) loadState(ctx context.Context, s *shard) error {
	began := clock.Wall()
	meta, t, err := timelines(a.cfg.Source.Reader(), s.id)
	if err != nil {
		return err
	}
	if !meta.History.On() {
		return fmt.Errorf("%v keeps no history of changes yet", s.id)
	}
	view, kept := a.cfg.Archive.Along(s.id, t), max(meta.History.From, t.List[0].Start)
	newest, err := newestCopy(ctx, view, s.id)
	if err != nil {
		return err
	}
	since := kept
	if newest.index != 0 {
		since = newest.index + 1
	}
	objects, next, err := view.Follow(ctx, s.id, since)
	if err != nil {
		return err
	}
	timeline, _, _ := t.At(t.End)
	if err := view.WriteTimeline(ctx, s.id, timeline); err != nil {
		return err
	}
	if kept > next {
		a.logGap(s.id, kept)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s.recordListing(newest, objects, since, next, kept)
	s.timeline, s.checked = timeline, began
	// The first check is an audit: the former leader may still have been deleting objects during the listing.
	s.probe, s.audit = a.now()+ProbeInterval, 0
	return nil
}

// newestCopy returns a shard's newest base copy in the archive. It returns the zero value if there is none or that one
// lacks a chunk, which makes the archiver upload a new copy.
func newestCopy(ctx context.Context, view *archive.Archive, shard katakv.ShardID) (copied, error) {
	copies, err := view.Copies(ctx, shard)
	if err != nil || len(copies) == 0 {
		return copied{}, err
	}
	c, err := view.WholeCopy(ctx, shard, copies[len(copies)-1])
	if errors.Is(err, archive.ErrLost) {
		return copied{}, nil
	}
	if err != nil {
		return copied{}, err
	}
	return copied{index: c.Index, timeline: c.Timeline, at: c.Time, size: c.Size}, nil
}
