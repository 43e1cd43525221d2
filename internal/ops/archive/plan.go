package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Plan says how the state at a cut is rebuilt: which base copies (snapshots of one shard) are installed, and how far
// the changes after each are replayed.
type Plan struct {
	Cut
	ClusterMetadata
	// CopyBytes is the length of the copies' streams, ChangeBytes the size of the objects with changes.
	CopyBytes, ChangeBytes int64

	// bases are in the order in which they must be installed. Each shard of the cut belongs to exactly one.
	bases []base
	// archive is the view along the cut's timelines.
	archive *Archive
}

// base is a copy with the shards of the cut that are rebuilt from it: its own shard, and those split from it since.
type base struct {
	copy   Copy
	shards []Position
}

// maxTail is how far the newest usable restore point may trail the newest one in an archive that counts as intact. An
// idle cluster has one restore point a minute.
const maxTail = 2 * time.Minute

// MissingError says what an archive lacks to restore a moment.
type MissingError struct {
	Moment time.Time
	// Problems are the reasons, one for each shard that cannot be rebuilt.
	Problems []error
}

// Error names everything that is missing.
func (e *MissingError) Error() string {
	texts := make([]string, len(e.Problems))
	for i, problem := range e.Problems {
		texts[i] = problem.Error()
	}
	return fmt.Sprintf("restore point %s cannot be restored: %s", e.Moment.Format(time.RFC3339Nano),
		strings.Join(texts, "; "))
}

// OnlyNewest reports whether the failure is only upload lag, not damage: nodes store their changes a little later than
// the restore point that needs them. That is the case if every problem is a missing tail of changes or a missing
// timeline record, and earlier, the newest usable restore point before, is at most maxTail older.
func (e *MissingError) OnlyNewest(earlier *Cut) bool {
	return e.Moment.Sub(earlier.Time) <= maxTail && !slices.ContainsFunc(e.Problems, func(problem error) bool {
		gap, ok := errors.AsType[*GapError](problem)
		_, unrecorded := errors.AsType[*NoTimelineError](problem)
		return !unrecorded && (!ok || gap.Until != 0)
	})
}

// Unwrap returns the reasons.
func (e *MissingError) Unwrap() []error { return e.Problems }

func contains(outer, inner slot.Range) bool {
	return outer.First <= inner.First && inner.Last <= outer.Last
}

// chooseBases returns the copies from which to rebuild the shards of a cut, in the order in which they must be
// installed, and the shards for which there is none.
//
// A shard is rebuilt from the newest copy that has all its slots. That is one of its own, if it has any from before the
// cut, and otherwise one of a shard from which it was split: slots never change hands otherwise, and the log of a new
// shard continues the indexes of the one that was split, so that the newest copy has the highest index. For the same
// reason, a copy never has slots of a shard that was rebuilt from an older one.
func chooseBases(cut *Cut, copies []Copy) (bases []base, lacking []Position) {
	at := make(map[katakv.ShardID]katakv.Index, len(cut.Shards))
	for _, p := range cut.Shards {
		at[p.Shard] = p.Index
	}
	for _, p := range cut.Shards {
		best := -1
		for i := range copies {
			c := &copies[i]
			// Replay only goes forwards, so a copy from after its own shard's position in the cut is useless.
			if index, known := at[c.Shard]; known && c.Index <= index && contains(c.Slots, p.Slots) &&
				(best < 0 || c.Index > copies[best].Index) {
				best = i
			}
		}
		if best < 0 {
			lacking = append(lacking, p)
			continue
		}
		c := copies[best]
		i := slices.IndexFunc(bases, func(b base) bool { return b.copy.Shard == c.Shard && b.copy.Index == c.Index })
		if i < 0 {
			i = len(bases)
			bases = append(bases, base{copy: c})
		}
		bases[i].shards = append(bases[i].shards, p)
	}
	// Of two copies with common slots, the one with the lower index must be replayed first. Its replay drops the shards
	// that the other one provides, and only then are their slots free for that copy.
	slices.SortFunc(bases, func(a, b base) int {
		return cmp.Or(cmp.Compare(a.copy.Index, b.copy.Index), cmp.Compare(a.copy.Shard, b.copy.Shard))
	})
	return bases, lacking
}

// end returns the last index of a shard that may have to be replayed on b's copy. For one of b's shards, that is its
// position in the cut. Any other shard is an ancestor that is replayed only until b's shards have split off. These
// splits precede the ancestor's own newer copy, so the index of that copy is an upper bound.
func (p *Plan) end(b *base, shard katakv.ShardID) katakv.Index {
	if i := slices.IndexFunc(b.shards, func(p Position) bool { return p.Shard == shard }); i >= 0 {
		return b.shards[i].Index
	}
	for i := range p.bases {
		if other := &p.bases[i]; other.copy.Shard == shard &&
			slices.ContainsFunc(other.shards, func(p Position) bool { return p.Shard == shard }) {
			return other.copy.Index
		}
	}
	return 0
}

