package pebble

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/engine/pebble/spancache"
)

// get reads one key from the database or a snapshot.
func get(r pebble.Reader, key []byte) ([]byte, error) {
	return getCopy(r, key, func(value []byte) []byte { return append(make([]byte, 0, len(value)), value...) })
}

// getCopy reads one key from Pebble and returns the copy of its value that clone makes. The value that clone receives
// is Pebble's memory, and is valid only during that call. An absent key gives engine.ErrNotFound.
func getCopy(r pebble.Reader, key []byte, clone func([]byte) []byte) ([]byte, error) {
	value, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, engine.ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("read state engine: %w", err)
	}
	own := clone(value)
	if err := closer.Close(); err != nil {
		return nil, fmt.Errorf("read state engine: %w", err)
	}
	return own, nil
}

// result turns a known state of a key, Present or Deleted, into the return values of Get.
func result(value []byte, state memtable.State) ([]byte, error) {
	if state == memtable.Deleted {
		return nil, engine.ErrNotFound
	}
	return value, nil
}

// iterator is Pebble's iterator, or one of package tablemap or spancache.
type iterator = spancache.Source

// direction has the functions of an ascending or a descending scan.
type direction struct {
	first, next func(iterator) bool
	// seekPast moves the iterator past the rest of a range.
	seekPast func(iterator, engine.Span) bool
	cursor   func(*memtable.View, engine.Span) *memtable.Cursor
	sign     int // of bytes.Compare(a, b) if a scan visits a before b
}

var (
	ascending = &direction{
		iterator.First, iterator.Next,
		func(it iterator, over engine.Span) bool { return it.SeekGE(over.End) },
		(*memtable.View).Cursor, -1,
	}
	descending = &direction{
		iterator.Last, iterator.Prev,
		func(it iterator, over engine.Span) bool { return it.SeekLT(over.Start) },
		(*memtable.View).CursorDown, 1,
	}
)

// maxSteps is how many hidden keys are skipped one by one before a seek, which costs as much as some steps.
const maxSteps = 16

// visibleIterator iterates over Pebble's keys that are not hidden by a range deletion in the memtables.
type visibleIterator struct {
	iterator
	view *memtable.View
	dir  *direction
}

func (b *visibleIterator) first() bool { return b.skipHidden(b.dir.first(b.iterator)) }
func (b *visibleIterator) next() bool  { return b.skipHidden(b.dir.next(b.iterator)) }

// skipHidden advances Pebble's iterator past hidden keys: those covered by a range deletion that is still in our
// memtables, and so unknown to Pebble. more says whether the iterator is at a key, and the result says the same
// afterwards. A seek costs as much as several steps, so it seeks past the range only after maxSteps steps.
func (b *visibleIterator) skipHidden(more bool) bool {
	for steps := 0; more; steps++ {
		hidden, ok := b.view.Hides(b.Key())
		switch {
		case !ok:
			return true
		case steps < maxSteps:
			more = b.dir.next(b.iterator)
		default:
			more, steps = b.dir.seekPast(b.iterator, hidden), 0
		}
	}
	return false
}

// stepsOf returns how many records an iterator has stepped over, including deleted and overwritten ones.
func stepsOf(it iterator) int {
	stats := it.Stats()
	return stats.ForwardStepCount[pebble.InternalIterCall] + stats.ReverseStepCount[pebble.InternalIterCall]
}

