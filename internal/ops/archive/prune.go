package archive

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
)

// pruneMargin is how much longer than asked for an archive is kept. A shard that was made by a split has no copy for
// some time, and is restored from a copy of the shard that had its keys before: so that copy must be older.
const pruneMargin = 24 * time.Hour

// Prune enforces the archive's retention for one shard: it deletes what no restore to a time from since on needs. It
// keeps the newest base copy that is at least pruneMargin older than since. It deletes the copies and changes before
// that copy, on any timeline, and the records of timelines that ended before it. It deletes nothing if one of those
// copies is a recent one of another timeline. The view must have the shard's present timelines.
func (a *Archive) Prune(ctx context.Context, shard katakv.ShardID, since time.Time) error {
	copies, err := a.Copies(ctx, shard)
	if err != nil {
		return err
	}
	base := katakv.Index(0)
	for _, index := range copies {
		c, err := a.Copy(ctx, shard, index)
		if err != nil {
			return err
		}
		if c.Time.After(since.Add(-pruneMargin)) {
			break
		}
		base = index
	}
	if base == 0 {
		return nil
	}
	if used, err := a.usedByOthers(ctx, shard, base, since.Add(-pruneMargin)); used || err != nil {
		return err
	}
	if err := a.removeCopiesBefore(ctx, shard, base); err != nil {
		return err
	}
	var old []ChangeObject
	err = a.allChangeObjects(ctx, shard, 0, func(p ChangeObject) bool {
		if p.Last <= base {
			old = append(old, p)
		}
		return p.First <= base
	})
	if err != nil {
		return err
	}
	if err := a.RemoveChangeObjects(ctx, old); err != nil {
		return err
	}
	return a.removeTimelinesBefore(ctx, shard, base)
}

// usedByOthers reports whether pruning a shard's objects before the log index below would destroy recent restore points
// of another timeline: that timeline has a base copy below the index, made after the time after. This happens when a
// cluster has run from an old disk snapshot for a while, and then returned to its newer state.
func (a *Archive) usedByOthers(
	ctx context.Context, shard katakv.ShardID, below katakv.Index, after time.Time,
) (bool, error) {
	var others []Copy
	err := a.list(ctx, copiesFolder(shard), "", func(name string, _ int64) bool {
		if c, ok := parseDone(shard, name); ok && c.Index < below && !a.inView(shard, c.Index, c.Timeline) {
			others = append(others, c)
		}
		return true
	})
	if err != nil {
		return false, err
	}
	for i := range others {
		if c, err := a.describe(ctx, &others[i]); err != nil || c.Time.After(after) {
			return err == nil, err
		}
	}
	return false, nil
}

// removeTimelinesBefore deletes the records of the view's timelines that have ended before an index.
func (a *Archive) removeTimelinesBefore(ctx context.Context, shard katakv.ShardID, index katakv.Index) error {
	var old []string
	err := a.list(ctx, timelinesFolder(shard), "", func(name string, _ int64) bool {
		id, valid := parseTimeline(name)
		if _, last, known := a.timelinesOf(shard).Extent(id); valid && known && last < index {
			old = append(old, name)
		}
		return true
	})
	for i := 0; i < len(old) && err == nil; i++ {
		err = a.remove(ctx, timelinesFolder(shard)+old[i])
	}
	return err
}

// removeCopiesBefore deletes a shard's base copies before a log index, on all timelines, including the chunks of
// unfinished ones. The "done" markers are deleted first: after an interruption, a copy that lacks chunks must not count
// as complete.
func (a *Archive) removeCopiesBefore(ctx context.Context, shard katakv.ShardID, index katakv.Index) error {
	folder, first := copiesFolder(shard), formatIndex(index)
	var done, chunks []string
	err := a.list(ctx, folder, "", func(name string, _ int64) bool {
		switch {
		case name >= first:
			return false
		case strings.HasSuffix(name, "/"+doneName):
			done = append(done, name)
		default:
			chunks = append(chunks, name)
		}
		return true
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Concat(done, chunks) {
		if err := a.remove(ctx, folder+name); err != nil {
			return err
		}
	}
	return nil
}

// PruneCuts deletes the restore points (cuts) that no restore to a time from since on needs, with pruneMargin to spare.
// An object holds up to a minute of cuts, and is deleted only if its successor also begins before that limit. So the
// newest cut before the limit survives.
func (a *Archive) PruneCuts(ctx context.Context, since time.Time) error {
	times, err := a.cutObjects(ctx)
	if err != nil {
		return err
	}
	for i := 0; i+1 < len(times) && !times[i+1].After(since.Add(-pruneMargin)); i++ {
		if err := a.remove(ctx, cutsName(times[i])); err != nil {
			return err
		}
	}
	return nil
}
