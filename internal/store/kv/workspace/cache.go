package workspace

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

// keyCache holds the keys of a [Workspace] as they were before the open group of commands began to write.
type keyCache struct {
	keys map[kv.UsedKey]*cachedKey
	// owners has the key of each collection and long string that the open group has read.
	owners map[layout.ValueID]*cachedKey
	runs   uint64 // calls of Execute
	// sweepAt is the number of keys at which old ones are dropped next.
	sweepAt int
	// bytes is the result of CachedBytes; zero if it must be computed again.
	bytes int
}

// cachedKey is one state of a key: its record, and what is known of its subkeys.
type cachedKey struct {
	id kv.UsedKey
	// record is nil if the key is absent. data is its encoded form; nil if it was dropped for maxLocalBytes.
	record *layout.Record
	data   []byte
	// revision is that of the record. For an absent key it is the highest revision that is known to be out of date.
	// While pending is set, the state is that of a sealed group, and revision is still that of the state before.
	revision katakv.Revision
	pending  bool
	// local is set if the state is that of a local replica, and need not be kept.
	local bool
	// keptAt is the time of the last group that has used the state; zero if none has been sealed yet.
	keptAt int64

	// subkeys holds what was fetched, and all changes that the workspace has made since the revision base. So a replica
	// at any revision from base to revision supplies the other subkeys. Within the covered spans, which are ascending
	// and disjoint, there are no others.
	subkeys     *subkeytree.Tree
	covered     []engine.Span
	subkeyBytes int
	base        katakv.Revision
	fetches     int
	// replica is the snapshot that supplies subkeys in the run with the number run; nil if there is none.
	replica engine.Reader
	run     uint64
}

const (
	// keptFor is for how long, in milliseconds, a workspace keeps a key that no group uses. Replicas have applied its
	// writes by then, and other clients may have changed the key.
	keptFor = 500
	// fewCachedKeys is up to how many keys the whole cache is swept after each group. A busy queue has thousands.
	fewCachedKeys = 128
	// maxKeptSubkeys and maxKeptSubkeyBytes limit the subkeys of one key that are kept for the next group. A busy queue
	// would otherwise collect deleted subkeys without end.
	maxKeptSubkeys, maxKeptSubkeyBytes = 2048, 4 << 20
	// maxLocalBytes limits the records of local replicas that a group keeps. Further ones are read again from the
	// snapshot of the run, so the group takes no further member.
	maxLocalBytes = 16 << 20
)

// newCachedKey returns the workspace's cache entry for a key's encoded record, which comes from a leader or a local
// replica. Nil data means that the key is absent. No subkeys are cached yet.
func newCachedKey(id kv.UsedKey, data []byte) (*cachedKey, error) {
	k := &cachedKey{id: id, data: data}
	if data == nil {
		return k, nil
	}
	r, err := layout.DecodeRecord(data)
	k.record, k.revision, k.base = &r, r.Revision, r.Revision
	return k, err
}

// value names the key's collection or long string.
func (k *cachedKey) value() layout.ValueID {
	return k.record.ValueID(k.id.DB, slot.In(k.id.DB, []byte(k.id.Key)))
}

// putSubkey stores a subkey, or that it is absent. It keeps the slices.
func (k *cachedKey) putSubkey(key, value []byte, present bool) {
	if k.subkeys == nil {
		k.subkeys = subkeytree.New()
	}
	old, _ := k.subkeys.ReplaceOrInsert(subkeytree.Subkey{Key: key, Present: present, Value: value})
	k.subkeyBytes += len(key) + len(value) - len(old.Key) - len(old.Value)
}

// cover records that the workspace has cached all subkeys of this key within a span, so a name that is missing there is
// absent and needs no fetch. It merges the span with the covered spans that it overlaps or touches, which keeps
// k.covered sorted and disjoint.
func (k *cachedKey) cover(span engine.Span) {
	if bytes.Compare(span.Start, span.End) >= 0 {
		return
	}
	first := sort.Search(len(k.covered), func(i int) bool { return bytes.Compare(k.covered[i].End, span.Start) >= 0 })
	end := first
	for ; end < len(k.covered) && bytes.Compare(k.covered[end].Start, span.End) <= 0; end++ {
		if bytes.Compare(k.covered[end].Start, span.Start) < 0 {
			span.Start = k.covered[end].Start
		}
		if bytes.Compare(k.covered[end].End, span.End) > 0 {
			span.End = k.covered[end].End
		}
	}
	k.covered = slices.Replace(k.covered, first, end, span)
}

