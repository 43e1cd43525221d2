package kv

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/keycounts"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// keyCountIndexes has an index of cached key counts for each database whose keys were counted lately. Writes to other
// databases cost nothing.
type keyCountIndexes [slot.Single + 1]*keycounts.Index

// record invalidates the cached key counts that an applied effect changes. A write of one record is journaled in the
// index of its database. A range deletion discards the index. c may be nil.
func (c *keyCountIndexes) record(kind layout.Effect, key []byte) {
	switch {
	case c == nil || !layout.IsRecordKey(key):
	// Database 0 has a key prefix of its own. All other databases share one, so a range there may cover any of them.
	case kind == layout.EffectDeleteRange && key[0] == layout.PrefixRecord:
		c[0] = nil
	case kind == layout.EffectDeleteRange:
		clear(c[1:])
	default:
		db := layout.DatabaseOf(key)
		if !slot.Internal(db) && c[db] != nil {
			c[db].Written(key)
		}
	}
}

// ShareKeyCounts lets operations that count keys reuse the cached counts when they run on another goroutine. It gives
// frozen, which must be a copy of m as it is now, a view of the cache for each database that they count. A database's
// cache is created on first use, so that writes to databases that nobody counts cost nothing.
func (m *ShardState) ShareKeyCounts(frozen *ShardState, ops []command.Operation) {
	for i := range ops {
		if keyspace.AsksKeyCounts(&ops[i]) || ops[i].MayHaveScripts() {
			m.ShareKeyCountsOf(frozen, ops[i].DB)
		}
	}
}

// ShareKeyCountsOf is [ShardState.ShareKeyCounts] for one database.
func (m *ShardState) ShareKeyCountsOf(frozen *ShardState, db uint8) {
	if slot.Internal(db) {
		return
	}
	if m.keyCounts == nil {
		m.keyCounts = new(keyCountIndexes)
	}
	if m.keyCounts[db] == nil {
		m.keyCounts[db] = new(keycounts.Index)
	}
	if frozen.keyCountViews == nil {
		frozen.keyCountViews = make(map[uint8]*keycounts.View)
	}
	frozen.keyCountViews[db] = m.keyCounts[db].View()
}

// KeyCounts implements [command.Tx]. It counts the keys of the command's database in the slots of w, and finds the
// biggest. Cached counts cover the whole shard, so a count of only some slots reads every key, as does one without a
// cache. next is the slot after the last counted one, or 0 if the count is incomplete. An evaluator may omit the
// biggest keys. With w.Brief, the result may be an estimate.
func (t *tx) KeyCounts(w command.Walk) (result keycounts.Result, next int) {
	if t.mode != modeRead && t.mode != modeSandbox && t.shard.coversDatabase(t.database, w) {
		return t.countAnew(*t.shard.meta.Slots, w.Brief), int(min(w.Last, t.shard.meta.Slots.Last)) + 1
	}
	return t.read.keyCounts(w)
}

func (kr *keyReader) keyCounts(w command.Walk) (result keycounts.Result, next int) {
	view := kr.shard.keyCountViews[kr.database]
	if view == nil || !kr.shard.coversDatabase(kr.database, w) {
		return kr.countUncached(w)
	}
	count := view.Count
	if w.Brief {
		count = view.Estimate
	}
	result, ok := count(kr.clock.time(), kr.scanForKeyCounts)
	if !ok {
		return result, 0
	}
	return result, int(min(w.Last, kr.shard.meta.Slots.Last)) + 1
}

