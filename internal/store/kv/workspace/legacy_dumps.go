package workspace

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv"
)

// Below feature level 11, some nodes know neither fetches nor patches. A workspace then reads each key with DUMP,
// and writes it with [keyspace.Rewrite].

// takeDump caches a remote key from the reply to a [kata.DumpRecord], which is how a workspace reads keys below feature
// level 11. It restores the DUMP payload in the sandbox to get a record and subkeys. The record then gets the leader's
// revision, which the commit validates, and the leader's expiry time.
func (w *Workspace) takeDump(id kv.UsedKey, reply *command.Reply) *katakv.Error {
	described, exists, refusal := kata.DecodeDumpedRecord(reply)
	if refusal != nil {
		return refusal
	}
	if !exists {
		w.cacheKey(&cachedKey{id: id})
		return nil
	}
	// Each value needs a creation revision of its own, because that is the prefix of its subkeys.
	w.remoteIndex--
	restore := keyspace.Rewrite([]byte(id.Key), described.Value, 0, nil)
	restore.DB = id.DB
	patches, records, refusal := w.sandbox.LegacyRestore(w.remoteIndex, &restore)
	if refusal != nil {
		return refusal
	}
	if len(records) != 1 || records[0].Record == nil {
		return errFetchReply
	}
	r := records[0].Record
	r.Revision, r.ExpireAt = described.Revision, described.ExpireAt
	k := w.stateAfter(&patches[0], r)
	k.revision, k.pending = r.Revision, false
	w.cacheKey(k)
	return nil
}

// rewrites fills in the writes of a sealed group below feature level 11, where shards do not accept key patches. For
// each patched key it adds an operation that stores the key's whole new value, as a DUMP payload, with its keyspace
// events. It then empties the cache, so the next group reads all keys again.
func (w *Workspace) rewrites(o Outcome, patches []patch.Patch) (Outcome, *katakv.Error) {
	defer clear(w.cache.keys)
	w.run = memberRun{maxKeys: len(patches), used: make(map[kv.UsedKey]bool)}
	for _, p := range patches {
		key := bytes.Clone(p.Key)
		dump := command.New("dump", key)
		dump.DB = p.DB
		value := w.sandbox.LegacyDump(&dump)
		if value.Kind == command.ReplyError {
			return Outcome{}, value.Err
		}
		events := make([]keyevent.Event, len(p.Events))
		for i, e := range p.Events {
			events[i] = keyevent.Event{Class: e.Class, Name: e.Name}
		}
		op := keyspace.Rewrite(key, value.Bulk, p.ExpireAt, events)
		op.DB, op.AllowOOM = p.DB, !o.Demands.DenyOOM
		o.Writes = append(o.Writes, op)
	}
	return o, nil
}
