package kv

import (
	"bytes"

	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// While a leader evaluates commands, it collects key events that clients may have subscribed to. The node publishes
// them once the entry is applied. If there are events but no effects, an entry is made all the same, so that events
// keep their order.

// Event implements [command.Tx]. It adds a keyspace event to the pending entry, to be published once that is applied,
// if clients may have subscribed to its class. Internal databases and the temporary staging keys of large copies emit
// none, and neither do reads outside an evaluator.
func (kw *keyWriter) Event(class keyevent.Classes, name string, key []byte) {
	wanted := kw.mode != modeRead && kw.eval.settings.Events&class != 0
	if wanted && !slot.Internal(kw.database) && !command.IsStaging(key) {
		w := &kw.eval.pending.writes
		w.events = append(w.events, keyevent.Event{
			Class: class, Name: name, Database: kw.database, Key: bytes.Clone(key),
		})
	}
}

// addExpiredEvent is called when a command replaces or deletes a record that has expired but is still stored. It counts
// the key as expired and emits the keyspace event.
func (kw *keyWriter) addExpiredEvent(key []byte, r *layout.Record) {
	if !kw.clock.expired(r) { // all fields of the hash have expired
		kw.Event(keyevent.Hash, "hexpired", key)
		kw.Event(keyevent.Generic, "del", key)
		return
	}
	// A partly restored collection only looks expired. No client has ever seen it.
	if r.ExpireAt == layout.Unfinished {
		return
	}
	kw.eval.expiredKeys++
	kw.Event(keyevent.Expired, "expired", key)
}

// addMissEvents emits a keymiss event for each key that a read has not found, if clients subscribe to such events.
// Events are published with a Raft entry. So a strong read that runs outside the evaluator sets needsLater instead, and
// the leader executes it again with an entry. Weaker reads, for which clock.latest is zero, emit nothing.
func (t *tx) addMissEvents(op *command.Operation) {
	if !t.shard.PublishesMisses || t.refusal != nil || t.mode == modeRead && t.clock.latest == 0 ||
		!op.EmitsKeyMisses() {
		return
	}
	for i := range op.NumKeys() {
		if key := op.Key(i); !t.read.Find(key).Found() {
			t.clock.needsLater = t.clock.needsLater || t.mode == modeRead
			t.write.Event(keyevent.Miss, "keymiss", key)
		}
	}
}

// addNewEvent adds the event that a key is created, if clients subscribe to it. Call it before the record is written. A
// key that the current command has deleted does not count as new.
func (kw *keyWriter) addNewEvent(key []byte) {
	if s := kw.sandbox; kw.mode == modeSandbox && !s.host.HasRead(kw.database, key) && !s.Written(kw.database, key) {
		return // a blind write must not fetch the key: see lacksNewEvent
	}
	if kw.eval.settings.Events&keyevent.New != 0 && !kw.read.Exists(key) &&
		!(kw.deletes && bytes.Equal(kw.deleted, key)) {
		kw.Event(keyevent.New, "new", key)
	}
}
