package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// Recent is what a replica keeps in memory of its latest entries: the locks of transactions, which keys were
// written, and where keys were deleted. A copy stays valid while the replica applies further entries, and may be read
// on any goroutine.
type Recent struct {
	applied katakv.Index
	// changed is an index after which no entry has a write that [Writer.KeyWrites] counts.
	changed katakv.Index
	locks   locks.Table
	// deletions are ordered by index, and only appended to. From them a read of several shards
	// ([command.Operation.Dated]) learns since when a key is absent. Deletions up to the index forgotten may be
	// missing.
	deletions []deletion
	forgotten katakv.Index
	writes    recentWrites
	// clock is [layout.Meta.Clock] as of the entry that is being applied.
	clock int64
}

// deletion says that an entry has deleted a key of a slot.
type deletion struct {
	index katakv.Index
	slot  katakv.Slot
}

// maxDeletions is the number of deletions at which the older half is forgotten. A dated read searches them for each
// absent key, and needs those of a millisecond or so.
const maxDeletions = 256

// Recent returns a copy of what m keeps in memory.
func (m *ShardState) Recent() Recent { return m.recent }

// HasLocks reports whether transactions have locked keys.
func (r *Recent) HasLocks() bool { return len(r.locks) > 0 }

// LastChange implements [internode.Shard].
func (it internodeTx) LastChange() (changed, applied katakv.Index) {
	return it.tx.read.dating.recent.changed, it.tx.read.dating.recent.applied
}

// record updates a replica's in-memory state with one applied effect of the entry at index: the recent writes for
// WATCH, and the recent deletions for consistent reads of several shards.
func (r *Recent) record(index katakv.Index, kind layout.Effect, key []byte) {
	isRecord := layout.IsRecordKey(key)
	if isRecord && kind != layout.EffectDeleteRange {
		r.writes.add(index, r.clock, key)
	}
	switch {
	case isRecord && kind == layout.EffectDelete && len(key) >= layout.SlotKeyBytes:
		r.recordDeletion(deletion{index, layout.SlotOf(key)})
	case isRecord && kind == layout.EffectDeleteRange:
		// A flush does not name its keys, so any absent key may have existed until this entry.
		r.deletions, r.forgotten = nil, index
	}
}

// recordDeletion remembers that an entry has deleted a key of a slot, so that a read of several shards can tell since
// when a key is absent. A full list drops its older half, and r.forgotten becomes the index up to which deletions are
// unknown.
func (r *Recent) recordDeletion(d deletion) {
	if len(r.deletions) == maxDeletions {
		const half = maxDeletions / 2
		r.forgotten = r.deletions[half-1].index
		r.deletions = append(make([]deletion, 0, maxDeletions), r.deletions[half:]...) // copies keep the old ones
	}
	r.deletions = append(r.deletions, d)
}

// absentSince returns an index after which no key of a slot was deleted.
func (r *Recent) absentSince(s katakv.Slot) katakv.Index {
	for _, d := range slices.Backward(r.deletions) {
		if d.slot == s {
			return d.index
		}
	}
	return r.forgotten
}

// dating computes the range of shard versions in which the result of a read is valid. A read of several shards, such as
// MGET, compares these ranges to find a consistent snapshot without locks.
type dating struct {
	clock   *expiryClock
	recent  *Recent
	pending *pendingEntry // nil outside an evaluator
	// since is the version since which none of the keys that the read has looked up has changed.
	since command.Version
}

// versionOf returns a version of the shard (log index and time) since which a key in slot s has been in the state f. A
// read of several shards uses it to check that its results form a consistent snapshot. If the exact version is unknown,
// versionOf returns a later one, which can only cause a retry.
func (d *dating) versionOf(s katakv.Slot, f *found) command.Version {
	switch {
	case f.present:
		return command.Version{Index: f.record.Revision.Index()}
	case f.stored && d.clock.expired(&f.record):
		return command.Version{Index: f.record.Revision.Index(), Time: f.record.ExpireAt}
	case f.stored: // all its fields have expired
		return command.Version{Index: f.record.Revision.Index(), Time: d.clock.time()}
	case d.pending != nil: // an entry that is not applied yet may have deleted it
		return command.Version{Index: d.pending.index}
	case f.damage != nil:
		return command.Version{Index: d.recent.applied}
	}
	return command.Version{Index: d.recent.absentSince(s)}
}

// settled returns the newest version of the shard (log index and time) up to which all writes are visible to the
// current read. A read of several shards uses it to check that its results form a consistent snapshot.
func (d *dating) settled() command.Version {
	var v command.Version
	var open locks.Table
	if d.pending == nil {
		v, open = command.Version{Index: d.recent.applied, Time: d.clock.time()}, d.recent.locks
	} else {
		v, open = command.Version{Index: d.pending.index - 1, Time: d.pending.before.Time}, d.pending.before.locks
	}
	// A prepared transaction's writes are not visible yet, but will get revisions at the index of its prepare.
	for _, l := range open {
		v.Index = min(v.Index, l.Index-1)
	}
	return v
}