// splitScan splits the span of a scan over a key's subkeys in two. known is the part at the start of the scan for which
// the workspace has cached all subkeys. rest is the remainder, which a local replica or a fetch must supply. A
// descending scan (down) starts at span.End. Either part may be empty.
func (k *cachedKey) splitScan(span engine.Span, down bool) (known, rest engine.Span) {
	if down {
		border := span.End
		i := sort.Search(len(k.covered), func(i int) bool { return bytes.Compare(k.covered[i].End, border) >= 0 })
		if i < len(k.covered) && bytes.Compare(k.covered[i].Start, border) < 0 {
			border = slices.MaxFunc([][]byte{k.covered[i].Start, span.Start}, bytes.Compare)
		}
		return engine.Span{Start: border, End: span.End}, engine.Span{Start: span.Start, End: border}
	}
	border := span.Start
	if c := k.coverOf(border); c != nil {
		border = slices.MinFunc([][]byte{c.End, span.End}, bytes.Compare)
	}
	return engine.Span{Start: span.Start, End: border}, engine.Span{Start: border, End: span.End}
}

// coverOf returns the covered span that contains a key, or nil.
func (k *cachedKey) coverOf(key []byte) *engine.Span {
	i := sort.Search(len(k.covered), func(i int) bool { return bytes.Compare(k.covered[i].End, key) > 0 })
	if i < len(k.covered) && k.covered[i].Contains(key) {
		return &k.covered[i]
	}
	return nil
}

// CachedBytes returns the approximate size of the keys and listings that the workspace holds.
func (w *Workspace) CachedBytes() int {
	c := &w.cache
	if c.bytes == 0 {
		for _, k := range c.keys {
			c.bytes += len(k.id.Key) + len(k.data) + k.subkeyBytes
		}
	}
	n := c.bytes
	for _, a := range w.needs.answers {
		n += len(a.Page.Keys)
	}
	return n
}

// Revision returns the revision of a key in the workspace's cache; zero if the key is cached as absent. known is false
// if the key is not cached, was only read from a local replica, or has a write whose commit is pending.
func (w *Workspace) Revision(key kv.UsedKey) (revision katakv.Revision, known bool) {
	k := w.cache.keys[key]
	if known = k != nil && !k.pending && !k.local; known && k.record != nil {
		revision = k.revision
	}
	return revision, known
}

// read returns the state that a key had before the open group of cross-shard commands, and adds the key to the read set
// that the commit validates. Later reads in the group return the same state, so all its commands see one version. It
// returns nil if the key has to be fetched from its leader.
func (w *Workspace) read(id kv.UsedKey, engineKey []byte) (*cachedKey, error) {
	if r := w.group.byKey[id]; r != nil {
		return r.key, nil
	}
	k, err := w.newest(id, engineKey)
	if k == nil || err != nil {
		return nil, err
	}
	if k.local {
		w.group.localBytes += len(k.data)
	}
	r := &keyRead{key: k}
	w.cache.keys[id], w.group.byKey[id], w.group.reads = k, r, append(w.group.reads, r)
	// The engine key of a subkey has the value's creation revision but not the client's key, so reads need this map.
	if k.record != nil && k.record.Creation != 0 {
		w.cache.owners[k.value()] = k
	}
	return k, nil
}

