package kv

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
			if r := w.group.byKey[UsedKey{a.database, string(key)}]; r != nil && !r.present() {
				return true
			}
		}
	}
	return false
}

// withoutAbsentKeys removes the keys from a listing that are known to be absent. It reads them, so that the commit
// validates their absence.
func (t *tx) withoutAbsentKeys(listing command.Reply) command.Reply {
	page, err := keyspace.DecodeKeyPage(&listing)
	if err != nil {
		return listing
	}
	var kept []byte
	for key := range page.Keys.All() {
		k, err := t.workspace().newest(UsedKey{t.database, string(key)}, layout.AppendRecordKey(nil, t.database, key))
		t.fail(err, "look up a listed key")
		if k == nil || k.record != nil && !t.expired(k.record) && layout.NextFieldExpiry(k.record) == 0 || t.Exists(key) {
			kept = command.AppendBytes(kept, key)
		}
	}
	page.Keys = kept // Count stays: it determines the next question of a SCAN, whose answer may be there already
	return page.Reply()
}
