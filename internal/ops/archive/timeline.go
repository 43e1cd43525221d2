package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// After a rollback, a shard's log indexes are used again for other changes. So the name of each change object and copy
// ends with its timeline (see [history.Timelines]), and an Archive shows only the objects along one sequence of
// timelines of each shard. Names without a timeline are those of timeline 0.

// Along returns a view of the archive in which a shard has only the copies and changes that lie on these timelines. For
// shards that were never named, a view has timeline 0.
func (a *Archive) Along(shard katakv.ShardID, t history.Timelines) *Archive {
	view := *a
	view.timelines = map[katakv.ShardID]history.Timelines{}
	maps.Copy(view.timelines, a.timelines)
	view.timelines[shard] = t
	return &view
}

// AlongCut returns a view of the archive with only the base copies and changes that lead to a cut (a restore point).
// After a rollback, a shard's log indexes are reused on a new timeline, so the view hides the objects of other
// timelines. If the archive lacks the record of one of the cut's timelines, the error is a [*MissingError].
func (a *Archive) AlongCut(ctx context.Context, cut *Cut) (*Archive, error) {
	view := *a
	view.timelines = make(map[katakv.ShardID]history.Timelines, len(cut.Shards))
	missing := &MissingError{Moment: cut.Time}
	for _, p := range cut.Shards {
		t, err := a.readTimeline(ctx, p.Shard, p.Timeline)
		if errors.Is(err, ErrNoObject) {
			missing.Problems = append(missing.Problems, &NoTimelineError{p.Shard, p.Timeline})
		} else if err != nil {
			return nil, err
		}
		view.timelines[p.Shard] = t
	}
	if len(missing.Problems) > 0 {
		return nil, missing
	}
	return &view, nil
}

// NoTimelineError says that the archive has no record of a timeline, and so cannot tell which objects lead to it.
type NoTimelineError struct {
	Shard    katakv.ShardID
	Timeline katakv.TimelineID
}

// Error says which timeline is missing.
func (e *NoTimelineError) Error() string {
	return fmt.Sprintf("the archive has no record of timeline %v of %v", e.Timeline, e.Shard)
}

func (a *Archive) timelinesOf(shard katakv.ShardID) history.Timelines {
	if t, ok := a.timelines[shard]; ok {
		return t
	}
	return history.OnlyTimelineZero()
}

// timelineAt returns the timeline of an index in this view; zero if it has none.
func (a *Archive) timelineAt(shard katakv.ShardID, index katakv.Index) katakv.TimelineID {
	id, _, _ := a.timelinesOf(shard).At(index)
	return id
}

// inView reports whether an index on a timeline belongs to this view.
func (a *Archive) inView(shard katakv.ShardID, index katakv.Index, timeline katakv.TimelineID) bool {
	id, _, ok := a.timelinesOf(shard).At(index)
	return ok && id == timeline
}

func timelinesFolder(shard katakv.ShardID) string {
	return fmt.Sprintf("shard-%d/timelines/", uint64(shard))
}

// WriteTimeline stores the record of one of this view's timelines: the list of those that lead to it. Restore points on
// a timeline need its record.
func (a *Archive) WriteTimeline(ctx context.Context, shard katakv.ShardID, id katakv.TimelineID) error {
	if id == 0 {
		return nil
	}
	_, err := a.put(ctx, timelinesFolder(shard)+id.String(), a.timelinesOf(shard).Through(id).Encode())
	return err
}

// readTimeline reads the record of a shard's timeline: the list of the timelines that lead to it. Timeline 0, which
// stands for objects written without timelines, has no stored record.
func (a *Archive) readTimeline(
	ctx context.Context, shard katakv.ShardID, id katakv.TimelineID,
) (history.Timelines, error) {
	if id == 0 {
		return history.OnlyTimelineZero(), nil
	}
	name := timelinesFolder(shard) + id.String()
	body, err := a.get(ctx, name)
	if err != nil {
		return history.Timelines{}, err
	}
	t, err := history.DecodeTimelines(body)
	if err != nil {
		return t, fmt.Errorf("%s: %w", name, err)
	}
	return t, nil
}

// withTimeline returns the name of an object or folder on a timeline.
func withTimeline(name string, id katakv.TimelineID) string {
	if id == 0 {
		return name
	}
	return name + "." + id.String()
}

// cutTimeline reverses withTimeline: it splits the name of an archive object or folder, NAME.TIMELINE, into its two
// parts. A name without that suffix is on timeline 0. ok is false if the suffix is invalid.
func cutTimeline(full string) (name string, id katakv.TimelineID, ok bool) {
	name, suffix, found := strings.Cut(full, ".")
	if !found {
		return name, 0, true
	}
	id, ok = parseTimeline(suffix)
	return name, id, ok
}

func parseTimeline(text string) (katakv.TimelineID, bool) {
	n, err := strconv.ParseUint(text, 16, 64)
	return katakv.TimelineID(n), err == nil && n != 0 && katakv.TimelineID(n).String() == text
}