// newest chooses the state of a key on which cross-shard commands run: the one in the workspace's cache or the one in a
// local replica, whichever seems newer. It returns nil if there is neither. A stale choice is safe, because the commit
// validates the revision, but it costs a retry.
func (w *Workspace) newest(id kv.UsedKey, engineKey []byte) (*cachedKey, error) {
	k := w.cache.keys[id]
	// No replica can have the workspace's own uncommitted write.
	if k != nil && k.pending {
		return k, nil
	}
	// Other clients may have changed a key that has been unused for this long. One without its data is useless.
	if k != nil && (k.keptAt != 0 && w.run.now-k.keptAt > keptFor || k.record != nil && k.data == nil) {
		delete(w.cache.keys, id)
		k = nil
	}
	local, err := w.readLocal(id, engineKey)
	switch {
	case local == nil || err != nil:
		return k, err
	case k == nil, local.revision > k.revision:
		return local, nil
	// At the same revision the replica is better, because it has all subkeys. A fresh local read also replaces an
	// earlier one, unless subkeys were fetched for that.
	case k.record != nil && local.revision == k.revision, k.local && k.fetches == 0:
		return local, nil
	}
	return k, nil
}

// readLocal reads a key for a cross-shard command from this node's replica of its shard, which saves a fetch from the
// leader. The replica may be stale: the commit validates the revision. It returns nil if there is no replica. For a
// corrupt record it also returns nil, so that the key is fetched from the leader.
func (w *Workspace) readLocal(id kv.UsedKey, engineKey []byte) (*cachedKey, error) {
	if w.run.local == nil {
		return nil, nil
	}
	replica := w.run.local(layout.SlotOf(engineKey))
	if replica == nil {
		return nil, nil
	}
	data, err := replica.Get(engineKey)
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return nil, fmt.Errorf("read the local replica: %w", err)
	}
	k, damage := newCachedKey(id, data)
	if damage != nil {
		return nil, nil //nolint:nilerr // the fetch reports the damage if the leader has it too
	}
	k.local, k.replica, k.run = true, replica, w.cache.runs
	return k, nil
}

// replicaOf returns a local replica from which the uncached subkeys of k may be read, or nil if they must be fetched
// from the leader. The answer is remembered for the current call of Execute, since a replica's snapshot is valid only
// that long.
func (w *Workspace) replicaOf(k *cachedKey) (engine.Reader, error) {
	if k.run == w.cache.runs {
		return k.replica, nil
	}
	local, err := w.readLocal(k.id, layout.AppendRecordKey(nil, k.id.DB, []byte(k.id.Key)))
	k.replica, k.run = nil, w.cache.runs
	// The replica must hold the same value, but may lag as far as k.base: the cache has all changes since that
	// revision.
	if local != nil && local.record != nil && local.record.Creation == k.record.Creation &&
		k.base <= local.revision && local.revision <= k.revision {
		k.replica = local.replica
	}
	return k.replica, err
}

// host stands in for the engine below a workspace's sandbox. It reports data that is not available yet as absent, and
// queues a fetch for it. The run continues, so that one round of requests covers many keys, but its result is
// discarded.
type host struct{ *Workspace }

// GetShared implements [engine.Reader] for the sandbox in which cross-shard commands run. It returns a record or subkey
// from the workspace's cache or a local replica. All other engine keys count as absent. A record that must be fetched
// first is reported as absent too, and the run is marked as incomplete. The run continues to discover further keys, and
// is repeated after the fetch.
func (w host) GetShared(key []byte) ([]byte, error) {
	if layout.IsSubkey(key) {
		return w.subkey(key)
	}
	if !layout.IsRecordKey(key) {
		return nil, engine.ErrNotFound
	}
	database, client, err := layout.SplitRecordKey(key)
	if err != nil {
		return nil, err
	}
	id := keyOf(database, client)
	switch k, err := w.read(id, key); {
	case err != nil:
		return nil, err
	case k == nil:
		w.miss(id, nil)
	case k.record == nil:
	case k.data == nil:
		return k.replica.Get(key)
	default:
		data := k.data
		if w.group.localBytes > maxLocalBytes && k.local && k.run == w.cache.runs && !k.record.MayHaveSubkeys() {
			k.data, k.record.Payload = nil, nil
		}
		return data, nil
	}
	return nil, engine.ErrNotFound
}

// Get implements [engine.Reader].
func (w host) Get(key []byte) ([]byte, error) {
	value, err := w.GetShared(key)
	return bytes.Clone(value), err
}

