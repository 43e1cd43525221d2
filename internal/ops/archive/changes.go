package archive

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/katakv/katakv"
)

// ChangeObject names a stored object that holds all changes of a shard from First to Last. Some indexes, even all, may
// have no change.
type ChangeObject struct {
	Shard       katakv.ShardID
	First, Last katakv.Index
	Timeline    katakv.TimelineID
	// Size is that of the object.
	Size int64
	// beyond is how many indexes the object has after Last, which are not on the timelines of the view that listed it.
	beyond katakv.Index
}

// Shared reports whether the object also has changes that another view needs, such as those of an abandoned timeline.
func (p *ChangeObject) Shared() bool { return p.beyond > 0 }

// Supersedes reports whether p covers all indexes of another object of the shard, and at least one more. Once p is
// stored, the other object can be deleted. The order is strict, so concurrent writers never delete each other's
// replacements without a larger one, and no object replaces itself.
func (p *ChangeObject) Supersedes(other *ChangeObject) bool {
	last := other.Last + other.beyond
	return p.Timeline == other.Timeline && p.First <= other.First && last <= p.Last &&
		(p.First < other.First || last < p.Last)
}

func changesFolder(shard katakv.ShardID) string {
	return fmt.Sprintf("shard-%d/changes/", uint64(shard))
}

func (p *ChangeObject) name() string {
	return changesFolder(p.Shard) + withTimeline(formatIndex(p.First)+"-"+formatIndex(p.Last+p.beyond), p.Timeline)
}

// parseChangeObject parses the name of a change object without its folder.
func parseChangeObject(shard katakv.ShardID, name string, size int64) (p ChangeObject, ok bool) {
	name, timeline, ok := cutTimeline(name)
	first, last, _ := strings.Cut(name, "-")
	p = ChangeObject{Shard: shard, Timeline: timeline, Size: size}
	var ok1, ok2 bool
	p.First, ok1 = parseIndex(first)
	p.Last, ok2 = parseIndex(last)
	return p, ok && ok1 && ok2 && p.First <= p.Last
}

// ChangeObjects calls visit for each change object whose First is at least from, by ascending First and then Last,
// until visit returns false. It skips objects on other timelines. If the view's timelines branch off inside an object,
// Last is lowered to the last index before the branch.
func (a *Archive) ChangeObjects(
	ctx context.Context, shard katakv.ShardID, from katakv.Index, visit func(ChangeObject) bool,
) error {
	timelines := a.timelinesOf(shard)
	return a.allChangeObjects(ctx, shard, from, func(p ChangeObject) bool {
		id, last, ok := timelines.At(p.First)
		if !ok || id != p.Timeline {
			return true
		}
		if p.Last > last {
			p.Last, p.beyond = last, p.Last-last
		}
		return visit(p)
	})
}

// allChangeObjects is [Archive.ChangeObjects] for all timelines. Objects with other names are skipped.
func (a *Archive) allChangeObjects(
	ctx context.Context, shard katakv.ShardID, from katakv.Index, visit func(ChangeObject) bool,
) error {
	after := ""
	if from > 0 {
		after = formatIndex(from) // less than all names that begin with it
	}
	return a.list(ctx, changesFolder(shard), after, func(name string, size int64) bool {
		p, ok := parseChangeObject(shard, name, size)
		return !ok || visit(p)
	})
}

// ChangesWriter collects the changes of one object. The zero value is ready for use.
type ChangesWriter struct {
	body []byte
	last katakv.Index
}

// Add adds a change. Indexes must ascend.
func (w *ChangesWriter) Add(index katakv.Index, payload []byte) {
	w.body = binary.AppendUvarint(w.body, uint64(index-w.last))
	w.body = binary.AppendUvarint(w.body, uint64(len(payload)))
	w.body = append(w.body, payload...)
	w.last = index
}

// Bytes returns the size of the changes so far.
func (w *ChangesWriter) Bytes() int { return len(w.body) }

// WriteChanges stores the changes in w as the object p, and sets p.Size. w must hold all changes from p.First to
// p.Last.
func (a *Archive) WriteChanges(ctx context.Context, p *ChangeObject, w *ChangesWriter) error {
	size, err := a.put(ctx, p.name(), w.body)
	p.Size = int64(size)
	return err
}

// RemoveChangeObjects deletes objects in order, and stops at the first failure.
func (a *Archive) RemoveChangeObjects(ctx context.Context, objects []ChangeObject) error {
	for i := range objects {
		if err := a.remove(ctx, objects[i].name()); err != nil {
			return err
		}
	}
	return nil
}

// ReadChanges calls visit with each change of an object, by ascending index, until one fails. The payloads are valid as
// long as the caller keeps them.
func (a *Archive) ReadChanges(
	ctx context.Context, p ChangeObject, visit func(index katakv.Index, payload []byte) error,
) error {
	body, err := a.get(ctx, p.name())
	if err != nil {
		return err
	}
	return decodeChanges(body, p, visit)
}

// decodeChanges calls visit with each change in the body of the object p, up to p.Last. The object may cover p.beyond
// more indexes, which a rollback has abandoned and which are not visited. A change is encoded as uvarint index delta
// (the first one from zero), uvarint length, payload.
func decodeChanges(body []byte, p ChangeObject, visit func(index katakv.Index, payload []byte) error) error {
	malformed := func() error { return fmt.Errorf("%s: corrupt change object: invalid index or length", p.name()) }
	last := katakv.Index(0)
	for len(body) > 0 {
		step, n := binary.Uvarint(body)
		if n <= 0 || step == 0 || step > uint64(p.Last+p.beyond-last) {
			return malformed()
		}
		last += katakv.Index(step)
		size, m := binary.Uvarint(body[n:])
		if m <= 0 || size > uint64(len(body)-n-m) || last < p.First {
			return malformed()
		}
		if last > p.Last {
			return nil
		}
		end := n + m + int(size)
		if err := visit(last, body[n+m:end:end]); err != nil {
			return err
		}
		body = body[end:]
	}
	return nil
}
