package tracking

import (
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// MaxKeys is how many keys Redis tracks by default. Each further key invalidates another one.
	MaxKeys = 1_000_000
	// By default a table takes up to 1/memoryShare of the node's memory. A key of the usual length, with a few readers,
	// takes about keyBytes.
	memoryShare, keyBytes = 8, 512
)

// DefaultMaxKeys returns how many keys a node with so many bytes of memory tracks by default.
func DefaultMaxKeys(memoryBytes int64) int {
	return int(min(memoryBytes/memoryShare/keyBytes, MaxKeys))
}

// Client is a connection with a client-side cache. The order in which several clients are notified is unspecified.
type Client interface {
	// Invalidate says that keys have changed; nil: any key may have.
	Invalidate(keys []string)
}

// Listener gets the reports themselves, for watches.
type Listener interface {
	// Written passes a report that continues its shard's previous one. The report is valid only during the call.
	Written(w *wire.Written)
	// Lost says that any key of a shard may have changed without a report.
	Lost(shard katakv.ShardID)
}

// Table holds the keys that the clients of a node may have in their caches.
type Table struct {
	mu sync.Mutex
	// tracked has the clients that have read a key since it was last reported. Databases may have keys of the same
	// name, in different shards.
	tracked map[place]*trackedKey
	// places lists the keys of tracked, and next is the eviction cursor in it. Code that removes several keys iterates
	// backward over this list, not over the map, so that the same events always leave the same order.
	places  []place
	next    int
	shards  map[katakv.ShardID]*position
	clients map[Client]struct{}
	// prefixes has the clients in broadcast mode (BCAST), which are notified of all keys with one of their prefixes.
	prefixes  map[Client][]string
	listeners []Listener
	maxKeys   int
	// mark counts the reports received.
	mark Mark
}

// place identifies a key by its shard and name.
type place struct {
	shard katakv.ShardID
	key   string
}

// trackedKey has the readers of a key. at is its position in places.
type trackedKey struct {
	readers map[Client]reading
	at      int
}

// reading says how the next reports of a key affect one of its readers.
type reading struct {
	// served is the index of the newest state in which the client may have read the key. Reports up to there invalidate
	// the key, but it stays tracked.
	served katakv.Index
	// ownWrite is as in [Read].
	ownWrite katakv.Index
}

// after decides what a reported write of the key, at a log index, means for one client that has cached it: whether the
// client gets an invalidation, and whether the key stays tracked.
//
// The client's own write (NOLOOP) ends the tracking silently. Any other write invalidates. Tracking then normally ends,
// as in Redis. It continues if the client's read may already have included that write, so that the client may still
// cache the value, or if the report of its own write is yet to come.
func (r reading) after(index katakv.Index) (invalidate, stillTracked bool) {
	if r.ownWrite != 0 && index >= r.ownWrite {
		return false, false
	}
	return true, index <= r.served || r.ownWrite != 0
}

// Tracked is the value of [Read.Served] for a key that was tracked until [Table.Suspend]: the client has missed no
// report before [Read.Began].
const Tracked katakv.Index = math.MaxUint64

// Read describes how a client has read a key.
type Read struct {
	// Began is what [Table.Mark] returned before the read was sent.
	Began Mark
	// Served is the applied index of the replica when it answered. A stale replica may be behind the reports. A leader
	// may have evaluated the read in an earlier state, so a report that arrives after Began always counts.
	Served katakv.Index
	// OwnWrite is the index at which the client itself has written the key afterwards, with NOLOOP; zero: it has not.
	// The report of that write ends the tracking without an invalidation.
	OwnWrite katakv.Index
}

// position is where the last report of a shard ended, who sent it and when, with the shard's recent reports.
type position struct {
	leader katakv.NodeID
	term   katakv.Term
	index  katakv.Index
	heard  time.Duration
	history
}

// New returns an empty table for up to maxKeys keys.
func New(maxKeys int) *Table {
	return &Table{
		tracked: make(map[place]*trackedKey), shards: make(map[katakv.ShardID]*position),
		clients: make(map[Client]struct{}), prefixes: make(map[Client][]string), maxKeys: maxKeys,
	}
}

// Add registers a client for invalidations: of the keys that it reads or, if prefixes is not nil (BCAST), of all keys
// with one of the prefixes. It replaces the client's earlier prefixes.
func (t *Table) Add(c Client, prefixes []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clients[c] = struct{}{}
	if delete(t.prefixes, c); prefixes != nil {
		t.prefixes[c] = prefixes
	}
}

// Remove unregisters a tracking client, and returns the keys that it may have in its cache. It scans all tracked keys.
func (t *Table) Remove(c Client) (keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.clients, c)
	delete(t.prefixes, c)
	for _, at := range slices.Backward(t.places) {
		if _, has := t.tracked[at].readers[c]; has {
			keys = append(keys, at.key)
			t.forget(c, at)
		}
	}
	t.forgetUnwantedShards()
	return keys
}

