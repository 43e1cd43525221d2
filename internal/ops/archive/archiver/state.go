package archiver

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/ops/archive"
)

const (
	// pollInterval is how often the archiver polls for new entries, and the pause after a first failure.
	pollInterval = time.Second

	// maxSmallObjects is how many small change objects are written before they are merged into one.
	maxSmallObjects = 60
	// finalBytes is the total size at which small objects are left unmerged, however many they are. Until then the
	// shard keeps their changes for the merge: with 4 MiB, a dozen busy shards would fill a memtable and force a flush.
	finalBytes = 1 << 20

	// minCopyChanges is the least size of changes for which a shard is copied before a day has passed: it is read from
	// any store within seconds.
	minCopyChanges = 64 << 20
	// maxCopyAge bounds how many objects a restore has to read.
	maxCopyAge = 24 * time.Hour

	// maxPause is how long a shard waits at most after a failure.
	maxPause = time.Minute
)

// state is what the archive has of one shard, as far as this node knows. Its methods decide, and do nothing else.
type state struct {
	// loaded is set once the store was listed; see loadState.
	loaded bool
	// next is the first index that is not stored. The change objects have all changes from since up to it.
	next, since katakv.Index
	// small are the newest change objects, which will be merged into one. Those before index final are not merged
	// again.
	small []archive.ChangeObject
	final katakv.Index
	// written is the size of all objects that count for the decision to make a copy.
	written int64
	// copied is the newest copy of the shard. The zero value stands for none.
	copied copied
	// timeline is the one whose record was stored last.
	timeline katakv.TimelineID
	// probe and audit are when to check next that the store still has all this, briefly and in full.
	probe, audit time.Duration

	failures int
	resume   time.Duration // until when nothing is written
}

type copied struct {
	index    katakv.Index
	timeline katakv.TimelineID
	at       time.Time
	size     int64
	// written is what state.written was at that time.
	written int64
}

// wantsWrite reports whether a writer should start now for a shard that has applied an index: because it has new
// entries, or because the state must still be loaded from the store.
func (s *state) wantsWrite(applied katakv.Index, now time.Duration) bool {
	return now >= s.resume && (!s.loaded || applied >= s.next)
}

// wantsCheck reports whether it is time to check that the store still has the copy and the objects.
func (s *state) wantsCheck(now time.Duration) bool {
	return s.loaded && s.restorable() && now >= s.probe
}

// from returns the first index of the next change object. It is before next if that object merges the small ones.
func (s *state) from() katakv.Index {
	if len(s.small) >= maxSmallObjects {
		return s.final
	}
	return s.next
}

// recordListing initializes a shard's state from a listing of the store: the newest base copy c, and the change objects
// that continue it from the log index since up to next-1. c is zero if there is no copy. kept is the first index that
// the shard's local change log still has. A merge reads that log again, so only objects from kept on can be merged. If
// kept is after next, the archive has a gap.
func (s *state) recordListing(c copied, objects []archive.ChangeObject, since, next, kept katakv.Index) {
	*s = state{loaded: true, copied: c, since: since, next: next, final: max(since, min(kept, next))}
	for _, p := range objects {
		s.written += p.Size
		if p.First >= s.final {
			s.addSmall(p)
		}
	}
	s.skipLargeMerge()
	if kept > next {
		s.recordTrim(kept)
	}
}

// wrote records that the change object p was uploaded. If p starts among archived changes, it is a merge of small
// objects, and wrote returns those that it replaces, which may be deleted. Otherwise p extends the archive, and waits
// for a later merge.
func (s *state) wrote(p archive.ChangeObject) (replaced []archive.ChangeObject) {
	if p.First < s.next {
		return s.merged(p)
	}
	s.written += p.Size
	s.next = p.Last + 1
	s.addSmall(p)
	s.skipLargeMerge()
	return nil
}

// merged records that p, a merge of the small objects, is stored, and returns those that may be deleted. p can end
// before the last of them, because objectBytes limits its uncompressed size. The objects after p wait for the next
// merge.
func (s *state) merged(p archive.ChangeObject) (replaced []archive.ChangeObject) {
	small := s.small
	s.small, s.final, s.next = nil, p.Last+1, max(s.next, p.Last+1)
	for _, old := range small {
		switch {
		case p.Supersedes(&old):
			replaced = append(replaced, old)
		case old.First > p.Last:
			s.small = append(s.small, old)
		default: // it is the same object as p, or p ends inside it
			s.final = max(s.final, old.Last+1)
		}
	}
	return replaced
}

// addSmall adds a change object to the run of small ones that will be merged into one. A merge never spans timelines,
// so an object on a new timeline starts a new run. An object that another timeline also needs must never be replaced,
// so the run restarts after it.
func (s *state) addSmall(p archive.ChangeObject) {
	switch {
	case p.Shared():
		s.small, s.final = nil, p.Last+1
	case len(s.small) > 0 && s.small[0].Timeline != p.Timeline:
		s.small, s.final = []archive.ChangeObject{p}, p.First
	default:
		s.small = append(s.small, p)
	}
}

// skipLargeMerge cancels the pending merge of a shard's small change objects once they have finalBytes together. They
// stay as they are, so that the shard need not keep their changes in its local change log for the merge.
func (s *state) skipLargeMerge() {
	size := int64(0)
	for _, p := range s.small {
		size += p.Size
	}
	if size >= finalBytes {
		s.small, s.final = nil, s.next
	}
}

// recordTrim records that the shard's local change log was trimmed: it now begins at kept, after the index that the
// archiver wanted to read. The pending merge is canceled, since it would read the trimmed changes. If unarchived
// changes were trimmed too, archiving resumes at kept, after a gap.
func (s *state) recordTrim(kept katakv.Index) {
	s.small, s.final = nil, kept
	if kept > s.next { // changes are missing in the archive
		s.next, s.since = kept, kept
	}
}

// restorable reports whether the shard can be restored from the archive: there is a base copy, and the change objects
// continue it without a gap.
func (s *state) restorable() bool { return s.copied.index != 0 && s.copied.index+1 >= s.since }

// wantsCopy reports whether a shard needs a new base copy (a snapshot) in the archive now. It does if no copy is
// usable. It also does if the changes since the last copy have outgrown that copy, or span maxCopyAge, which bounds
// what a restore must replay.
func (s *state) wantsCopy(now time.Time) bool {
	c := &s.copied
	switch {
	case !s.loaded:
		return false
	case !s.restorable():
		return true
	case c.timeline == 0 && s.timeline != 0: // objects without a timeline may be from before a rollback
		return true
	case s.next <= c.index+1: // nothing has changed
		return false
	}
	return s.written-c.written > max(c.size, minCopyChanges) || now.Sub(c.at) >= maxCopyAge
}

// ended records the outcome of a write, and schedules the next one: at next after a success, else after a backoff.
func (s *state) ended(next, now time.Duration, err error) {
	if err == nil {
		s.failures, s.resume = 0, next
		return
	}
	s.resume = now + backoff.Exponential{First: pollInterval, Max: maxPause}.Delay(s.failures)
	s.failures++
}
