package workspace

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// Outcome is what a group of a [Workspace] has read and changed. The results of its members are valid if the watched
// keys are unchanged at one instant, at which the writes take effect.
type Outcome struct {
	// Watched has every key that was read, also by members that have failed. It lacks keys that were only overwritten.
	Watched []txn.WatchedIn
	// Writes must be executed in order. They are empty if nothing has changed.
	Writes []command.Operation
	// Demands are those of the commands. Writes inherit them; without writes it is up to the caller to enforce them.
	Demands kv.Demands
	// Time is the time of the group. UsedTime is set if a command has read it, for instance to compute an expiry time.
	Time     int64
	UsedTime bool
	// WritesExpiry is set if a written key, or one of its fields, has an expiry time.
	WritesExpiry bool
	// Expiry is when the first key or field expires that was read as present; zero if none does.
	Expiry int64
}

// Seal ends the open group of cross-shard commands, and returns what its transaction must validate and write: the
// revisions of the keys that were read, and the changes as key patches. The workspace caches the new states as if the
// writes had taken effect, so the next group need not read them back. If there are any writes, call
// [Workspace.Committed] or [Workspace.Reset] before the next Requests or Seal. After an error, call Reset.
func (w *Workspace) Seal() (Outcome, *katakv.Error) {
	g := &w.group
	o := Outcome{Demands: w.sandbox.Demands, Time: g.time, UsedTime: w.sandbox.UsedTime}
	o.Demands.DenyOOM = o.Demands.DenyOOM && !w.limits.Full // otherwise those commands were refused already
	o.Watched = slices.Grow(o.Watched, len(g.reads))
	for _, r := range g.reads {
		o.Watched, r.key.keptAt = append(o.Watched, r.watched()), o.Time
		if r.present() {
			o.Expiry = firstExpiry(o.Expiry, firstExpiry(r.key.record.ExpireAt, r.until))
		}
	}
	patches, records, err := w.patches()
	if err != nil {
		return Outcome{}, katakv.Errorf(katakv.CodeInternal, "convert the changes of a transaction: %v", err)
	}
	defer w.beginGroup()
	w.needs.copies = slices.DeleteFunc(w.needs.copies, func(c *stagedCopy) bool { return c.done })
	o.Writes = slices.Grow(o.Writes, len(patches))
	for i := range patches {
		patches[i].Key, patches[i].AllowOOM = bytes.Clone(patches[i].Key), !o.Demands.DenyOOM
		o.Writes = append(o.Writes, patches[i].Operation())
	}
	// Committed matches w.sealed with the replies by position. The leading patches, such as renames, write no record,
	// and get nil entries.
	w.sealed = make([]*cachedKey, len(patches)-len(records), len(patches))
	for i, p := range patches[len(w.sealed):] {
		r := records[i].Record
		o.WritesExpiry = o.WritesExpiry || r != nil && (r.ExpireAt != 0 || layout.NextFieldExpiry(r) != 0)
		k := w.stateAfter(&p, r)
		k.keptAt, w.sealed = o.Time, append(w.sealed, k)
	}
	w.updateCache(o.Time)
	return o, nil
}

