package loader

import (
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// readersPerCall is how many goroutines read ahead for one batch at most, so that the next batch finds some.
	readersPerCall = 32
	// maxAheadBytes is how much one call reads at most. Every connection may make one at the same time, and the cache
	// of values must still have the records when they are used.
	maxAheadBytes = 1 << 20
)

// Source is the engine from which records are read ahead.
type Source interface {
	engine.Loader
	// Uncached returns the keys whose values are not cached. It overwrites the slice.
	Uncached(keys [][]byte) [][]byte
	// EndReadAhead reports how many keys a batch had, cached or not.
	EndReadAhead(keys int)
}

// ReadAhead loads the values of keys in parallel, so that the commands of a batch need not wait for one after the
// other. It may omit any key, and overwrites the slice. No read is under way when it returns.
//
// The caller reads too, and waits only for helpers that have begun. So a goroutine of the loader may call it.
func (l *Loader) ReadAhead(from Source, keys [][]byte) {
	defer from.EndReadAhead(len(keys))
	keys = from.Uncached(keys)
	if len(keys) == 0 {
		return
	}
	call := &aheadCall{from: from, keys: keys}
	share := maxReaders / int(l.aheadCalls.Add(1))
	defer l.aheadCalls.Add(-1)
	for range min(len(keys), share, readersPerCall) - 1 {
		l.Go(call.help)
	}
	call.work()
	call.open.Lock() // for good, which turns away the helpers that are still queued
}

// aheadCall is a call of ReadAhead. The caller and its helpers each take the next key.
type aheadCall struct {
	from         Source
	keys         [][]byte
	taken, bytes atomic.Int64
	// open is held for reading by each helper that works.
	open sync.RWMutex
}

func (c *aheadCall) help() {
	if !c.open.TryRLock() {
		return
	}
	defer c.open.RUnlock()
	c.work()
}

// work loads keys until none is left, the call has read enough, or reads no longer wait for the disk.
func (c *aheadCall) work() {
	for c.bytes.Load() < maxAheadBytes && c.from.WaitsForDisk() {
		next := c.taken.Add(1) - 1
		if next >= int64(len(c.keys)) {
			return
		}
		value, _ := c.from.Loading().GetShared(c.keys[next]) // the real read will meet an error too
		c.bytes.Add(int64(len(c.keys[next]) + len(value)))
	}
}