// AddListener registers a listener.
func (t *Table) AddListener(l Listener) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.listeners = append(t.listeners, l)
}

// RemoveListener unregisters a listener.
func (t *Table) RemoveListener(l Listener) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.listeners = slices.DeleteFunc(t.listeners, func(other Listener) bool { return other == l })
	t.forgetUnwantedShards()
}

// WantsReports reports whether the table has clients or listeners.
func (t *Table) WantsReports() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.wantsReports()
}

func (t *Table) wantsReports() bool { return len(t.clients)+len(t.listeners) > 0 }

// forgetUnwantedShards drops the shards' positions if their reports are ignored from now on, and so would become stale.
func (t *Table) forgetUnwantedShards() {
	if !t.wantsReports() {
		clear(t.shards)
	}
}

// Statistics are what INFO shows.
type Statistics struct {
	// Items may be in the caches of clients, of so many Keys.
	Keys, Items, Prefixes int
}

// Statistics counts the tracked keys, their readers and the broadcast prefixes, for INFO. It scans all keys.
func (t *Table) Statistics() Statistics {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := Statistics{Keys: len(t.tracked)}
	for _, n := range t.tracked {
		s.Items += len(n.readers)
	}
	for _, prefixes := range t.prefixes {
		s.Prefixes += len(prefixes)
	}
	return s
}

// Clients returns how many clients have caches.
func (t *Table) Clients() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.clients)
}

// Covers reports whether the leaders of all these shards report what they write.
func (t *Table) Covers(shards []katakv.ShardID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(shards, func(shard katakv.ShardID) bool { return t.shards[shard] == nil })
}

// Mark returns the current position in the sequence of reports. Call it before a read is sent.
func (t *Table) Mark() Mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mark
}

// Track registers a key that a client has just read and may cache. A write may have been reported while the read was in
// flight, when the key was not tracked yet, so Track replays the shard's recent reports. It invalidates the key at once
// if one of them names the key, if they do not reach back far enough, or if the shard's leader does not report.
func (t *Table) Track(c Client, shard katakv.ShardID, key string, read Read) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.shards[shard]
	if p == nil {
		c.Invalidate([]string{key})
		return
	}
	r, tracked := reading{served: read.Served, ownWrite: read.OwnWrite}, true
	// Tracked is only a marker. Used as an index, it would keep the key tracked after every invalidation.
	if read.Served == Tracked {
		r.served = 0
	}
	missed, complete := p.since(read)
	stale := !complete
	for i := 0; i < len(missed) && tracked; i++ {
		if missed[i].containsKey([]byte(key)) {
			var invalidate bool
			invalidate, tracked = r.after(missed[i].index)
			stale = stale || invalidate
		}
	}
	if stale {
		c.Invalidate([]string{key})
	}
	if tracked {
		t.addReader(c, place{shard, key}, r)
	}
}

// addReader records that a client may have cached a key. For a new key in a full table, it first evicts another. Of
// several reads by one client, the highest served index is kept, because the client may have cached any of them.
func (t *Table) addReader(c Client, at place, r reading) {
	n := t.tracked[at]
	if n == nil {
		t.evictFor(1)
		n = &trackedKey{readers: make(map[Client]reading, 1), at: len(t.places)}
		t.tracked[at], t.places = n, append(t.places, at)
	}
	r.served = max(r.served, n.readers[c].served)
	n.readers[c] = r
}

// Suspend stops tracking a key for a client with NOLOOP that is about to write it, and reports whether it was tracked.
// If so, call [Table.Track] once the outcome of the write is known, with a mark from before this call.
func (t *Table) Suspend(c Client, shard katakv.ShardID, key string) (tracked bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := place{shard, key}
	if n := t.tracked[at]; n != nil {
		_, tracked = n.readers[c]
		t.forget(c, at)
	}
	return tracked
}

// evictFor makes space for more new keys in the table. It evicts keys round-robin, and invalidates each in its readers'
// caches, because they would not be notified of its next write.
func (t *Table) evictFor(more int) {
	for len(t.tracked) > 0 && len(t.tracked)+more > t.maxKeys {
		t.next = (t.next + 1) % len(t.places)
		at := t.places[t.next]
		for c := range t.tracked[at].readers {
			c.Invalidate([]string{at.key})
		}
		t.drop(at)
	}
}

// MaxKeys returns how many keys may be tracked.
func (t *Table) MaxKeys() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.maxKeys
}

// SetMaxKeys changes how many keys are tracked.
func (t *Table) SetMaxKeys(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxKeys = n
	t.evictFor(0)
}

