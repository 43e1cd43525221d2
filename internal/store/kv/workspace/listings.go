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
		for key := range a.Page.Keys.All() {
			if r := w.group.byKey[keyOf(a.Query.Database, key)]; r != nil && !r.present() {
				return true
			}
		}
	}
	return false
}

// withoutAbsentKeys filters a shard's reply to KEYS or SCAN in a cross-shard script: it removes the keys that the
// script would find absent, such as those that have expired since. It reads the removed keys through the transaction,
// so that the commit validates their absence.
func (w *Workspace) withoutAbsentKeys(listing keyspace.KeyList) (kept keyspace.KeyList, _ error) {
	tx := w.sandbox.Tx()
	for key := range listing.All() {
		k, err := w.newest(keyOf(tx.Database(), key), layout.AppendRecordKey(nil, tx.Database(), key))
		if err != nil {
			return nil, err
		}
		// Exists adds a key to the read set, so it is called only for a key that may be absent. A key that would have
		// to be fetched stays in the listing.
		if k == nil || k.record != nil && !k.record.ExpiredAt(w.group.time) && layout.NextFieldExpiry(k.record) == 0 ||
			tx.Exists(key) {
			kept = command.AppendBytes(kept, key)
		}
	}
	return kept, nil
}

// List implements [kv.SandboxHost]. The workspace cannot wait for the network. So the first call queues the query and
// aborts the run, and the repeated run finds the answer.
func (w host) List(a *keyspace.Answer) (err error) {
	n := &w.needs
	switch known := n.answers[a.Query]; {
	case known == nil:
		if n.answers == nil {
			n.answers = make(map[keyspace.Query]*keyspace.Answer)
		}
		n.answers[a.Query], n.questions = a, append(n.questions, a)
	case known.Complete():
		if *a = *known; n.filtersListings {
			a.Page.Keys, err = w.withoutAbsentKeys(a.Page.Keys)
		}
		return err
	}
	w.abortRun()
	return nil
}
