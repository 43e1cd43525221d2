package workspace

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// A collection that is too large for one log entry is copied page by page to a staging key in the target's slot. Every
// page is read at the same revision of the source. The group then renames the staging key, which moves no subkeys, and
// its commit validates both keys. So readers see the target change at once.

// stagingLife is for how long, in milliseconds, an abandoned staging key stays. Each page extends it by
// stagingLifePerPage, so a copy that makes progress does not expire.
const stagingLife, stagingLifePerPage = 60_000, 1000

// stagedCopy is the copy of one collection to a staging key.
type stagedCopy struct {
	source *cachedKey
	// key is the staging key. Its name depends on source and target, so a retry replaces an abandoned copy.
	key      kv.UsedKey
	allowOOM bool
	expireAt int64
	// pages are fetched and not written yet. next is the name at which the next one begins.
	pages   [][]patch.SubkeyChange
	next    []byte
	fetched bool
	// revision is that of the staging key; zero before the first page.
	revision katakv.Revision
	done     bool
}

// Staging reports whether the requests copy a large collection, which may take many seconds. The source must not change
// meanwhile.
func (w *Workspace) Staging() bool {
	return slices.ContainsFunc(w.needs.copies, func(c *stagedCopy) bool { return !c.done })
}

// DiscardStaged returns the operations that delete the staging keys of a finished attempt: the temporary keys into
// which large collections were copied. They would otherwise count towards the size limit until they expire. Each
// deletion watches the staging key's revision, so it does nothing if the commit has renamed the key, or another copy
// has replaced it.
func (w *Workspace) DiscardStaged() (deletions []command.Operation) {
	for _, c := range w.staged {
		key := []byte(c.key.Key)
		deletion := logical.PatchOfRecord(c.key.DB, key, nil)
		deletion.AllowOOM = true
		t := txn.Transaction{
			DB: c.key.DB, Watched: []txn.Watched{{Key: key, Revision: c.revision}},
			Commands: []command.Operation{deletion.Operation()},
		}
		// Without a revision, no page is known to have been written.
		if op, _ := t.Operation(); c.revision != 0 {
			deletions = append(deletions, op)
		}
	}
	w.staged = nil
	return deletions
}

// stagingKey returns the name of the temporary key into which a large collection is copied, before the commit renames
// it to the key to. The name lies in the slot of to, so the rename moves no subkeys. It depends on source and target,
// so a retry replaces an abandoned copy. Names that the open group has already written, by an earlier rename, are
// skipped.
func (w *Workspace) stagingKey(source *cachedKey, database uint8, to []byte) kv.UsedKey {
	s, hash := slot.In(database, to), xxh3.Hash(fmt.Appendf(nil, "%d %q %q", source.id.DB, source.id.Key, to))
	for n := 0; ; n++ {
		name := slot.Range{First: s, Last: s}.Key(fmt.Sprintf("%s%x:%d:", command.StagingPrefix, hash, n))
		if !w.sandbox.Written(database, []byte(name)) {
			return kv.UsedKey{DB: database, Key: name}
		}
	}
}

// Staged implements [kv.SandboxHost]. A collection that would block the shard if one log entry copied it is first
// copied to a temporary staging key in the slot of the target key to. Staged returns that key if a copy of the source's
// current revision is complete, and otherwise nil. stageable is false if no copy can be made: the value is not stored
// in a shard yet.
func (w host) Staged(of layout.ValueID, database uint8, to []byte) (_ []byte, stageable bool) {
	source := w.cache.owners[of]
	if source == nil {
		return nil, false
	}
	for _, c := range w.needs.copies {
		if c.done && c.source.revision == source.revision && c.key == w.stagingKey(source, database, to) {
			return []byte(c.key.Key), true
		}
	}
	return nil, true
}

// Stage implements [kv.SandboxHost]. It queues the page-by-page copy of a large collection to a temporary staging key
// in the slot of the target key to, in place of any earlier copy to that staging key. It aborts the run, which is
// repeated when the copy is complete. The staging key has an expiry time, so an abandoned copy disappears.
func (w host) Stage(of layout.ValueID, database uint8, to []byte, allowOOM bool) {
	source := w.cache.owners[of]
	key := w.stagingKey(source, database, to)
	w.needs.copies = append(slices.DeleteFunc(w.needs.copies, func(c *stagedCopy) bool { return c.key == key }),
		&stagedCopy{source: source, key: key, allowOOM: allowOOM, expireAt: w.run.now + stagingLife})
	w.staged = append(w.staged, w.needs.copies[len(w.needs.copies)-1])
	w.abortRun()
}

