package workspace

import (
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The shards list their keys before a member reads them, so a listed key may have expired by the member's time. Scripts
// rely on such keys to exist. A member that finds one absent therefore runs again, with listings from which absent keys
// are removed. That costs a lookup for each key, which other members are spared.

// readAbsentListedKey reports whether a shard has listed a key for the running script, as for KEYS or SCAN, that the
// open group (the commands that will commit together) has then read as absent. The key may have expired in between.
// Scripts rely on listed keys to exist, so the caller then repeats the run with listings that
// [Workspace.withoutAbsentKeys] has filtered.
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

// withoutAbsentKeys filters a shard's reply to KEYS or SCAN in a cross-shard script: it removes the keys that the
// script would find absent, such as those that have expired since. It reads the removed keys through the transaction,
// so that the commit validates their absence.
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
		// Exists adds a key to the read set, so it is called only for a key that may be absent. A key that would have
		// to be fetched stays in the listing.
		if k == nil || k.record != nil && !k.record.ExpiredAt(w.group.time) && layout.NextFieldExpiry(k.record) == 0 ||
			tx.Exists(key) {
			kept = command.AppendBytes(kept, key)
		}
	}
	page.Keys = kept // Count stays: it determines the next request of a SCAN, whose reply may be cached already
	return page.Reply(), nil
}

// Ask implements [kv.SandboxHost]. It returns a shard's reply to a read that lists or counts keys, as for KEYS or SCAN
// in a cross-shard script. The workspace cannot wait for the network. So the first call queues the read, aborts the run
// and returns false, and the repeated run finds the reply under the encoded operation.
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
	w.abortRun()
	return reply, false, err
}