// visitMerged implements a scan: it visits the live keys of a span in order, merging the memtables with Pebble's
// iterator, which it closes. Where both have a key, the memtables' record is newer and wins. It reports live and
// deleted keys to the memtables' cursor, which prunes long runs of tombstones so that later scans skip them. skip
// lets the caller jump ahead, and is nil in a descending scan.
func visitMerged(
	view *memtable.View, span engine.Span, it iterator, dir *direction, visit func(key, value []byte) bool,
	skip engine.Skip, u *usage,
) (err error) {
	defer closeScan(it, &err)
	var live, recentSteps int
	defer func() { u.countScan(live, stepsOf(it)+recentSteps) }()
	if view.Empty() && skip == nil {
		live, err = visitEach(it, dir, visit)
		return err
	}
	recent, old := dir.cursor(view, span), &visibleIterator{it, view, dir}
	key, value, state := recent.Next()
	more := old.first()
	recent.SkippedDeleted(stepsOf(it))
	goOn := true
	var to []byte // where the scan continues, if not at the next key
	take := func(key, value []byte) {
		live++
		recent.FoundLive(key)
		if goOn = visit(key, value); goOn && skip != nil {
			to = skip(key)
		}
	}
	// After an error nothing is known of Pebble's further keys, so the scan must not go on with the memtables alone.
	for goOn && (more || state != memtable.Unknown && it.Error() == nil) {
		if to != nil { // both sides have read one key ahead, which may be far enough
			recent.SkipTo(to)
			if state != memtable.Unknown && string(key) < string(to) {
				key, value, state = recent.Next()
			}
			if more && string(old.Key()) < string(to) {
				more = old.skipHidden(old.SeekGE(to))
			}
			to = nil
			continue
		}
		order := 1 // negative: the memtables' key comes first; positive: Pebble's; 0: it is the same key
		if state != memtable.Unknown && more {
			order = -dir.sign * bytes.Compare(key, old.Key())
		} else if state != memtable.Unknown {
			order = -1
		}
		if order <= 0 {
			recentSteps++
			if state == memtable.Present {
				take(key, value)
			} else {
				recent.FoundDeleted(order == 0)
			}
			if order == 0 && goOn {
				more = old.next()
			}
			key, value, state = recent.Next()
			continue
		}
		value, err := old.ValueAndErr()
		if err != nil {
			return err
		}
		take(old.Key(), value)
		more = goOn && old.next()
	}
	// Only a complete scan proves that there is no live key between the last one visited and the end of the span.
	if goOn && it.Error() == nil {
		recent.ReachedEnd()
	}
	recent.Prune()
	return nil
}

func bounds(span engine.Span) *pebble.IterOptions {
	opts := &pebble.IterOptions{UpperBound: span.End}
	if len(span.Start) > 0 { // Pebble takes nil, not an empty slice, for no bound
		opts.LowerBound = span.Start
	}
	return opts
}

// closeScan closes an iterator and adds its errors to err. Callers defer it, because a node survives a panic in a
// scan's callback, and a leaked iterator would keep Pebble from deleting obsolete files.
func closeScan(it iterator, err *error) {
	if all := errors.Join(*err, it.Error(), it.Close()); all != nil {
		*err = fmt.Errorf("scan state engine: %w", all)
	}
}

// visitAll calls visit for the keys of Pebble's iterator until visit returns false, and closes the iterator. It is
// the scan for cases in which no memtable has to be merged in.
func visitAll(it iterator, dir *direction, visit func(key, value []byte) bool) (err error) {
	defer closeScan(it, &err)
	_, err = visitEach(it, dir, visit)
	return err
}

// visitEach is visitAll without closing the iterator. It returns how many keys it has visited.
func visitEach(it iterator, dir *direction, visit func(key, value []byte) bool) (visited int, err error) {
	for ok := dir.first(it); ok; ok = dir.next(it) {
		value, err := it.ValueAndErr()
		if err != nil {
			return visited, err
		}
		visited++
		if !visit(it.Key(), value) {
			break
		}
	}
	return visited, nil
}

// snapshot is an engine.Snapshot of everything that was committed: a view of the memtables and a snapshot of Pebble,
// taken between the same two commits.
type snapshot struct {
	view  memtable.View
	db    *pebble.Snapshot
	usage *usage // the engine's
	gets  atomic.Int64
	// seeker is an idle iterator for Get, or nil.
	seeker atomic.Pointer[pebble.Iterator]
}

// seeksPerIterator is after how many point reads a snapshot changes to an iterator, and how many that serves. It keeps
// compacted tables on the disk until it is replaced.
const seeksPerIterator = 1024

// Get implements engine.Reader.
func (s *snapshot) Get(key []byte) ([]byte, error) {
	if value, state := s.view.Get(key); state != memtable.Unknown {
		return result(bytes.Clone(value), state)
	}
	s.usage.fileReads.Add(1)
	if n := s.gets.Add(1); n > seeksPerIterator {
		return s.seek(key, n%seeksPerIterator != 0)
	}
	return get(s.db, key)
}