// copyID identifies a base copy within a view: by its shard, and its index in that shard's log.
type copyID struct {
	shard katakv.ShardID
	index katakv.Index
}

// copiesFor returns the base copies at or before a cut from which [chooseBases] may choose. use, unless nil, filters
// them. Its argument newest is true for a shard's newest copy if the shard also has an older one.
func (a *Archive) copiesFor(ctx context.Context, cut *Cut, use func(at copyID, newest bool) bool) ([]Copy, error) {
	candidates := make(map[katakv.ShardID][]katakv.Index)
	complete := true
	for _, p := range cut.Shards {
		indexes, err := a.Copies(ctx, p.Shard)
		if err != nil {
			return nil, err
		}
		indexes = slices.DeleteFunc(indexes, func(i katakv.Index) bool { return i > p.Index })
		if n := len(indexes); n > 0 && use != nil {
			newest := indexes[n-1]
			indexes = slices.DeleteFunc(indexes, func(i katakv.Index) bool {
				return !use(copyID{p.Shard, i}, n > 1 && i == newest)
			})
		}
		candidates[p.Shard] = indexes
		complete = complete && len(indexes) > 0
	}
	var copies []Copy
	for _, p := range cut.Shards {
		indexes := candidates[p.Shard]
		// If every shard has a copy of its own, only the newest ones can be chosen. Otherwise a shard needs a copy of
		// an ancestor from before the split. That may be any of the older ones, and only its description has the slots.
		if complete {
			indexes = indexes[len(indexes)-1:]
		}
		for _, index := range indexes {
			c, err := a.Copy(ctx, p.Shard, index)
			if errors.Is(err, ErrNoObject) {
				continue // it was deleted meanwhile, since it is too old
			}
			if err != nil {
				return nil, err
			}
			copies = append(copies, *c)
		}
	}
	return copies, nil
}

// Plan returns how to restore a cut. If the archive lacks anything for it, the error wraps a [*MissingError].
func (a *Archive) Plan(ctx context.Context, cut *Cut, meta *ClusterMetadata) (*Plan, error) {
	return a.plan(ctx, cut, meta, nil)
}

// plan chooses a base copy for each shard of a cut, and checks that the archive has all changes from there to the cut.
// It downloads neither copies nor changes, so it finds missing changes, but not corrupt data. use filters the copies as
// in [Archive.copiesFor]: Restore excludes corrupt ones, and PlanVerify the newest ones.
func (a *Archive) plan(
	ctx context.Context, cut *Cut, meta *ClusterMetadata, use func(at copyID, newest bool) bool,
) (*Plan, error) {
	// After a rollback, one index stands for different changes on different timelines. All lookups, here and during the
	// restore, must use this view, or they could combine a copy with the changes of another timeline.
	view, err := a.AlongCut(ctx, cut)
	if err != nil {
		return nil, err
	}
	copies, err := view.copiesFor(ctx, cut, use)
	if err != nil {
		return nil, err
	}
	p := &Plan{Cut: *cut, ClusterMetadata: *meta, archive: view}
	// Collect the problems of all shards rather than stop at the first. PlanAt skips older cuts by them, and OnlyNewest
	// would mistake a real gap for upload lag if it saw only some.
	missing := &MissingError{Moment: cut.Time}
	var lacking []Position
	p.bases, lacking = chooseBases(cut, copies)
	for _, l := range lacking {
		missing.Problems = append(missing.Problems, &NoCopyError{l.Shard, l.Index})
	}
	for i := range p.bases {
		b := &p.bases[i]
		p.CopyBytes += b.copy.Bytes
		problems, err := view.checkChanges(ctx, p, b)
		if err != nil {
			return nil, err
		}
		missing.Problems = append(missing.Problems, problems...)
	}
	if len(missing.Problems) > 0 {
		return nil, missing
	}
	return p, nil
}

// NoCopyError says that no copy holds a shard as it was at or before an index.
type NoCopyError struct {
	Shard katakv.ShardID
	Index katakv.Index
}

// Error says which copy is missing.
func (e *NoCopyError) Error() string {
	return fmt.Sprintf("the archive has no complete copy of %v from before its entry %d", e.Shard, e.Index)
}

