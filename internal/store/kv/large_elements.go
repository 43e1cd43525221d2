package kv

import (
	"hash/crc32"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// largeElementBytes is the size from which the blocks with a subkey take more memory than a small read may hold.
	largeElementBytes = 128 << 10
	// loadedBlocks is how many such blocks a read is expected to load at a time: each table of the engine may have a
	// version of the subkey.
	loadedBlocks = 2
	// largeCollections is the number of places in [LargeElements]. Collections that share one displace each other.
	largeCollections = 1 << 10
)

// LargeElements remembers the collections in which a node has lately written or read very large subkeys. The engine
// loads a subkey before a command learns its size, so without this any number of readers could load them at once. It
// may be used from any goroutine.
type LargeElements struct {
	isUsed atomic.Bool
	// places have a collection's hash in the high half, and the size of its subkeys in the low half.
	places [largeCollections]atomic.Uint64
}

// placeOf returns the place and the hash of a collection, given the prefix of its subkeys.
func (l *LargeElements) placeOf(prefix []byte) (*atomic.Uint64, uint32) {
	hash := crc32.ChecksumIEEE(prefix)
	return &l.places[hash%largeCollections], hash
}

// record notes that a record of the engine with so many bytes was written or read.
func (l *LargeElements) record(key []byte, bytes int) {
	if bytes >= largeElementBytes && l != nil {
		l.recordLarge(engine.CollectionOf(key), bytes)
	}
}

func (l *LargeElements) recordLarge(prefix []byte, bytes int) {
	if prefix != nil {
		place, hash := l.placeOf(prefix)
		place.Store(uint64(hash)<<32 | uint64(bytes))
		l.isUsed.Store(true)
	}
}

// mayLoad reports whether the command has the memory to load the subkeys of a record, and otherwise defers it. Each
// load lowers the known size by a quarter, so a collection is forgotten once its reads find no large subkey.
func (c *elements) mayLoad(r *layout.Record) bool {
	l := c.read.shard.Memory.Large
	if l == nil || !l.isUsed.Load() {
		return true
	}
	place, hash := l.placeOf(layout.AppendSubkeyPrefix(nil, c.read.database, c.slot, r.Creation))
	known := place.Load()
	bytes := int(uint32(known))
	if uint32(known>>32) != hash || bytes < largeElementBytes {
		return true
	}
	if !c.read.meter.mayLoad(loadedBlocks * bytes) {
		return false
	}
	place.CompareAndSwap(known, known-uint64(bytes/4))
	return true
}

// mayLoad reports whether the request has memory for n bytes that the engine holds during one read, and defers it if
// not. Unlike [meter.fits] it refuses nothing for good.
func (m *meter) mayLoad(n int) bool {
	total := min(m.heldBefore+m.held+n, m.mostHeld)
	isShort := m.refusal == nil && m.granted > 0 && total > m.granted
	if isShort && !m.borrow(total) {
		m.deferRead()
	}
	return m.refusal == nil
}
