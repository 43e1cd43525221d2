package workspace

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The shards list their keys before a member reads them, so a listed key may have expired by the member's time. Scripts
// rely on such keys to exist. A member that finds one absent therefore runs again, with listings from which absent keys
// are removed. That costs a lookup for each key, which other members are spared.

// readAbsentListedKey reports whether the open group has found a key absent that a shard has listed for the member.
func (w *Workspace) readAbsentListedKey() bool {
	for _, a := range w.needs.answers {
		page, _ := keyspace.DecodeKeyPage(&a.reply) // an error lists no keys
		for key := range page.Keys.All() {
			if r := w.group.byKey[keyOf(a.database, key)]; r != nil && !r.present() {
				return true
			}
		}
	}
	return false
}

// withoutAbsentKeys removes the keys from a listing that are known to be absent. It reads them, so that the commit
// validates their absence.
func (w *Workspace) withoutAbsentKeys(listing command.Reply) (command.Reply, error) {
	page, err := keyspace.DecodeKeyPage(&listing)
	if err != nil {
		return listing, nil // the shard's error is the reply
	}
	tx := w.sandbox.Tx()
	var kept []byte
	for key := range page.Keys.All() {
		k, err := w.newest(keyOf(tx.Database(), key), layout.AppendRecordKey(nil, tx.Database(), key))
		if err != nil {
			return listing, err
		}
		if k == nil || k.record != nil && !k.record.ExpiredAt(w.group.time) && layout.NextFieldExpiry(k.record) == 0 ||
			tx.Exists(key) {
			kept = command.AppendBytes(kept, key)
		}
	}
	page.Keys = kept // Count stays: it determines the next question of a SCAN, whose answer may be there already
	return page.Reply(), nil
}

// Ask implements [kv.SandboxHost].
func (w host) Ask(op command.Operation) (reply command.Reply, ok bool, err error) {
	encoded := command.AppendOperation(nil, &op)
	if a, ok := w.needs.answers[string(encoded)]; ok {
		if w.needs.filtersListings {
			a.reply, err = w.withoutAbsentKeys(a.reply)
		}
		return a.reply, true, err
	}
	own, _, err := command.DecodeOperation(encoded) // a copy that the script cannot change
	if err == nil {
		w.needs.questions = append(w.needs.questions, own)
	}
	w.stop()
	return reply, false, err
}
