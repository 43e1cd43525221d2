package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Awaited is the set of keys on which clients are blocked, as by BLPOP or XREAD. They are named as by [WaitedKey].
type Awaited interface {
	// Awaits reports whether clients wait for a key.
	Awaits(key []byte) bool
	// AwaitedIn returns the keys in a span for which clients wait, always in the same order.
	AwaitedIn(span engine.Span) []string
}

// Changed is a key for which clients wait, and that a command has written.
type Changed struct {
	// Key is the engine key, which [WaitedKey] returns.
	Key string
	// Type is what the key holds now; TypeNone if it was deleted.
	Type command.Type
}

// WaitedKey returns the name that [Changed] has for a key of a database.
func WaitedKey(database uint8, key []byte) string {
	return string(layout.AppendRecordKey(nil, database, key))
}

// Changed returns the keys with blocked clients ([Host.Awaited]) that were written since the last call, in the
// order of the writes, so that the replica can serve those clients. Each comes with the type that it holds now. A key
// may appear several times. After [Evaluator.Entry] it also returns keys that the entry deletes because they have
// expired.
func (e *Evaluator) Changed() []Changed {
	changed := make([]Changed, len(e.pending.changed))
	for i, key := range e.pending.changed {
		changed[i].Key = key
		if at, ok := e.pending.find([]byte(key)); ok && e.pending.list[at].Record != nil {
			changed[i].Type = e.pending.list[at].Record.ValueType()
		}
	}
	e.pending.changed = nil
	return changed
}

// MayHaveNewEntries reports whether clients that are blocked reading a changed stream should be woken. key is named as
// by [WaitedKey]. It returns false only if the pending Raft entry leaves the stream's last id unchanged, as XACK and
// XDEL do. In any case of doubt it returns true, which costs only a needless wake-up.
func (e *Evaluator) MayHaveNewEntries(key string) bool {
	at, ok := e.pending.find([]byte(key))
	if !ok || e.pending.list[at].Record == nil || e.pending.list[at].Record.DataType().Grew == nil {
		return true
	}
	now := e.pending.list[at].Record
	data, present := e.tx.read.view.readBeforePending([]byte(key), engine.Reader.GetShared)
	if !present {
		return true
	}
	before, err := layout.DecodeRecord(data)
	// Another creation revision means that the key was deleted and created again.
	return err != nil || before.Kind != now.Kind || before.Creation != now.Creation ||
		now.DataType().Grew(before.Payload, now.Payload)
}

// PendingChange returns the index of the newest entry that changes a key, named as by [WaitedKey], among those that
// were proposed and are not applied yet; zero if there is none.
func (e *Evaluator) PendingChange(key string) katakv.Index {
	last, _ := e.overlay.find([]byte(key))
	return last.index
}

// recordCleared records a change of all keys with blocked clients in a flushed span.
func (w *writes) recordCleared(span engine.Span) {
	if w.awaited != nil {
		w.changed = append(w.changed, w.awaited.AwaitedIn(span)...)
	}
}

// recordChanged records a write of a key if clients are blocked on it, for [Evaluator.Changed].
func (w *writes) recordChanged(key []byte) {
	if w.awaited == nil || !w.awaited.Awaits(key) {
		return
	}
	if last := len(w.changed) - 1; last < 0 || w.changed[last] != string(key) {
		w.changed = append(w.changed, string(key))
	}
}
