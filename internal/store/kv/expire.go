package kv

import (
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// maxPurgedBytes limits the names of the fields that are deleted at a time, which may be large.
const maxPurgedBytes = 1 << 20

// Expiry adds the deletion of expired keys to a leader's entries. Package expiry finds the keys, and sets the pace.
// Between entries, the core calls StartSearch, has another goroutine run the search, and passes that to EndSearch.
type Expiry struct {
	eval  *Evaluator
	sweep *expiry.Sweep
}

// Expiry returns the evaluator's deletion of expired keys, which begins with the first call. It returns nil, whose
// methods do nothing, for the meta shard and while expiry times are converted after a clock step.
func (e *Evaluator) Expiry() *Expiry {
	meta := &e.shard.meta
	if meta.Slots == nil || meta.Step.Pending {
		return nil
	}
	if e.expiry == nil {
		e.expiry = &Expiry{eval: e, sweep: expiry.NewSweep(e.shard.shard, *meta.Slots)}
	}
	e.expiry.sweep.SetSubscribed(e.settings.Events&keyevent.Expired != 0)
	return e.expiry
}

// SearchDue reports whether StartSearch has work when now is the shard's time.
func (x *Expiry) SearchDue(now int64) bool { return x != nil && x.sweep.SearchDue(now) }

// StartSearch returns the next search for expired keys, or nil. The engine must hold all that [Evaluator.Applied] has
// reported.
func (x *Expiry) StartSearch(now int64) *expiry.Search {
	if !x.SearchDue(now) {
		return nil
	}
	e := x.eval
	scratch := e.WarmUp(nil)
	scratch.stamp.Time = max(scratch.stamp.Time, now)
	options := expiry.SearchOptions{Following: e.IsFollowing()}
	options.Rehearse = func(k *expiry.Key, steps int, loading engine.Reader) {
		WarmUpPart{of: scratch, sweep: func(e *Evaluator) { expiringTx{&e.tx}.expire(k, steps) }}.Run(loading)
	}
	for database := range options.Measures {
		options.Measures[database] = e.limits.sizes.Counts(uint8(database))
	}
	return x.sweep.StartSearch(now, options)
}

// EndSearch takes the result of a search. It ignores one that another evaluator has started.
func (x *Expiry) EndSearch(search *expiry.Search) {
	if x != nil {
		x.sweep.EndSearch(search)
	}
}

// Search runs the searches that are due on the calling goroutine, for a leader without a core.
func (x *Expiry) Search(r engine.Reader, now int64) error {
	for x.SearchDue(now) {
		search := x.StartSearch(now)
		if search == nil {
			continue
		}
		err := search.Run(expiry.Readers{Engine: r})
		if err != nil {
			return err
		}
		x.EndSearch(search)
	}
	return nil
}

// entryDue reports whether an entry should be made although there are no requests.
func (x *Expiry) entryDue(now int64) bool {
	return x != nil && (x.sweep.BatchDue(now, true) || x.sweep.MustAdvanceTime(now, x.eval.latest().Time))
}

// addToEntry adds the deletions that are due to the pending entry.
func (x *Expiry) addToEntry() {
	d := &x.eval.pending
	now := d.state.Time
	x.sweep.NoteMarkers(len(d.expiring) + d.expiringFields)
	d.logsTime = d.logsTime || x.sweep.MustAdvanceTime(now, d.before.Time)
	if !x.sweep.BatchDue(now, false) {
		return
	}
	x.eval.tx.begin()
	// The shard may have begun to follow a primary since the search.
	following := x.eval.IsFollowing()
	x.sweep.Take(now, func(k *expiry.Key, steps int) (int, expiry.Outcome) {
		switch {
		case d.bytes > maxSweptBytes || x.eval.tx.failure != nil:
			return 0, expiry.EntryFull
		case following || x.isLocked(k):
			return 0, expiry.Refused
		case x.isPrepared(k):
			x.deletePrepared(k)
			return 0, expiry.Done
		}
		return expiringTx{&x.eval.tx}.expire(k, steps)
	})
}

// isLocked reports whether a cross-shard transaction has locked a key, or an executor has reserved the hash whose
// fields expire.
func (x *Expiry) isLocked(k *expiry.Key) bool {
	locks := x.eval.pending.locks
	isHeld := len(locks) > 0 && locks.OfKey(k.Database, k.Name) != nil
	return isHeld || k.OfFields && x.eval.tx.locks.isReserved(k.Database, k.Name)
}

// isPrepared reports whether all that the search has read of a key is still true, and is enough to delete it. The sweep
// knows only of the writes that are applied.
func (x *Expiry) isPrepared(k *expiry.Key) bool {
	e := x.eval
	lacksSize := k.Bytes == 0 && e.limits.sizes.Counts(k.Database)
	return k.Prepared && !lacksSize && e.tx.read.view.isApplied(k.RecordKey)
}

// deletePrepared deletes a key without any read.
func (x *Expiry) deletePrepared(k *expiry.Key) {
	e, d := x.eval, &x.eval.pending
	d.delete(k.MarkerKey)
	from := len(d.list)
	for _, subkey := range k.Subkeys {
		d.delete(subkey)
	}
	d.delete(k.RecordKey)
	if e.limits.sizes.Counts(k.Database) {
		e.limits.sizes.CountDeletion(k.Database, k.Bytes, from, len(d.list))
	}
	e.expiredKeys++
	e.tx.database = k.Database
	e.tx.write.Event(keyevent.Expired, "expired", k.Name)
}

// applied passes an entry that the engine now holds to the sweep.
func (x *Expiry) applied(l *layer) {
	for _, m := range l.expiring {
		x.sweep.Add(m)
	}
	if !x.sweep.Watches() {
		return
	}
	_ = (&layout.Entry{Data: l.effects}).EachEffect(func(kind layout.Effect, key, value []byte) error {
		switch {
		case layout.PrefixOf(key) != layout.PrefixRecord:
		case kind == layout.EffectDeleteRange:
			x.sweep.Flushed(engine.Span{Start: key, End: value})
		default:
			x.sweep.Written(key)
		}
		return nil
	}) // the evaluator has encoded these effects itself
}

// expiringTx deletes expired keys and fields outside any command.
type expiringTx struct{ tx *tx }

// expire deletes what has expired under a key that a search has found. The key may have changed in any way since. It
// returns how many fields it has deleted, which is at most steps.
func (et expiringTx) expire(k *expiry.Key, steps int) (fields int, outcome expiry.Outcome) {
	t := et.tx
	t.begin()
	t.database = k.Database
	f := t.read.lookupEvenDamaged(k.Name)
	// Whoever changes the expiry time of a record deletes its marker. A marker of fields may have become the record's.
	ownsMarker := f.stored && f.record.ExpireAt == k.Marker.At || f.damage != nil && !k.OfFields
	switch {
	case ownsMarker:
		t.write.Delete(k.Name)
		if t.refusal != nil {
			return 0, expiry.Refused
		}
	case k.OfFields:
		return et.expireFields(k, steps)
	}
	return 0, expiry.Done
}

// expireFields deletes expired fields of a hash, and the key if no field remains. It replaces the marker with one for
// the next field to expire.
func (et expiringTx) expireFields(k *expiry.Key, steps int) (purged int, outcome expiry.Outcome) {
	t := et.tx
	d, key := &t.eval.pending, k.Name
	d.delete(k.MarkerKey)
	// Markers of fields outlive their hash, so the key may be gone or hold another type by now. A key whose own TTL has
	// run out is left to its own marker.
	f := t.read.lookup(key)
	if !f.stored || f.record.Kind != layout.KindHash || t.clock.expired(&f.record) {
		return 0, expiry.Done
	}
	if !f.present {
		t.write.Delete(key)
		return 0, expiry.Done
	}
	before := d.beginSavepoint()
	hash := &elements{
		read: &t.read, write: &t.write, key: key, kind: layout.KindHash, slot: slot.In(t.database, key), changes: -1,
	}
	m := collection.OpenMap(hash)
	purged = m.Purge(steps, maxPurgedBytes)
	m.Save()
	d.endSavepoint(before, t.refusal == nil)
	d.releaseSavepoints()
	if t.refusal != nil { // the hash is damaged: do not try again
		return purged, expiry.Done
	}
	if purged > 0 {
		t.write.Event(keyevent.Hash, "hexpired", key)
	}
	f = t.read.lookup(key)
	switch {
	case !f.stored:
		t.write.Event(keyevent.Generic, "del", key)
	case !f.present: // all remaining fields have expired
		t.write.Delete(key)
	default:
		t.eval.records.putFieldsMarker(t.database, key, &f.record)
		next := layout.NextFieldExpiry(&f.record)
		if next != 0 && next <= d.state.Time {
			return purged, expiry.FieldsLeft
		}
	}
	return purged, expiry.Done
}
