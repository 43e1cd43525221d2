package largeelements

import (
	"hash/crc32"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// leastBytes is the size from which the blocks with a subkey take more memory than a small read may hold.
	leastBytes = 128 << 10
	// loadedBlocks is how many such blocks a read is expected to load at a time: each table of the engine may have a
	// version of the subkey.
	loadedBlocks = 2
	// places is the size of the table. Collections that share a place displace each other.
	places = 1 << 10
)

// Table has the size of the large subkeys of each collection. A nil table records nothing.
type Table struct {
	isUsed atomic.Bool
	// places have a collection's hash in the high half, and the size in the low half.
	places [places]atomic.Uint64
}

// IsUsed reports whether any collection was recorded.
func (t *Table) IsUsed() bool { return t != nil && t.isUsed.Load() }

// Record notes that a record of the engine with so many bytes was written or read.
func (t *Table) Record(key []byte, bytes int) {
	if bytes >= leastBytes && t != nil {
		t.recordLarge(engine.CollectionOf(key), bytes)
	}
}

func (t *Table) recordLarge(prefix []byte, bytes int) {
	if prefix != nil {
		hash := crc32.ChecksumIEEE(prefix)
		t.places[hash%places].Store(uint64(hash)<<32 | uint64(bytes))
		t.isUsed.Store(true)
	}
}

// Admit reports whether subkeys with a prefix may be loaded. If they are large, it asks mayLoad for the memory. Each
// load lowers the known size by a quarter, so a collection is forgotten once its reads find no large subkey.
func (t *Table) Admit(prefix []byte, mayLoad func(bytes int) bool) bool {
	hash := crc32.ChecksumIEEE(prefix)
	place := &t.places[hash%places]
	known := place.Load()
	bytes := int(uint32(known))
	if uint32(known>>32) != hash || bytes < leastBytes {
		return true
	}
	hasMemory := mayLoad(loadedBlocks * bytes)
	if !hasMemory {
		return false
	}
	place.CompareAndSwap(known, known-uint64(bytes/4))
	return true
}