// subkey reads one subkey for a cross-shard command, from the workspace's cache or else from a local replica. If
// neither can answer, it queues a fetch from the leader, marks the run as incomplete, and reports the subkey as absent.
// The run is repeated after the fetch.
func (w host) subkey(key []byte) ([]byte, error) {
	of, name := layout.SplitSubkey(key)
	k := w.cache.owners[of]
	// Without an owner, the value was not read from a shard, and all its subkeys are among the sandbox's own writes.
	if k == nil || !k.record.MayHaveSubkeys() {
		return nil, engine.ErrNotFound
	}
	if k.subkeys != nil {
		if p, ok := k.subkeys.Get(subkeytree.Subkey{Key: key}); ok && p.Present {
			return p.Value, nil
		} else if ok {
			return nil, engine.ErrNotFound
		}
	}
	// The cache has all subkeys of a covered span, so this one does not exist.
	if k.coverOf(key) != nil {
		return nil, engine.ErrNotFound
	}
	switch replica, err := w.replicaOf(k); {
	case err != nil:
		return nil, err
	case replica != nil:
		return replica.Get(key)
	}
	w.miss(k.id, k).addSubkey(name)
	return nil, engine.ErrNotFound
}

// Scan implements [engine.Reader].
func (w host) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return w.scan(span, false, visit)
}

// ScanDown implements [engine.Reader].
func (w host) ScanDown(span engine.Span, visit func(key, value []byte) bool) error {
	return w.scan(span, true, visit)
}

// scan visits the subkeys of one value in a span, for a cross-shard command. It serves the start of the scan from the
// workspace's cache, and the rest from a local replica, overlaid by the cached changes. Without a usable replica it
// queues a fetch of the rest and aborts the run, which is repeated after the fetch.
func (w host) scan(span engine.Span, down bool, visit func(key, value []byte) bool) error {
	if !layout.IsSubkey(span.Start) || len(span.Start) < layout.CreationBytes {
		return nil
	}
	of, _ := layout.SplitSubkey(span.Start)
	k := w.cache.owners[of]
	if k == nil || !k.record.MayHaveSubkeys() {
		return nil
	}
	known, rest := k.splitScan(span, down)
	// The cost of the scan so far sizes the next fetch, so the fetches of a long scan grow geometrically.
	read := 0
	counted := func(key, value []byte) bool {
		read += len(key) + len(value) + kv.FetchSubkeyCost
		return visit(key, value)
	}
	cached := k.merge(known, down, counted)
	if err := cached.Run(nil); cached.Stopped || bytes.Equal(rest.Start, rest.End) {
		return err
	}
	replica, err := w.replicaOf(k)
	switch {
	case err != nil:
	case replica != nil:
		err = k.merge(rest, down, visit).Run(replica, rest)
	default:
		w.miss(k.id, k).addWalk(of.Span(), rest, down, read)
		w.abortRun()
	}
	return err
}

// abortRun aborts the running command or script because data is missing. Its writes are rolled back, and Execute
// reports it as incomplete.
func (w *Workspace) abortRun() {
	w.run.incomplete = true
	w.sandbox.Tx().Refuse(errIncomplete)
}

// merge returns an iteration over the cached subkeys in a span.
func (k *cachedKey) merge(span engine.Span, down bool, visit func(key, value []byte) bool) *subkeytree.Merge {
	cursors := []*subkeytree.Cursor{subkeytree.NewCursor(k.subkeys, span, down)}
	return &subkeytree.Merge{Down: down, Cursors: cursors, Visit: visit}
}

// forgetRange applies the workspace's own deletion of a range of subkeys to its cache of a key: it marks the cached
// subkeys in the span as absent. A lagging replica would still return the uncached ones. So base is set to MaxRevision,
// which rules out all local replicas until [Workspace.Committed] lowers it to the revision of the deletion.
func (k *cachedKey) forgetRange(span engine.Span) {
	if k.base = katakv.MaxRevision; k.subkeys == nil {
		return
	}
	// The tree must not be modified during its iteration.
	var deleted [][]byte
	start, end := subkeytree.Subkey{Key: span.Start}, subkeytree.Subkey{Key: span.End}
	k.subkeys.AscendRange(start, end, func(p subkeytree.Subkey) bool {
		deleted = append(deleted, p.Key)
		return true
	})
	for _, key := range deleted {
		k.putSubkey(key, nil, false)
	}
}
