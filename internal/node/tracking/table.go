package tracking

import (
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/caches"
	"github.com/katakv/katakv/internal/raft/wire"
)

// MaxKeys is how many keys a table notes by default.
const MaxKeys = caches.MaxKeys

// Client is told which keys have changed.
type Client = caches.Client

// Table is [caches.Keys] with a lock. Its methods do what those do that have their names.
type Table struct {
	mu   sync.Mutex
	keys *caches.Keys
}

// New returns an empty table for up to so many keys.
func New(maxKeys int) *Table { return &Table{keys: caches.New(maxKeys)} }

// Add adds a client.
func (t *Table) Add(c Client, prefixes []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys.Add(c, prefixes)
}

// Remove forgets a client.
func (t *Table) Remove(c Client) (keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keys.Remove(c)
}

// Statistics goes through all keys.
func (t *Table) Statistics() caches.Statistics {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keys.Statistics()
}

// Clients returns how many clients have switched CLIENT TRACKING on.
func (t *Table) Clients() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keys.Clients()
}

// Covers reports whether the leaders of all these shards report what they write.
func (t *Table) Covers(shards []katakv.ShardID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keys.Covers(shards)
}

// Mark returns the current position in the sequence of reports.
func (t *Table) Mark() caches.Mark {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keys.Mark()
}

// Track tracks a key that a client has read.
func (t *Table) Track(c Client, shard katakv.ShardID, key string, read caches.Read) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys.Track(c, shard, key, read)
}

// Suspend stops tracking a key for a client that is about to write it.
func (t *Table) Suspend(c Client, shard katakv.ShardID, key string) (tracked bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.keys.Suspend(c, shard, key)
}

// SetMaxKeys changes how many keys the table notes.
func (t *Table) SetMaxKeys(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys.SetMaxKeys(n)
}

// Report takes reports of a leader.
func (t *Table) Report(from katakv.NodeID, reports []wire.Written, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range reports {
		t.keys.Report(from, &reports[i], now)
	}
}

// InvalidateAll tells all clients to empty their caches.
func (t *Table) InvalidateAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys.InvalidateAll()
}

// Tick takes the keys of silent leaders for changed.
func (t *Table) Tick(now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.keys.Tick(now)
}
