package archive

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/katakv/katakv"
)

// GapError says that the archive lacks changes.
type GapError struct {
	Shard katakv.ShardID
	// From is the first index that no change object covers. Until is the index at which the changes resume, or zero if
	// they do not.
	From, Until katakv.Index
}

// Error says which changes are missing.
func (e *GapError) Error() string {
	if e.Until == 0 {
		return fmt.Sprintf("the archive has no changes of %v from %d on", e.Shard, e.From)
	}
	return fmt.Sprintf("the archive lacks the changes of %v from %d to %d", e.Shard, e.From, e.Until-1)
}

// maxReplans bounds how often a reader lists the store again because an object was deleted after it was listed. That
// happens when the archiver merges small change objects into a large one.
const maxReplans = 10

// Changes calls visit with each change of a shard from index from to index to, once and in order, until one fails. It
// holds one object in memory at a time. If the archive lacks any of them, the error wraps a [*GapError], and visit was
// not called.
func (a *Archive) Changes(
	ctx context.Context, shard katakv.ShardID, from, to katakv.Index,
	visit func(index katakv.Index, payload []byte) error,
) error {
	return a.changes(ctx, shard, from, to, visit, func(*ChangeObject) {})
}

// changes is [Archive.Changes] with a callback for progress: it downloads the change objects that cover the log indexes
// from..to of a shard, calls visit once for each change in order, and calls done after each object.
func (a *Archive) changes(
	ctx context.Context, shard katakv.ShardID, from, to katakv.Index,
	visit func(index katakv.Index, payload []byte) error, done func(*ChangeObject),
) error {
	chain, err := a.Chain(ctx, shard, from, to)
	replans := 0
	for next := from; err == nil && len(chain) > 0; {
		p := chain[0]
		err = a.ReadChanges(ctx, p, func(index katakv.Index, payload []byte) error {
			// Objects may overlap, and the first and the last may reach beyond the range.
			if index < next || index > to {
				return nil
			}
			return visit(index, payload)
		})
		// A merge stores the large object before it deletes the small ones, so a new listing has the changes again. An
		// object is downloaded whole before its first change is visited, so resuming at next repeats none.
		if errors.Is(err, ErrNoObject) && replans < maxReplans {
			replans++
			chain, err = a.Chain(ctx, shard, next, to)
			continue
		}
		done(&p)
		next, chain = p.Last+1, chain[1:]
	}
	return err
}

// Chain returns change objects that together cover the indexes from..to of a shard. Each touches or overlaps its
// predecessor, and ends later. If an index is not covered, the error wraps a [*GapError].
func (a *Archive) Chain(ctx context.Context, shard katakv.ShardID, from, to katakv.Index) ([]ChangeObject, error) {
	if from > to {
		return nil, nil
	}
	f, err := a.find(ctx, shard, from, to, func(f *found) bool { return f.next > to })
	if err == nil && f.next <= to {
		err = &GapError{Shard: shard, From: f.next, Until: f.after}
	}
	if err != nil {
		return nil, err
	}
	return f.chain, nil
}

// Follow finds how far a shard's archived changes continue without a gap from the index from, so that a new leader's
// archiver can resume there. It returns the chain of change objects, and the first index after the chain. In rare cases
// a longer chain exists: Follow stops searching backwards once it has listed any object.
func (a *Archive) Follow(
	ctx context.Context, shard katakv.ShardID, from katakv.Index,
) (chain []ChangeObject, next katakv.Index, err error) {
	f, err := a.find(ctx, shard, from, math.MaxUint64-1, func(f *found) bool { return f.listed > 0 })
	return f.chain, f.next, err
}

// found is the result of a search for a chain of change objects.
type found struct {
	chain []ChangeObject
	next  katakv.Index // the first index that is missing
	after katakv.Index // the First of the next object after the gap, or zero
	// listed is how many objects there were to choose from.
	listed int
}

// find searches for the chain that covers from..to. Stores list only forwards, and a shard may have a million change
// objects. So the listing starts shortly before from, and is repeated from ever earlier indexes until enough accepts
// the result or the listing has started at index 0.
func (a *Archive) find(
	ctx context.Context, shard katakv.ShardID, from, to katakv.Index, enough func(*found) bool,
) (found, error) {
	for step := katakv.Index(1 << 10); ; step *= 16 {
		start := from - min(from, step)
		var objects []ChangeObject
		err := a.ChangeObjects(ctx, shard, start, func(p ChangeObject) bool {
			if p.First <= to {
				objects = append(objects, p)
			}
			return p.First <= to
		})
		if err != nil {
			return found{next: from}, err
		}
		f := follow(objects, from, to)
		if start == 0 || enough(&f) {
			return f, nil
		}
	}
}

// follow chooses the fewest objects that cover from..to, and stops at the first gap. objects must be sorted by First.
func follow(objects []ChangeObject, from, to katakv.Index) found {
	f := found{next: from, listed: len(objects)}
	for f.next <= to {
		// Invariant: the chain covers from..f.next-1. Of the objects that contain f.next, take the one that ends last.
		best, at := -1, 0
		for ; at < len(objects) && objects[at].First <= f.next; at++ {
			if objects[at].Last >= f.next && (best < 0 || objects[at].Last > objects[best].Last) {
				best = at
			}
		}
		if best < 0 {
			if at < len(objects) {
				f.after = objects[at].First
			}
			break
		}
		f.chain = append(f.chain, objects[best])
		f.next = objects[best].Last + 1
		objects = objects[best+1:] // those before it end no later
	}
	return f
}
