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
	locks   locks.Table
	// deletions are ordered by index, and only appended to. They tell a dated read since when a key may be absent.
	// Deletions up to the index forgotten may be missing.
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

// record updates r with an effect of the entry at index.
func (r *Recent) record(index katakv.Index, kind layout.Effect, key, value []byte) error {
	isRecord := layout.IsRecordKey(key)
	if isRecord && kind != layout.EffectDeleteRange {
		r.writes.add(index, r.clock, key)
	}
	switch {
	case isRecord && kind == layout.EffectDelete && len(key) >= layout.SlotKeyBytes:
		r.recordDeletion(deletion{index, layout.SlotOf(key)})
	case isRecord && kind == layout.EffectDeleteRange:
		r.deletions, r.forgotten = nil, index
	case locks.IsPreparedKey(key) && kind == layout.EffectDelete:
		r.locks = r.locks.Without(locks.SplitTransactionKey(key))
	case locks.IsPreparedKey(key) && kind == layout.EffectPut:
		p, err := locks.DecodePrepared(key, value)
		if err != nil {
			return err
		}
		r.locks = r.locks.With(p.Lock)
	}
	return nil
}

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

// dating determines the versions of the shard for which a dated read is valid.
type dating struct {
	clock   *expiryClock
	recent  *Recent
	pending *pendingEntry // nil outside an evaluator
	// since is the version from which on the keys that the read has looked up are as it has found them.
	since command.Version
}

// versionOf returns a version of the shard since which a key of a slot is as a dated read has found it.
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

// settled returns the newest version of the shard that has taken effect as a whole, by the time at which a read is
// answered.
func (d *dating) settled() command.Version {
	var v command.Version
	var open locks.Table
	if d.pending == nil {
		v, open = command.Version{Index: d.recent.applied, Time: d.clock.time()}, d.recent.locks
	} else {
		v, open = command.Version{Index: d.pending.index - 1, Time: d.pending.before.Time}, d.pending.before.locks
	}
	for _, l := range open { // the writes of a participant will have the revisions of its trial
		v.Index = min(v.Index, l.Index-1)
	}
	return v
}