// addRequests adds the next requests of a large collection's copy to a staging key: the write of the oldest fetched
// page, and the fetch of the next one. Both run in the same round, and at most two pages are held in memory. Every
// fetch names the same revision of the source, so the copy is consistent.
func (c *stagedCopy) addRequests(
	w *Workspace, add func(database uint8, op command.Operation, take func(*command.Reply) *katakv.Error),
) {
	if len(c.pages) > 0 {
		add(c.key.DB, c.write(), func(reply *command.Reply) *katakv.Error { return c.takeWritten(w, reply) })
	}
	if !c.fetched && len(c.pages) < 2 {
		page := []kv.FetchRange{{Flags: kv.FetchNeeded, Budget: kv.MaxFetchBytes, From: c.next}}
		query := kv.EncodeFetch(c.source.revision, page)
		add(c.source.id.DB, internode.Fetch([]byte(c.source.id.Key), query), c.takePage)
	}
}

// takePage handles the leader's reply to the fetch of one page of a large collection that is being copied. It queues
// the page for its write to the staging key, and sets the resume cursor to just after the page's last subkey. A reply
// without a page means that the source has changed, which restarts the attempt with ErrStale.
func (c *stagedCopy) takePage(reply *command.Reply) *katakv.Error {
	switch {
	case reply.Kind == command.ReplyError:
		return reply.Err
	case len(reply.Array) != 2:
		return ErrStale
	}
	var page []patch.SubkeyChange
	complete, ok := kv.DecodeFetched(bytes.Clone(reply.Array[1].Bulk), func(name, value []byte) {
		page = append(page, patch.SubkeyChange{Kind: patch.SubkeySet, Name: name, Value: value})
	})
	if !ok || !complete && len(page) == 0 {
		return errFetchReply
	}
	if c.pages, c.fetched = append(c.pages, page), complete; !complete {
		c.next = slices.Concat(page[len(page)-1].Name, []byte{0})
	}
	return nil
}

// write returns the operation that writes the oldest fetched page of a large collection to its temporary staging key.
// The first page replaces whatever an abandoned copy has left there. Each later page watches the revision of the
// previous write, so it fails if the staging key has expired or another copy has written it.
func (c *stagedCopy) write() command.Operation {
	key := []byte(c.key.Key)
	p := logical.PatchOfRecord(c.key.DB, key, c.source.record)
	p.Subkeys, p.ExpireAt, p.AllowOOM = c.pages[0], c.expireAt, c.allowOOM
	t := txn.Transaction{DB: c.key.DB}
	if c.revision != 0 {
		p.Kind, t.Watched = patch.KindUpdate, []txn.Watched{{Key: key, Revision: c.revision}}
	}
	t.Commands = []command.Operation{p.Operation()}
	op, _ := t.Operation()
	return op
}

// takeWritten handles the reply to the write of one page of a large collection to its staging key. It records the key's
// new revision, which the next write watches. After the last page it caches the staging key, so that the repeated run
// can rename it to the target without a fetch.
func (c *stagedCopy) takeWritten(w *Workspace, reply *command.Reply) *katakv.Error {
	// An unknown outcome becomes ErrStale below, and restarts the copy. That is safe: no client sees a staging key.
	if err := errorOf(reply); err != nil && err.Code != katakv.CodeUnknown {
		return err
	}
	if len(reply.Array) != 1 || reply.Array[0].Kind != command.ReplyRevision {
		return ErrStale
	}
	c.revision, c.pages = katakv.Revision(reply.Array[0].Int), c.pages[1:]
	if c.done = c.fetched && len(c.pages) == 0; !c.done {
		c.expireAt += stagingLifePerPage
		return nil
	}
	// The creation revision that the shard has assigned is not known here, so the record gets a unique stand-in.
	w.remoteIndex--
	r := *c.source.record
	r.Revision, r.Creation = c.revision, katakv.NewRevision(w.remoteIndex, 0)
	r.ExpireAt, r.Written = c.expireAt, layout.ManySubkeys
	k := &cachedKey{id: c.key, revision: c.revision, base: c.revision}
	k.setRecord(r)
	w.cacheKey(k)
	return nil
}
