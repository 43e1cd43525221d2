package keyspace

import (
	"bytes"

	"github.com/katakv/katakv"
)

const (
	// readAheadGrowth is the factor by which each read of an iteration exceeds the previous one.
	readAheadGrowth = 16
	// maxReadAhead limits one such read, both in keys and in bytes.
	maxReadAhead = 16 << 20
	// maxFirstPageKeys limits a first page that has more keys than COUNT asks for, as that of a large slot does. It
	// lies below the 8,000 values that a script can unpack.
	maxFirstPageKeys = 4096
)

// ScanBuffer holds the keys that SCAN has read ahead for a script that iterates. Each read passes over whole slots, and
// on a workspace it costs another run of the script, so a read for each page would take quadratic time. As in Redis, an
// iteration may miss keys that are created after its start. The zero value is empty.
type ScanBuffer struct {
	database uint8
	// next are the options of the call that continues the iteration. Its Count is that of the last read.
	next ScanOptions
	// keys are those from next.Cursor up to the cursor end.
	keys [][]byte
	end  uint64
}

func nextReadAhead(count int) int { return min(count*readAheadGrowth, maxReadAhead) }

// page returns one page of a SCAN, and the cursor of the next.
func (b *ScanBuffer) page(l listing, o ScanOptions) (keys [][]byte, next uint64, err *katakv.Error) {
	count := o.Count
	switch {
	case !b.continuedBy(l.tx.Database(), &o):
		count, err = max(count, maxFirstPageKeys), b.fill(l, o)
	case len(b.keys) == 0:
		o.Count = max(o.Count, nextReadAhead(b.next.Count))
		err = b.fill(l, o)
	}
	if err != nil {
		return nil, 0, err
	}
	taken := b.take(l, count)
	keys = taken[:0]
	for _, key := range taken {
		if now, written := l.tx.OwnWrite(key); !written || now.Found() && o.selects(key, now) {
			keys = append(keys, key)
		}
	}
	return keys, b.next.Cursor, nil
}

func (b *ScanBuffer) continuedBy(database uint8, o *ScanOptions) bool {
	return b.end != 0 && database == b.database && o.Cursor == b.next.Cursor &&
		bytes.Equal(o.Pattern, b.next.Pattern) && bytes.Equal(o.Type, b.next.Type)
}

func (b *ScanBuffer) fill(l listing, o ScanOptions) *katakv.Error {
	keys, end, err := l.scan(o)
	o.Pattern, o.Type = bytes.Clone(o.Pattern), bytes.Clone(o.Type)
	*b = ScanBuffer{database: l.tx.Database(), next: o, keys: keys, end: end}
	if len(keys) > 2*o.Count { // the minimum share of a large slot, which each read passes over again
		b.next.Count = len(keys) * maxSlotPages
	}
	return err
}

// take removes count keys from the buffer, and any further ones with the same cursor as the last.
func (b *ScanBuffer) take(l listing, count int) (keys [][]byte) {
	n := min(count, len(b.keys))
	for n < len(b.keys) && l.cursorOf(b.keys[n]) == l.cursorOf(b.keys[n-1]) {
		n++
	}
	if keys, b.keys, b.next.Cursor = b.keys[:n], b.keys[n:], b.end; len(b.keys) > 0 {
		b.next.Cursor = l.cursorOf(b.keys[0])
	}
	return keys
}
