package workspace

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// firstReadAhead is the budget for each end of a value in the fetch of its record, where queues are read.
	firstReadAhead = 16 << 10
	// seekReadAhead is the budget around a missing subkey. It doubles with each fetch of the key, which bounds the
	// rounds of a command that reads at many places. A walk that continues gets walkGrowth times what it has read so
	// far.
	seekReadAhead, walkGrowth = 2 << 10, 4
	// minReadAhead is the smallest budget for which the neighbours of a missing subkey are worth a seek.
	minReadAhead = 512
	// maxMissingSubkeys and maxMissingNameBytes limit the subkeys of one key that one fetch names.
	maxMissingSubkeys, maxMissingNameBytes = 4096, 1 << 20
	// maxWorkspaceBytes limits what a workspace fetches: twice what one command may read and write together.
	maxWorkspaceBytes = 4 * katakv.MaxValueBytes
	// expiresSoon is longer than a run and its round of requests usually take, in milliseconds.
	expiresSoon = 5000
)

var (
	// ErrStale means that a key has changed between two requests of a [Workspace]. Reset it and start again.
	ErrStale = katakv.Errorf(katakv.CodeTryAgain, "a key changed while it was read, and nothing was changed: try again")

	errLargeWorkspace = katakv.Errorf(katakv.CodeTooLarge, "the command reads more than %d MiB from other nodes, and "+
		"nothing was changed: use fewer keys or elements at a time", maxWorkspaceBytes>>20)
	errFetchReply = katakv.Errorf(katakv.CodeInternal, "a leader sent an invalid reply to a fetch")
)

// needs is what a workspace must request from the shards before it can repeat an incomplete run.
type needs struct {
	keys  []*keyFetch
	byKey map[kv.UsedKey]*keyFetch
	// answers are those to the running member's queries, and questions the ones that are not complete yet.
	answers   map[keyspace.Query]*keyspace.Answer
	questions []*keyspace.Answer
	// filtersListings is set once the running member has found a listed key absent.
	filtersListings bool
	copies          []*stagedCopy
	// sent has the function that takes the reply to each of the last requests.
	sent []func(*command.Reply) *katakv.Error
}

// keyFetch is what is missing of a key: its record if state is nil, and otherwise subkeys of that state.
type keyFetch struct {
	id        kv.UsedKey
	state     *cachedKey
	names     [][]byte
	nameBytes int
	walks     []kv.FetchRange
}

// of returns the entry in which the next fetch of a key is collected, and adds it if necessary. state is the cached
// version whose subkeys are missing, or nil if the key's record is missing.
func (n *needs) of(id kv.UsedKey, state *cachedKey) *keyFetch {
	need := n.byKey[id]
	if need == nil {
		if n.byKey == nil {
			n.byKey = make(map[kv.UsedKey]*keyFetch)
		}
		need = &keyFetch{}
		n.byKey[id], n.keys = need, append(n.keys, need)
	}
	// A fetch reads one revision, so subkeys that were wanted of another version are forgotten.
	if need.id != id || state != nil && need.state != state {
		*need = keyFetch{id: id, state: state}
	}
	return need
}

// addSubkey adds a missing subkey to the next fetch of a key. Names beyond the limits of one fetch are dropped: the
// repeated run misses them again.
func (n *keyFetch) addSubkey(name []byte) {
	if len(n.names) < maxMissingSubkeys && n.nameBytes < maxMissingNameBytes {
		n.names, n.nameBytes = append(n.names, bytes.Clone(name)), n.nameBytes+len(name)
	}
}

// addWalk adds the unread rest of an interrupted scan to the next fetch of a key. all is the span of all the value's
// subkeys, whose prefix is cut off to get names. read is the cost of the subkeys that the scan has visited. The fetch
// may return walkGrowth times as much, so a long scan takes few rounds and a short one fetches little.
func (n *keyFetch) addWalk(all, rest engine.Span, down bool, read int) {
	r := kv.FetchRange{
		Flags: kv.FetchNeeded, Budget: min(walkGrowth*read, kv.MaxFetchBytes),
		From: bytes.Clone(rest.Start[len(all.Start):]),
	}
	if !bytes.Equal(rest.End, all.End) {
		r.To = bytes.Clone(rest.End[len(all.Start):])
	}
	if down {
		r.Flags |= kv.FetchDown
	}
	n.walks = append(n.walks, r)
}