// checkChanges checks that the archive has all changes that are replayed on b's copy, and adds their size to
// p.ChangeBytes. missing has a [*GapError] for each shard that lacks some. err is a failure of the store.
func (a *Archive) checkChanges(ctx context.Context, p *Plan, b *base) (missing []error, err error) {
	add := func(shard katakv.ShardID, from, to katakv.Index) error {
		chain, err := a.Chain(ctx, shard, from, to)
		var gap *GapError
		if errors.As(err, &gap) {
			missing = append(missing, gap)
			return nil
		}
		for i := range chain {
			p.ChangeBytes += chain[i].Size
		}
		return err
	}
	if err := add(b.copy.Shard, b.copy.Index+1, p.end(b, b.copy.Shard)); err != nil {
		return nil, err
	}
	for _, shard := range p.descendants(b) {
		end := p.end(b, shard)
		first, err := a.firstAfterSplit(ctx, shard, end)
		if err == nil {
			err = add(shard, first, end)
		}
		if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// descendants returns the shards that were split off since b's copy and whose changes are replayed on it: b's shards,
// and their ancestors. A split gives the upper slots to a shard with a new, higher id, so the parent of a shard is the
// nearest one below its slots that has a lower id.
func (p *Plan) descendants(b *base) (shards []katakv.ShardID) {
	downwards := slices.SortedFunc(slices.Values(p.Shards), func(a, b Position) int {
		return cmp.Compare(b.Slots.First, a.Slots.First)
	})
	// Going down the slots, a child comes before its parent. An ancestor that is rebuilt from another copy still
	// counts: its log has the split that creates the child.
	var child katakv.ShardID // the latest one whose parent is still to be found
	for _, s := range downwards {
		if s.Shard != b.copy.Shard && contains(b.copy.Slots, s.Slots) && (b.needs(s.Slots) || s.Shard < child) {
			shards, child = append(shards, s.Shard), s.Shard
		}
	}
	return shards
}

// firstAfterSplit returns the first index of a shard that was split off, as far as it is known without replaying the
// split: the start of its first change object or of its first timeline. If there is neither, at least the entry at end
// is missing, because a shard has committed an entry of its own before it takes part in a cut.
func (a *Archive) firstAfterSplit(ctx context.Context, shard katakv.ShardID, end katakv.Index) (katakv.Index, error) {
	first := end
	err := a.ChangeObjects(ctx, shard, 0, func(object ChangeObject) bool { first = object.First; return false })
	if timelines := a.timelinesOf(shard).List; len(timelines) > 1 {
		first = min(first, timelines[1].Start)
	}
	return first, err
}

// PlanNewest returns how to restore the newest moment, like [Archive.PlanAt]. now is the present time.
func (a *Archive) PlanNewest(ctx context.Context, now time.Time) (p, earlier *Plan, err error) {
	moment, err := a.NewestMoment(ctx, now)
	if err != nil {
		return nil, nil, err
	}
	return a.PlanAt(ctx, moment)
}

// PlanAt returns how to restore the newest cut at or before a moment. If the archive lacks anything for that cut, the
// error wraps a [*MissingError], and earlier is the newest plan before it for which the archive has everything; nil if
// there is none.
func (a *Archive) PlanAt(ctx context.Context, moment time.Time) (p, earlier *Plan, err error) {
	var missing *MissingError
	// Cuts that need the same missing changes are skipped, since there is one every second.
	gaps := make(map[branch]katakv.Index)
	possible := func(cut *Cut) bool {
		return !slices.ContainsFunc(cut.Shards, func(p Position) bool {
			from, known := gaps[branch{p.Shard, p.Timeline}]
			return known && p.Index >= from
		})
	}
	for at := moment; ; {
		var cut *Cut
		var meta *ClusterMetadata
		err := a.CutsBefore(ctx, at, func(c *Cut, metadata *ClusterMetadata) bool {
			if possible(c) {
				cut, meta = c, metadata
			}
			return cut == nil
		})
		if err == nil && cut == nil {
			err = ErrNoCut
			if missing != nil {
				err = missing
			}
		}
		if err != nil {
			return nil, nil, err
		}
		found, err := a.Plan(ctx, cut, meta)
		var problem *MissingError
		switch {
		case err == nil && missing != nil:
			// This cut is older than the one that was asked for. Restoring it would silently lose writes, so it is only
			// offered, together with the first cut's error.
			return nil, found, missing
		case err == nil:
			return found, nil, nil
		case !errors.As(err, &problem):
			return nil, nil, err
		case missing == nil:
			missing = problem
		}
		problem.recordGaps(cut, gaps)
		at = cut.Time.Add(-time.Nanosecond)
	}
}

// branch is a timeline of a shard. What one lacks, another may have at the same indexes.
type branch struct {
	shard    katakv.ShardID
	timeline katakv.TimelineID
}

// recordGaps adds to gaps, for each shard that has made the plan for cut fail, the first index at which the shard
// cannot be rebuilt on the cut's timeline. That is 0 if a copy or the timeline's record is missing.
func (e *MissingError) recordGaps(cut *Cut, gaps map[branch]katakv.Index) {
	from := make(map[katakv.ShardID]katakv.Index)
	for _, problem := range e.Problems {
		var gap *GapError
		var none *NoCopyError
		var unrecorded *NoTimelineError
		switch {
		case errors.As(problem, &gap):
			from[gap.Shard] = gap.From
		case errors.As(problem, &none):
			from[none.Shard] = 0
		case errors.As(problem, &unrecorded):
			from[unrecorded.Shard] = 0
		}
	}
	for _, p := range cut.Shards {
		if index, failed := from[p.Shard]; failed {
			gaps[branch{p.Shard, p.Timeline}] = index
		}
	}
}
