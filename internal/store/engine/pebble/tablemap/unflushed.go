package tablemap

import (
	"hash/crc32"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/engine"
)

// unflushedSlots is several times the number of records in one of Pebble's memtables.
const unflushedSlots = 1 << 16

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// unflushed tells which keys may have a change in Pebble's memtables, which the map cannot see. It has the sequence
// number of the last batch that has changed them. Keys share these numbers, so it errs towards later ones.
type unflushed struct {
	// byHash is indexed by the hash of a collection's prefix, or of any other key.
	byHash [unflushedSlots]atomic.Uint64
	// byKind is for range deletions that exceed one collection. It is indexed by the first byte of the keys.
	byKind [1 << 8]atomic.Uint64
}

// add records the keys of a batch, whose last record has the sequence number last. One goroutine at a time calls it.
func (u *unflushed) add(batch []byte, last pebble.SeqNum) {
	records := batchrepr.Read(batch)
	for {
		kind, key, end, more, err := records.Next()
		invariant.Check(err == nil, "read a batch that Pebble has applied: %v", err)
		if !more {
			return
		}
		isWide := kind == pebble.InternalKeyKindRangeDelete && engine.Span{Start: key, End: end}.Collection() == nil
		if !isWide {
			u.slotOf(key).Store(uint64(last))
			continue
		}
		for first := kindOf(key); first <= kindOf(end); first++ {
			u.byKind[first].Store(uint64(last))
		}
	}
}

// lastChange returns a sequence number after which no batch has changed a key, or any key of its collection.
func (u *unflushed) lastChange(key []byte) pebble.SeqNum {
	return pebble.SeqNum(max(u.slotOf(key).Load(), u.byKind[kindOf(key)].Load()))
}

func (u *unflushed) slotOf(key []byte) *atomic.Uint64 {
	prefix := engine.CollectionOf(key)
	if prefix != nil {
		key = prefix
	}
	return &u.byHash[crc32.Checksum(key, castagnoli)%unflushedSlots]
}

func kindOf(key []byte) int {
	if len(key) == 0 {
		return 0
	}
	return int(key[0])
}