// ranges returns the ranges of subkeys to fetch from a key's leader. The missing subkeys and interrupted scans come
// first, because a full reply omits the last ranges. Read-ahead on both sides of each missing subkey follows.
func (n *keyFetch) ranges() []kv.FetchRange {
	// The record itself is missing. A few subkeys from both ends come with it, since that is where queues are read.
	if n.state == nil {
		return []kv.FetchRange{
			{Flags: kv.FetchFew, Budget: firstReadAhead}, {Flags: kv.FetchFew | kv.FetchDown, Budget: firstReadAhead},
		}
	}
	slices.SortFunc(n.names, bytes.Compare)
	n.names = slices.CompactFunc(n.names, bytes.Equal)
	// The read-ahead doubles with each fetch of the key, which bounds the rounds of a command that reads at many
	// places. The cap of 16 keeps the shift from overflowing.
	budget := min(seekReadAhead<<min(n.state.fetches, 16), kv.MaxFetchBytes) / (len(n.walks) + len(n.names))
	var missing, ahead []kv.FetchRange
	for _, name := range n.names {
		next := append(name[:len(name):len(name)], 0)
		missing = append(missing, kv.FetchRange{Flags: kv.FetchNeeded, From: name, To: next})
		if budget >= minReadAhead && len(name) < minReadAhead {
			ahead = append(ahead, kv.FetchRange{Budget: budget / 2, From: next},
				kv.FetchRange{Flags: kv.FetchDown, Budget: budget / 2, To: name})
		}
	}
	for _, r := range n.walks {
		r.Budget = max(r.Budget, budget)
		missing = append(missing, r)
	}
	return append(missing, ahead...)
}

// needDeclared prefetches after a run has stopped for lack of data. It requests the keys in the arguments of m's
// commands that the run has not reached, so that one round of fetches covers them all. Keys that are cached, or that a
// local replica can supply, are skipped.
func (w *Workspace) needDeclared(m *Member) {
	add := func(database uint8, key []byte) {
		id := keyOf(database, key)
		if w.cache.keys[id] == nil && !w.run.used[id] &&
			(w.run.local == nil || w.run.local(slot.In(database, key)) == nil) {
			w.needs.of(id, nil)
		}
	}
	for i := range m.Commands {
		for k := range m.Commands[i].NumKeys() {
			add(m.Commands[i].DB, m.Commands[i].Key(k))
		}
	}
}

// Expect tells the workspace the current revision of a key, which the leader has reported when it reserved the key, so
// that commands do not run on a stale copy. Zero means that the key is absent. Call it before the first member of a
// group runs. If neither the cache nor a local replica has that revision, Expect queues a fetch of the key and returns
// false.
func (w *Workspace) Expect(id kv.UsedKey, revision katakv.Revision, local Source) (available bool) {
	if revision == 0 {
		// MaxRevision makes the absence override any record in a lagging local replica.
		w.cacheKey(&cachedKey{id: id, revision: katakv.MaxRevision})
		return true
	}
	if kept, _ := w.Revision(id); kept == revision {
		// The cached state is confirmed, so it must not be dropped for its age.
		w.cache.keys[id].keptAt = 0
		return true
	}
	delete(w.cache.keys, id)
	w.run.local = local
	k, _ := w.readLocal(id, layout.AppendRecordKey(nil, id.DB, []byte(id.Key))) // after an error the leader is asked
	w.run.local = nil
	if available = k != nil && k.revision == revision; !available {
		w.needs.of(id, nil)
	}
	return available
}

// Requests returns the operations that the shards' leaders must execute before a command that has lacked data can run
// again: fetches of keys, key listings, and the pages of large copies. It remembers a handler for each reply, for
// [Workspace.Answer]. The operations are independent of each other, and are strong reads except for the writes of
// [Workspace.Staging]. Call it again after [Workspace.Answer] until it returns none. It must not be called between Seal
// and Committed.
func (w *Workspace) Requests() (requests []command.Operation) {
	n := &w.needs
	n.sent = nil
	add := func(database uint8, op command.Operation, take func(*command.Reply) *katakv.Error) {
		op.DB = database
		requests, n.sent = append(requests, op), append(n.sent, take)
	}
	for _, need := range n.keys {
		op, take := w.fetchRequest(need)
		add(need.id.DB, op, func(reply *command.Reply) *katakv.Error {
			delete(n.byKey, need.id)
			w.cache.bytes = 0
			return cmp.Or(errorOf(reply), take(reply))
		})
	}
	for _, a := range n.questions {
		add(a.Query.Database, a.Request(), func(reply *command.Reply) *katakv.Error {
			a.Add(reply)
			return nil
		})
	}
	for _, c := range n.copies {
		c.addRequests(w, add)
	}
	return requests
}

func errorOf(reply *command.Reply) *katakv.Error {
	if reply.Kind == command.ReplyError {
		return reply.Err
	}
	return nil
}

