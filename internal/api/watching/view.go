package watching

import (
	"bytes"
	"cmp"

	"github.com/google/btree"

	"github.com/katakv/katakv/internal/base/keyrange"
)

const (
	// entryBytes is the memory of an entry and of its places in the trees, without its key and value.
	entryBytes = 184
	// maxTombstones is how many deletions are kept for a slow watcher, before it must begin again. It is twice the
	// largest atomic deletion of a range.
	maxTombstones = 100_000
	// minPruned keeps a small view from pruning after each deletion.
	minPruned = 16
	// A page ends with so many entries, or once it has so many bytes of keys and values.
	pageEntries, pageBytes = 256, 128 << 10

	treeDegree = 16
)

// sequence orders the changes of a view.
type sequence uint64

// entry is the latest state of a key. A tombstone has the revision zero. The slices of the record never change.
type entry struct {
	keyrange.Record
	changed sequence
	// listed is the last [view.listing] that has found the key, or during which it was stored.
	listed uint64
}

func (e *entry) isTombstone() bool { return e.Revision == 0 }

func (e *entry) bytes() int { return entryBytes + len(e.Key) + len(e.Value) }

// view is a copy of some records, in the order of their keys and in that of their last changes.
type view struct {
	byKey, byChange *btree.BTreeG[*entry]
	// byExpiry has the entries with a TTL.
	byExpiry *btree.BTreeG[*entry]
	// last is the latest change, and forgotten the latest deletion whose tombstone is gone.
	last, forgotten sequence
	// tombstones are in the order of their changes. Some have been replaced since.
	tombstones []*entry
	// pruneAt is the number of tombstones at which [view.prune] is due.
	pruneAt int
	// listing counts the comparisons with the shards.
	listing uint64
	bytes   int
}

func newView() view {
	return view{
		byKey:    btree.NewG(treeDegree, func(a, b *entry) bool { return bytes.Compare(a.Key, b.Key) < 0 }),
		byChange: btree.NewG(treeDegree, func(a, b *entry) bool { return a.changed < b.changed }),
		byExpiry: btree.NewG(treeDegree, func(a, b *entry) bool {
			return cmp.Or(cmp.Compare(a.ExpireAt, b.ExpireAt), cmp.Compare(a.changed, b.changed)) < 0
		}),
		pruneAt: minPruned,
	}
}

func entryOf(key []byte) *entry { return &entry{Record: keyrange.Record{Key: key}} }

// store records the state of a key, unless the view has it already.
func (v *view) store(r keyrange.Record) {
	e := &entry{Record: r, changed: v.last + 1, listed: v.listing}
	old, found := v.byKey.Get(e)
	isKnown := found && old.Revision == r.Revision || !found && e.isTombstone()
	if isKnown {
		return
	}
	if found {
		v.byChange.Delete(old)
		v.byExpiry.Delete(old)
		v.bytes -= old.bytes()
	}
	v.byKey.ReplaceOrInsert(e)
	v.byChange.ReplaceOrInsert(e)
	if e.ExpireAt != 0 {
		v.byExpiry.ReplaceOrInsert(e)
	}
	v.last = e.changed
	v.bytes += e.bytes()
	if e.isTombstone() {
		v.tombstones = append(v.tombstones, e)
	}
}

// prune drops the tombstones that all of some number of cursors have passed, and the oldest ones beyond maxTombstones.
// slowest is the lowest [cursor.delivered].
func (v *view) prune(slowest sequence, cursors int) {
	var kept []*entry
	for i, e := range v.tombstones {
		isNeeded := e.changed > slowest && len(v.tombstones)-i <= maxTombstones
		switch {
		case !v.byChange.Has(e):
		case isNeeded:
			kept = append(kept, e)
		default:
			v.byKey.Delete(e)
			v.byChange.Delete(e)
			v.forgotten = e.changed
			v.bytes -= e.bytes()
		}
	}
	v.tombstones = kept
	v.pruneAt = 2*len(kept) + max(cursors, minPruned) // so that each deletion pays a constant for the next call
}

// compare returns the keys of listed records whose revisions the view lacks, and marks the others as found.
func (v *view) compare(listed []keyrange.Record) (differing []string) {
	for i := range listed {
		e, found := v.byKey.Get(entryOf(listed[i].Key))
		if found && e.Revision == listed[i].Revision {
			e.listed = v.listing
		} else {
			differing = append(differing, string(listed[i].Key))
		}
	}
	return differing
}

// unlisted returns the keys that the present listing covers, and has not found.
func (v *view) unlisted(covers func(key []byte) bool) (keys []string) {
	v.byKey.Ascend(func(e *entry) bool {
		isMissing := e.listed != v.listing && !e.isTombstone()
		if isMissing && covers(e.Key) {
			keys = append(keys, string(e.Key))
		}
		return true
	})
	return keys
}

// expired returns the keys whose TTL has ended by a time, in milliseconds since 1970.
func (v *view) expired(now int64) (keys []string) {
	v.byExpiry.Ascend(func(e *entry) bool {
		if e.ExpireAt <= now {
			keys = append(keys, string(e.Key))
		}
		return e.ExpireAt <= now
	})
	return keys
}

// Page is the next part of a watch. An empty one only shows that the watch is alive.
type Page struct {
	// Reset says that the present records begin with this page, and Synced that they end with it. Between the two, keys
	// are in order. A key that the client has, and that is not among them, was deleted.
	Reset, Synced bool
	// Records have the revision zero if their key was deleted. Their keys and values are shared, and must not be
	// changed.
	Records []keyrange.Record
}

// IsEmpty reports whether the page says nothing.
func (p *Page) IsEmpty() bool { return !p.Reset && !p.Synced && len(p.Records) == 0 }

// bytes returns about the memory that the page keeps alive.
func (p *Page) bytes() (total int) {
	for i := range p.Records {
		total += entryBytes + len(p.Records[i].Key) + len(p.Records[i].Value)
	}
	return total
}

type phase uint8

const (
	phaseReset phase = iota
	phaseRecords
	phaseChanges
)

// cursor is a watcher's position in a view. The zero value begins with the present records.
type cursor struct {
	phase phase
	// nextKey is where the present records continue.
	nextKey []byte
	// delivered is the change up to which the watcher has everything, once it has the present records.
	delivered sequence
}

// isAtEnd reports whether the view has nothing more for the cursor.
func (c *cursor) isAtEnd(v *view) bool { return c.phase == phaseChanges && c.delivered == v.last }

// next returns the page at the cursor, and moves past it.
func (c *cursor) next(v *view) (page Page) {
	if c.phase == phaseReset || c.delivered < v.forgotten {
		*c, page.Reset = cursor{phase: phaseRecords, delivered: v.last}, true
	}
	visited, size := 0, 0
	isFull := func() bool { return visited == pageEntries || size >= pageBytes }
	visit := func(e *entry) {
		visited, size = visited+1, size+len(e.Key)+len(e.Value)
		if c.phase == phaseChanges || !e.isTombstone() {
			page.Records = append(page.Records, e.Record)
		}
	}
	if c.phase == phaseChanges {
		v.byChange.AscendGreaterOrEqual(&entry{changed: c.delivered + 1}, func(e *entry) bool {
			visit(e)
			c.delivered = e.changed
			return !isFull()
		})
		return page
	}
	page.Synced = true
	v.byKey.AscendGreaterOrEqual(entryOf(c.nextKey), func(e *entry) bool {
		if isFull() {
			c.nextKey, page.Synced = e.Key, false
			return false
		}
		visit(e)
		return true
	})
	if page.Synced {
		c.phase, c.nextKey = phaseChanges, nil
	}
	return page
}