// seek reads a key with an iterator, and keeps that for the next read if keep is set. Pebble's own Get builds one each
// time. Neither uses the filters of the last level: one that is too large for the block cache is read for each key.
func (s *snapshot) seek(key []byte, keep bool) (value []byte, err error) {
	it := s.seeker.Swap(nil)
	if it == nil {
		if it, err = s.db.NewIter(nil); err != nil {
			return nil, fmt.Errorf("read state engine: %w", err)
		}
	}
	found := it.SeekPrefixGE(key) // a key is its own prefix
	if found {
		value, err = it.ValueAndErr()
		value = append(make([]byte, 0, len(value)), value...)
	}
	if err != nil || it.Error() != nil || !keep || !s.seeker.CompareAndSwap(nil, it) {
		closeScan(it, &err)
	}
	if err == nil && !found {
		return nil, engine.ErrNotFound
	}
	return value, err
}

// GetShared implements engine.Reader.
func (s *snapshot) GetShared(key []byte) ([]byte, error) { return s.Get(key) }

// Scan implements engine.Reader.
func (s *snapshot) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return s.scan(span, ascending, visit, nil)
}

// ScanSkipping implements engine.Skipper.
func (s *snapshot) ScanSkipping(span engine.Span, visit func(key, value []byte) bool, skip engine.Skip) error {
	return s.scan(span, ascending, visit, skip)
}

// ScanDown implements engine.Reader.
func (s *snapshot) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return s.scan(span, descending, visit, nil)
}

// scan visits the live keys of a span as they were when the snapshot was taken. It merges the snapshot's view of the
// memtables with Pebble's snapshot. The read is counted because the rate of file reads steers compactions.
func (s *snapshot) scan(span engine.Span, dir *direction, visit func(key, value []byte) bool, skip engine.Skip) error {
	if string(span.Start) >= string(span.End) {
		return nil
	}
	s.usage.fileReads.Add(1)
	iter, err := s.db.NewIter(bounds(span))
	if err != nil {
		return fmt.Errorf("scan state engine: %w", err)
	}
	return visitMerged(&s.view, span, iter, dir, visit, skip, s.usage)
}

// Close implements engine.Snapshot.
func (s *snapshot) Close() (err error) {
	if it := s.seeker.Swap(nil); it != nil {
		err = it.Close()
	}
	return errors.Join(err, s.db.Close())
}

// durable is an engine.Snapshot of the state that a crash would leave. Pebble offers that state only to iterators, so
// the snapshot is one iterator: reads seek in it, scans clone it.
type durable struct {
	it *pebble.Iterator
}

// Get implements engine.Reader for the state that a crash would leave. Pebble offers that state only to iterators, so
// Get seeks to the key and checks that the iterator has found exactly that key.
func (d *durable) Get(key []byte) ([]byte, error) {
	if !d.it.SeekGE(key) || string(d.it.Key()) != string(key) {
		if err := d.it.Error(); err != nil {
			return nil, fmt.Errorf("read durable state: %w", err)
		}
		return nil, engine.ErrNotFound
	}
	value, err := d.it.ValueAndErr()
	if err != nil {
		return nil, fmt.Errorf("read durable state: %w", err)
	}
	return append(make([]byte, 0, len(value)), value...), nil
}

// GetShared implements engine.Reader.
func (d *durable) GetShared(key []byte) ([]byte, error) { return d.Get(key) }

// Scan implements engine.Reader.
func (d *durable) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return d.scan(span, ascending, visit)
}

// ScanDown implements engine.Reader.
func (d *durable) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return d.scan(span, descending, visit)
}

// scan visits the records of a span that a crash would leave, ignoring all memtables. It clones the snapshot's
// iterator, because a new iterator would also show flushes that have ended since the snapshot was taken.
func (d *durable) scan(span engine.Span, way *direction, visit func(key, value []byte) bool) error {
	if string(span.Start) >= string(span.End) {
		return nil
	}
	opts := bounds(span)
	opts.OnlyReadGuaranteedDurable = true
	it, err := d.it.Clone(pebble.CloneOptions{IterOptions: opts})
	if err != nil {
		return fmt.Errorf("scan durable state: %w", err)
	}
	return visitAll(it, way, visit)
}

// Close implements engine.Snapshot. It is safe to call twice.
func (d *durable) Close() error {
	if d.it == nil {
		return nil
	}
	it := d.it
	d.it = nil
	return it.Close()
}