// Answer stores the leaders' replies to the operations that [Workspace.Requests] has last returned, one for each and in
// the same order. A request whose reply did not fit into the shard's answer (CodeNoRoom) stays queued, and is sent
// again. Answer fails if the cache then exceeds maxWorkspaceBytes. After an error, such as [ErrStale], the workspace
// must be reset.
func (w *Workspace) Answer(replies []command.Reply) *katakv.Error {
	n := &w.needs
	for i, take := range n.sent {
		if err := errorOf(&replies[i]); err != nil && err.Code == katakv.CodeNoRoom {
			continue
		}
		if err := take(&replies[i]); err != nil {
			return err
		}
	}
	n.sent = nil
	n.keys = slices.DeleteFunc(n.keys, func(need *keyFetch) bool { return n.byKey[need.id] == nil })
	n.questions = slices.DeleteFunc(n.questions, (*keyspace.Answer).Complete)
	if w.CachedBytes() > maxWorkspaceBytes {
		return errLargeWorkspace
	}
	return nil
}

// fetchRequest returns the operation that reads the missing record or subkeys of a key from its leader, and the
// function that caches the reply.
func (w *Workspace) fetchRequest(need *keyFetch) (command.Operation, func(*command.Reply) *katakv.Error) {
	id, k := need.id, need.state
	ranges := need.ranges()
	if k == nil {
		return internode.Fetch([]byte(id.Key), kv.EncodeFetch(0, ranges)), func(reply *command.Reply) *katakv.Error {
			return w.takeRecord(id, ranges, reply)
		}
	}
	// Further subkeys must belong to the cached revision. The leader's reply is nil if the key has changed since.
	return internode.Fetch([]byte(id.Key), kv.EncodeFetch(k.revision, ranges)),
		func(reply *command.Reply) *katakv.Error {
			if len(reply.Array) == 0 {
				return w.takeChanged(k)
			}
			return k.takeSubkeys(ranges, reply.Array[1:])
		}
}

// takeChanged handles a fetch of subkeys that has failed because the key no longer has the cached revision. Usually it
// returns ErrStale, which restarts the attempt. But a key that was about to expire, and is not in the group's read set
// yet, is cached as absent, which the commit validates. Restarting would never end if many keys expire.
func (w *Workspace) takeChanged(k *cachedKey) *katakv.Error {
	if at := k.record.ExpireAt; at == 0 || at > w.group.time+expiresSoon || w.group.byKey[k.id] != nil {
		return ErrStale
	}
	w.cacheKey(&cachedKey{id: k.id, revision: katakv.MaxRevision})
	return nil
}

// takeRecord caches the leader's reply to the first fetch of a key for a cross-shard command: the key's record,
// followed by a page of subkeys for each of the ranges. A nil reply means that the key is absent.
func (w *Workspace) takeRecord(id kv.UsedKey, ranges []kv.FetchRange, reply *command.Reply) *katakv.Error {
	switch {
	case reply.Kind == command.ReplyNil:
		// MaxRevision makes the absence override any record in a lagging local replica.
		w.cacheKey(&cachedKey{id: id, revision: katakv.MaxRevision})
		return nil
	case len(reply.Array) == 0 || len(reply.Array[0].Bulk) == 0:
		return errFetchReply
	}
	k, err := newCachedKey(id, bytes.Clone(reply.Array[0].Bulk))
	if err != nil {
		return errFetchReply
	}
	if w.cacheKey(k); !k.record.MayHaveSubkeys() {
		return nil
	}
	return k.takeSubkeys(ranges, reply.Array[1:])
}

// cacheKey caches the state of a key that a leader has returned. If the open group has already read the key, the old
// state stays, because all its commands must see one version.
func (w *Workspace) cacheKey(k *cachedKey) {
	if w.group.byKey[k.id] == nil {
		w.cache.keys[k.id] = k
	}
}

// takeSubkeys caches the subkeys that a leader has returned for a fetch, one page for each of the first ranges. It also
// records the spans for which the cache now has all subkeys, so that a name missing there needs no further fetch. A
// page that was cut off covers its range only up to its last subkey.
func (k *cachedKey) takeSubkeys(ranges []kv.FetchRange, pages []command.Reply) *katakv.Error {
	if len(pages) == 0 || len(pages) > len(ranges) {
		return errFetchReply
	}
	k.fetches++
	all := k.value().Span()
	for i := range pages {
		var last []byte
		complete, ok := kv.DecodeFetched(bytes.Clone(pages[i].Bulk), func(name, value []byte) {
			last = slices.Concat(all.Start, name)
			k.putSubkey(last, value, true)
		})
		span := ranges[i].Span(all)
		switch {
		case !ok:
			return errFetchReply
		case complete:
		case last == nil:
			continue
		case ranges[i].Flags&kv.FetchDown != 0:
			span.Start = last
		default:
			span.End = slices.Concat(last, []byte{0})
		}
		k.cover(span)
	}
	return nil
}