// countUncached counts the keys of a walk by reading them all. A brief walk that does not get through has a lower bound
// as its estimate.
func (kr *keyReader) countUncached(w command.Walk) (result keycounts.Result, next int) {
	result, _ = new(keycounts.View).Count(kr.clock.time(), func(_, _ string, visit func(*keycounts.Record) bool) bool {
		var r keycounts.Record
		next = kr.Walk(w, func(_ katakv.Slot, key []byte, v command.KeyInfo) bool {
			r = keyCountRecord(key, v)
			return visit(&r)
		})
		return next != 0 || w.Brief
	})
	if next == 0 && w.Brief && kr.refusal == nil {
		result.Keys, result.Estimated = max(result.Keys, 1), true
		next = int(min(w.Last, kr.shard.meta.Slots.Last)) + 1
	}
	return result, next
}

// SampleKey implements [keyspace.Sampler].
func (kr *keyReader) SampleKey(w command.Walk) (s keyspace.Sample) {
	view := kr.shard.keyCountViews[kr.database]
	if view == nil || kr.mode != modeRead || !kr.shard.coversDatabase(kr.database, w) {
		return keyspace.Sample{Keys: 1} // it may have keys, which the caller must find by a scan
	}
	if kr.awaitsTransactions(*kr.shard.meta.Slots) {
		return s
	}
	key, found, all := view.Sample(kr.clock.time(), kr.Random, kr.scanForKeyCounts)
	return keyspace.Sample{Key: key, Found: found, Keys: all.Keys, Outdated: all.Estimated}
}

// positionOf returns the share of the shard's key space in a database that lies before a record.
func (m *ShardState) positionOf(key []byte) float64 {
	if layout.DatabaseOf(key) == 0 {
		return float64(layout.SlotOf(key)-m.meta.Slots.First) / float64(m.meta.Slots.Len())
	}
	return float64(binary.BigEndian.Uint32(key[layout.DatabaseKeyBytes-4:])) / (1 << 32)
}

// coversDatabase reports whether a walk starts in the shard and visits all its keys of a database.
func (m *ShardState) coversDatabase(database uint8, w command.Walk) bool {
	slots := m.meta.Slots
	if database == 0 {
		return slots != nil && w.First == slots.First && w.Last >= slots.Last
	}
	return slots != nil && w.First == slot.In(database, nil) && w.Last >= w.First && slots.Contains(w.First)
}

func keyCountRecord(name []byte, v command.KeyInfo) keycounts.Record {
	return keycounts.Record{
		Name: name, Size: keycounts.Size{Type: v.Type.String(), Length: int64(v.Size)},
		ExpireAt: v.ExpireAt, RecheckAt: v.ExpireAt,
	}
}

// scanForKeyCounts is the [keycounts.Scan] that reads the key ranges whose cached counts are stale. It visits the
// records of the command's database between two engine keys; an empty bound is open. Expired keys and staging keys are
// reported as absent. It returns false if the scan has failed or was canceled.
func (kr *keyReader) scanForKeyCounts(start, end string, visit func(*keycounts.Record) bool) bool {
	span := layout.DatabaseIn(*kr.shard.meta.Slots, layout.PrefixRecord, kr.database)
	if start != "" {
		span.Start = []byte(start)
	}
	if end != "" {
		span.End = []byte(end)
	}
	var counted keycounts.Record
	pace := walker{read: kr}
	kr.fail(kr.view.reader.Scan(span, func(key, data []byte) bool {
		name := layout.ClientKey(key)
		r, err := kr.view.decodeRecord(data)
		if err != nil {
			kr.refuseDamaged(name, err)
			return false
		}
		counted = keyCountRecord(name, valueOf(&r))
		counted.Key, counted.Absent = key, command.IsStaging(name) || kr.isExpired(name, layout.SlotOf(key), &r)
		// A hash disappears without a write when its last field expires, so its count holds only until the next field
		// does.
		if at := layout.NextFieldExpiry(&r); at != 0 && (r.ExpireAt == 0 || at < r.ExpireAt) {
			counted.RecheckAt = at
		}
		counted.Position = kr.shard.positionOf(key)
		return visit(&counted) && pace.continues(0)
	}), "count keys")
	kr.fail(pace.failure, "count keys")
	return kr.refusal == nil
}