func (t *Table) forget(c Client, at place) {
	if n := t.tracked[at]; n != nil {
		if delete(n.readers, c); len(n.readers) == 0 {
			t.drop(at)
		}
	}
}

// drop removes a key from the table without notifying its readers. The last element of t.places moves into the gap, so
// the removal takes constant time.
func (t *Table) drop(at place) {
	n := t.tracked[at]
	if n == nil {
		return
	}
	last := len(t.places) - 1
	t.places[n.at] = t.places[last]
	t.tracked[t.places[last]].at = n.at
	t.places[last] = place{}
	t.places = t.places[:last]
	delete(t.tracked, at)
}

// invalidateKey handles a leader's report that a key was written at or before a log index. It sends an invalidation to
// the clients that have cached the key, and stops tracking it for them, as [reading.after] decides for each.
func (t *Table) invalidateKey(at place, index katakv.Index) {
	n := t.tracked[at]
	if n == nil {
		return
	}
	for c, r := range n.readers {
		invalidate, tracked := r.after(index)
		if invalidate {
			c.Invalidate([]string{at.key})
		}
		if !tracked {
			t.forget(c, at)
		}
	}
}

// Report handles the reports of a leader's node, in order.
func (t *Table) Report(from katakv.NodeID, reports []wire.Written, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range reports {
		t.report(from, &reports[i], now)
	}
}

// report applies one leader's report of written keys to the clients' caches. If the report continues the shard's
// previous one, only the keys that it names are invalidated. Otherwise writes may have gone unreported: it is the
// shard's first report, the leader has changed, or a report was lost. Then, and if the report says that any key may
// have changed, all keys of the shard are invalidated.
func (t *Table) report(from katakv.NodeID, w *wire.Written, now time.Duration) {
	if !t.wantsReports() {
		return
	}
	t.mark++
	// A restarted history counts this report as evicted, so that reads still in flight are invalidated too.
	p, restarted := t.shards[w.Shard], history{forgotten: report{mark: t.mark, index: w.Index}}
	switch {
	case p != nil && w.Term < p.term:
		return // from a leader that was replaced
	case p == nil:
		p = &position{history: restarted}
		t.shards[w.Shard] = p
		t.invalidateShard(w.Shard)
	case w.Term != p.term || w.After != p.index || from != p.leader || w.All:
		p.history = restarted
		t.invalidateShard(w.Shard)
	case len(t.clients) == 0: // listeners need no history
		p.history = restarted
		t.notifyListeners(w)
	default:
		t.notifyListeners(w)
		w.EachKey(func(key []byte) { t.invalidateKey(place{w.Shard, string(key)}, w.Index) })
		t.notifyPrefixes(w)
		p.add(t.mark, w)
	}
	p.leader, p.term, p.index, p.heard = from, w.Term, w.Index, now
}

func (t *Table) notifyListeners(w *wire.Written) {
	for _, l := range t.listeners {
		l.Written(w)
	}
}

// notifyPrefixes sends the written keys of a report to the clients in broadcast mode (BCAST): one invalidation message
// for each matching prefix, without duplicate keys.
func (t *Table) notifyPrefixes(w *wire.Written) {
	for c, prefixes := range t.prefixes {
		for _, prefix := range prefixes {
			var keys []string
			w.EachKey(func(key []byte) {
				if strings.HasPrefix(string(key), prefix) && !slices.Contains(keys, string(key)) {
					keys = append(keys, string(key))
				}
			})
			if keys != nil {
				c.Invalidate(keys)
			}
		}
	}
}

// invalidateShard invalidates all cached keys of a shard, when it is unknown which of them were written. As Redis does
// for a flush, it sends one message without keys, which empties the whole cache, to each client that has read a key of
// the shard. All clients in broadcast mode get it too, since their prefixes may match any key.
func (t *Table) invalidateShard(shard katakv.ShardID) {
	concerned := make(map[Client]struct{})
	for _, at := range slices.Backward(t.places) {
		if at.shard != shard {
			continue
		}
		for c := range t.tracked[at].readers {
			concerned[c] = struct{}{}
			t.forget(c, at)
		}
	}
	for c := range t.prefixes {
		concerned[c] = struct{}{}
	}
	for c := range concerned {
		c.Invalidate(nil)
	}
	for _, l := range t.listeners {
		l.Lost(shard)
	}
}

// InvalidateAll tells all clients to empty their caches. Their keys stay tracked.
func (t *Table) InvalidateAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.clients {
		c.Invalidate(nil)
	}
}

// Tick invalidates the keys of shards whose leaders have stopped reporting.
func (t *Table) Tick(now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, shard := range slices.Sorted(maps.Keys(t.shards)) {
		if now-t.shards[shard].heard > Silence {
			delete(t.shards, shard)
			t.invalidateShard(shard)
		}
	}
}