// firstExpiry returns the earlier of two times, of which zero means never.
func firstExpiry(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// watched returns the condition by which the commit validates a read: the key must still be absent, or have the same
// revision. from and until also limit the commit's time, because hash fields expire without a new revision.
func (r *keyRead) watched() txn.WatchedIn {
	watched := txn.Watched{Key: []byte(r.key.id.Key), AbsentSince: r.absentSince}
	if r.present() {
		watched.Revision, watched.AbsentSince, watched.From, watched.Until = r.key.revision, 0, r.from, r.until
	}
	return txn.WatchedIn{DB: r.key.id.DB, Watched: watched}
}

// patches returns the writes of the open group as key patches, each with its key's keyspace events, which the key's
// shard publishes when it applies the patch. The last patches correspond one to one to the returned records.
func (w *Workspace) patches() ([]patch.Patch, []logical.WrittenRecord, error) {
	patches, records, events, err := w.sandbox.Patches()
	if err != nil {
		return nil, nil, err
	}
	byKey := make(map[kv.UsedKey]*patch.Patch, len(records))
	for i := len(patches) - len(records); i < len(patches); i++ {
		byKey[keyOf(patches[i].DB, patches[i].Key)] = &patches[i]
	}
	var notices []*patch.Patch
	for _, e := range events {
		key := keyOf(e.Database, e.Key)
		p := byKey[key]
		// An event without a write, as of an LTRIM that removes nothing, gets a patch that only notifies. Reads cause
		// expiry and miss events, so those get none.
		if p == nil && e.Class&(keyevent.Expired|keyevent.Miss) == 0 { // a read must not become a write
			p = &patch.Patch{Kind: patch.KindNotify, DB: e.Database, Key: e.Key}
			byKey[key], notices = p, append(notices, p)
		}
		if p != nil {
			p.Events = append(p.Events, patch.Event{Class: e.Class, Name: e.Name})
		}
	}
	if len(notices) == 0 {
		return patches, records, nil
	}
	all := make([]patch.Patch, 0, len(notices)+len(patches))
	for _, p := range notices {
		all = append(all, *p)
	}
	return append(all, patches...), records, nil
}

// stateAfter returns what the workspace caches for a key once the patch p is applied, so that the next group can run
// before any replica has the change. r is the record that p writes, or nil if p deletes the key. The result is pending
// until [Workspace.Committed] supplies its revision. It takes over the cached subkeys of the old state and changes them
// in place, so the old state must not be used again.
func (w *Workspace) stateAfter(p *patch.Patch, r *layout.Record) *cachedKey {
	// A local replica may supply uncached subkeys only if its revision is between base and revision. MaxRevision rules
	// out all replicas. The shard has not assigned the new revision yet, so the old one stays for now.
	k := &cachedKey{id: keyOf(p.DB, p.Key), pending: true, base: katakv.MaxRevision}
	if old := w.cache.keys[k.id]; old != nil {
		k.revision = old.revision
	}
	if r == nil {
		return k
	}
	k.setRecord(*r)
	if !r.MayHaveSubkeys() {
		return k
	}
	all := k.value().Span()
	if old := w.cache.owners[k.value()]; p.Kind == patch.KindReplace || old == nil {
		// The value is new, so the patch has all its subkeys: any other name is absent, and needs no fetch.
		k.covered = []engine.Span{all}
	} else {
		// The patch has only the changed subkeys. The others are in the cache, or else unchanged since old.base, so the
		// replicas that could supply them before still can. After a rename they cannot: they have the value under
		// another key.
		k.subkeys, k.covered, k.subkeyBytes = old.subkeys, old.covered, old.subkeyBytes
		if !old.record.MayHaveSubkeys() {
			k.covered = []engine.Span{all}
		} else if old.id == k.id {
			k.base = old.base
		}
	}
	// Deleted subkeys are cached as absent. Otherwise a replica that lags would bring them back.
	for _, c := range p.Subkeys {
		if c.Kind == patch.SubkeyDeleteRange {
			k.forgetRange(engine.Span{Start: slices.Concat(all.Start, c.Name), End: slices.Concat(all.Start, c.Value)})
		} else {
			k.putSubkey(slices.Concat(all.Start, c.Name), bytes.Clone(c.Value), c.Kind == patch.SubkeySet)
		}
	}
	return k
}

// setRecord stores a copy of a record.
func (k *cachedKey) setRecord(r layout.Record) {
	k.data = layout.AppendRecord(make([]byte, 0, r.Bytes()), &r)
	r.Payload = k.data[len(k.data)-len(r.Payload):]
	k.record = &r
}

// updateCache caches the states that the sealed group has written, for the next group. It drops the states that were
// only read from a local replica, which can be read again. From time to time it also drops the keys that no group has
// used for keptFor.
func (w *Workspace) updateCache(now int64) {
	for _, k := range w.sealed {
		if k != nil {
			w.cache.keys[k.id] = k
		}
	}
	for _, r := range w.group.reads {
		if r.key.replica = nil; r.key.local && w.cache.keys[r.key.id] == r.key {
			delete(w.cache.keys, r.key.id)
		}
	}
	if len(w.cache.keys) < w.cache.sweepAt {
		return
	}
	maps.DeleteFunc(w.cache.keys, func(_ kv.UsedKey, k *cachedKey) bool {
		k.keptAt, k.replica = cmp.Or(k.keptAt, now), nil
		return k.local || now-k.keptAt > keptFor
	})
	// A cache of many small keys is swept again only after it has grown by a quarter, which amortizes the cost.
	if w.cache.sweepAt = 0; len(w.cache.keys) > fewCachedKeys && w.CachedBytes() < maxKeptSubkeyBytes {
		w.cache.sweepAt = len(w.cache.keys) * 5 / 4
	}
}

// Committed reports that the transaction of the sealed group has committed. replies has one reply for each of its
// writes, with the revision that the shard has assigned. The cached keys get these revisions, which the next group's
// commit validates. The workspace thus need not read its own writes back.
func (w *Workspace) Committed(replies []command.Reply) {
	for i, k := range w.sealed {
		if k == nil {
			continue
		}
		k.pending = false
		if k.record == nil {
			if k.revision == 0 { // any record of a replica that lags is older than the deletion
				k.revision = katakv.MaxRevision
			}
			continue
		}
		r := *k.record
		r.Revision = katakv.Revision(replies[i].Int)
		k.setRecord(r)
		k.revision, k.base = r.Revision, min(k.base, r.Revision)
		// A busy queue would collect deleted subkeys without end. Once the cached changes are dropped, only a replica
		// at the new revision may supply subkeys.
		if k.subkeys != nil && k.subkeys.Len() > maxKeptSubkeys || k.subkeyBytes > maxKeptSubkeyBytes {
			k.subkeys, k.covered, k.subkeyBytes, k.base = nil, nil, 0, k.revision
		}
	}
	w.sealed = nil
}
