package caches

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// MaxKeys is how many keys a node notes, as many as Redis by default. For a further key another one counts as changed.
const MaxKeys = 1_000_000

// Client is told which keys have changed. In which order several clients are told is left open.
type Client interface {
	// Invalidate says that keys have changed; nil: any key may have.
	Invalidate(keys []string)
}

// Keys are the keys that the clients of a node may have in their caches.
type Keys struct {
	// noted has the clients that have read a key since it was last reported. Databases may have keys of the same name,
	// in different shards.
	noted map[place]*note
	// places are those of noted, and the next one to be forgotten if there are too many. Whoever removes some goes
	// backward over this list, not over the map: so the same events always leave the same order.
	places  []place
	next    int
	shards  map[katakv.ShardID]*position
	clients map[Client]struct{}
	// prefixes has the clients that want to hear of all keys with some beginning.
	prefixes map[Client][]string
	maxKeys  int
	// mark counts the reports received.
	mark Mark
}

// place is where a key lies.
type place struct {
	shard katakv.ShardID
	key   string
}

// note has the readers of a key. at is its position in places.
type note struct {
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

// after returns what a report of the key at an index means for the reader.
func (r reading) after(index katakv.Index) (invalidate, stillTracked bool) {
	if r.ownWrite != 0 && index >= r.ownWrite {
		return false, false
	}
	return true, index <= r.served || r.ownWrite != 0
}

// Tracked is the value of [Read.Served] for a key that was tracked until [Keys.Suspend]: the client has missed no
// report before [Read.Began].
const Tracked katakv.Index = math.MaxUint64

// Read describes how a client has read a key.
type Read struct {
	// Began is what [Keys.Mark] returned before the read was sent.
	Began Mark
	// Served is the applied index of the replica when it answered. A stale replica may be behind the reports. A leader
	// may have evaluated the read in an earlier state, so a report that arrives after Began always counts.
	Served katakv.Index
	// OwnWrite is the index at which the client itself has written the key afterwards, with NOLOOP; zero: it has not.
	// The report of that write ends the tracking without an invalidation.
	OwnWrite katakv.Index
}

// position is the last report of a shard.
type position struct {
	leader katakv.NodeID
	term   katakv.Term
	index  katakv.Index
	heard  time.Duration
	history
}

// New returns no keys yet, and has room for so many.
func New(maxKeys int) *Keys {
	return &Keys{
		noted: make(map[place]*note), shards: make(map[katakv.ShardID]*position),
		clients: make(map[Client]struct{}), prefixes: make(map[Client][]string), maxKeys: maxKeys,
	}
}

// Add adds a client. It hears of the keys that it reads, or of all keys that begin with one of the prefixes.
func (k *Keys) Add(c Client, prefixes []string) {
	k.clients[c] = struct{}{}
	if delete(k.prefixes, c); prefixes != nil {
		k.prefixes[c] = prefixes
	}
}

// Remove forgets a client, and returns the keys that it may have in its cache. That costs more, the more keys there
// are.
func (k *Keys) Remove(c Client) (keys []string) {
	delete(k.clients, c)
	delete(k.prefixes, c)
	for _, at := range slices.Backward(k.places) {
		if _, has := k.noted[at].readers[c]; has {
			keys = append(keys, at.key)
			k.forget(c, at)
		}
	}
	if len(k.clients) == 0 {
		clear(k.shards)
	}
	return keys
}

// Statistics are what INFO shows.
type Statistics struct {
	// Items may be in the caches of clients, of so many Keys.
	Keys, Items, Prefixes int
}

// Statistics goes through all keys.
func (k *Keys) Statistics() Statistics {
	s := Statistics{Keys: len(k.noted)}
	for _, n := range k.noted {
		s.Items += len(n.readers)
	}
	for _, prefixes := range k.prefixes {
		s.Prefixes += len(prefixes)
	}
	return s
}

// Clients returns how many clients have caches.
func (k *Keys) Clients() int { return len(k.clients) }

// Covers reports whether the leaders of all these shards report what they write.
func (k *Keys) Covers(shards []katakv.ShardID) bool {
	return !slices.ContainsFunc(shards, func(shard katakv.ShardID) bool { return k.shards[shard] == nil })
}

// Mark returns the current position in the sequence of reports. Call it before a read is sent.
func (k *Keys) Mark() Mark { return k.mark }

// Track tracks a key that a client has read. It invalidates the key at once if it may have been written since, or if
// the leader does not report its writes.
func (k *Keys) Track(c Client, shard katakv.ShardID, key string, read Read) {
	p := k.shards[shard]
	if p == nil {
		c.Invalidate([]string{key})
		return
	}
	r, tracked := reading{served: read.Served, ownWrite: read.OwnWrite}, true
	if read.Served == Tracked {
		r.served = 0
	}
	missed, complete := p.since(read)
	stale := !complete
	for i := 0; i < len(missed) && tracked; i++ {
		if missed[i].names([]byte(key)) {
			var invalidate bool
			invalidate, tracked = r.after(missed[i].index)
			stale = stale || invalidate
		}
	}
	if stale {
		c.Invalidate([]string{key})
	}
	if tracked {
		k.note(c, place{shard, key}, r)
	}
}

// note adds a reader of a key.
func (k *Keys) note(c Client, at place, r reading) {
	n := k.noted[at]
	if n == nil {
		k.makeRoom(1)
		n = &note{readers: make(map[Client]reading, 1), at: len(k.places)}
		k.noted[at], k.places = n, append(k.places, at)
	}
	r.served = max(r.served, n.readers[c].served)
	n.readers[c] = r
}

// Suspend stops tracking a key for a client with NOLOOP that is about to write it, and reports whether it was tracked.
// If so, call [Keys.Track] once the outcome of the write is known, with a mark from before this call.
func (k *Keys) Suspend(c Client, shard katakv.ShardID, key string) (tracked bool) {
	at := place{shard, key}
	if n := k.noted[at]; n != nil {
		_, tracked = n.readers[c]
		k.forget(c, at)
	}
	return tracked
}

// makeRoom forgets keys until there is room for more.
func (k *Keys) makeRoom(more int) {
	for len(k.noted) > 0 && len(k.noted)+more > k.maxKeys {
		k.next = (k.next + 1) % len(k.places)
		at := k.places[k.next]
		for c := range k.noted[at].readers {
			c.Invalidate([]string{at.key})
		}
		k.drop(at)
	}
}

// SetMaxKeys changes how many keys are noted.
func (k *Keys) SetMaxKeys(n int) {
	k.maxKeys = n
	k.makeRoom(0)
}

func (k *Keys) forget(c Client, at place) {
	if n := k.noted[at]; n != nil {
		if delete(n.readers, c); len(n.readers) == 0 {
			k.drop(at)
		}
	}
}

// drop removes a key. The last one takes its position.
func (k *Keys) drop(at place) {
	n := k.noted[at]
	if n == nil {
		return
	}
	last := len(k.places) - 1
	k.places[n.at] = k.places[last]
	k.noted[k.places[last]].at = n.at
	k.places[last] = place{}
	k.places = k.places[:last]
	delete(k.noted, at)
}

// changed handles the report that a key was written up to an index.
func (k *Keys) changed(at place, index katakv.Index) {
	n := k.noted[at]
	if n == nil {
		return
	}
	for c, r := range n.readers {
		invalidate, tracked := r.after(index)
		if invalidate {
			c.Invalidate([]string{at.key})
		}
		if !tracked {
			k.forget(c, at)
		}
	}
}

// Report takes a report of a leader.
func (k *Keys) Report(from katakv.NodeID, w *wire.Written, now time.Duration) {
	if len(k.clients) == 0 {
		return
	}
	k.mark++
	p, restarted := k.shards[w.Shard], history{forgotten: report{mark: k.mark, index: w.Index}}
	switch {
	case p != nil && w.Term < p.term:
		return // from a leader that was replaced
	case p == nil:
		p = &position{history: restarted}
		k.shards[w.Shard] = p
		k.lose(w.Shard)
	case w.Term != p.term || w.After != p.index || from != p.leader || w.All:
		p.history = restarted
		k.lose(w.Shard)
	default:
		w.EachKey(func(key []byte) { k.changed(place{w.Shard, string(key)}, w.Index) })
		k.broadcast(w)
		p.add(k.mark, w)
	}
	p.leader, p.term, p.index, p.heard = from, w.Term, w.Index, now
}

// broadcast tells the clients of prefixes which keys have changed: once for each prefix.
func (k *Keys) broadcast(w *wire.Written) {
	for c, prefixes := range k.prefixes {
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

// lose takes all keys of a shard for changed. As Redis does when all keys are deleted, it tells each client once, and
// names none.
func (k *Keys) lose(shard katakv.ShardID) {
	concerned := make(map[Client]struct{})
	for _, at := range slices.Backward(k.places) {
		if at.shard != shard {
			continue
		}
		for c := range k.noted[at].readers {
			concerned[c] = struct{}{}
			k.forget(c, at)
		}
	}
	for c := range k.prefixes {
		concerned[c] = struct{}{}
	}
	for c := range concerned {
		c.Invalidate(nil)
	}
}

// InvalidateAll tells all clients to empty their caches. Their keys stay tracked.
func (k *Keys) InvalidateAll() {
	for c := range k.clients {
		c.Invalidate(nil)
	}
}

// Tick takes the keys of silent leaders for changed.
func (k *Keys) Tick(now time.Duration) {
	for _, shard := range slices.Sorted(maps.Keys(k.shards)) {
		if now-k.shards[shard].heard > Silence {
			delete(k.shards, shard)
			k.lose(shard)
		}
	}
}
