package snapshot

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A snapshot stream holds the whole state of a shard. It may be cut into chunks anywhere:
//
//	+---------+-------------------------------------------------+------------------------+
//	| version | records, by ascending engine key                | end                    |
//	| 1 B     | uvarint key length, key, uvarint length, value  | uvarint 0, CRC-64 (BE) |
//	+---------+-------------------------------------------------+------------------------+
//
// The checksum (ECMA polynomial) covers everything before it. The Meta record is among the records, with the
// sender's replica id, which the receiver replaces by its own.
const streamVersion = 1

// Reader produces the stream of one shard from an engine snapshot, chunk by chunk.
type Reader struct {
	snapshot engine.Snapshot
	meta     layout.Meta
	// spans are the spans that are still to be read. The first one begins where reading continues.
	spans []engine.Span
	// isCopy is set if the stream leaves out the history and the timelines.
	isCopy bool
	// pending is what was read and not returned yet. sum is the checksum up to its end.
	pending []byte
	sum     uint64
	ended   bool
}

// NewReader returns a reader for the state of shard in s. The caller closes s after the last Next. The error
// wraps engine.ErrNotFound if s holds no replica of shard.
func NewReader(s engine.Snapshot, shard katakv.ShardID) (*Reader, error) {
	return newStream(s, shard, false)
}

// NewCopyReader is NewReader without the shard's history of changes. The stream is a copy to which later
// entries of the history can be applied: see kv.Replay.
func NewCopyReader(s engine.Snapshot, shard katakv.ShardID) (*Reader, error) {
	return newStream(s, shard, true)
}

// newStream returns a reader that streams a shard's state from the engine snapshot s. With isCopy set, the stream is a
// base copy for the archive instead of a Raft snapshot: it omits the change log, and its Meta says that there is none.
func newStream(s engine.Snapshot, shard katakv.ShardID, isCopy bool) (*Reader, error) {
	meta, err := layout.ReadMeta(s, shard)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	r := &Reader{snapshot: s, meta: meta, spans: layout.ShardSpans(shard, meta.Slots), isCopy: isCopy}
	if isCopy {
		r.meta.History = layout.History{}
		r.spans = layout.WithoutHistory(r.spans)
	}
	r.pending = append(r.pending, streamVersion)
	r.sum = crc64.Update(0, layout.CRCTable, r.pending)
	return r, nil
}

// Meta returns the Meta in the snapshot, which is that of the sender's replica.
func (r *Reader) Meta() layout.Meta { return r.meta }

// Left returns the engine spans that are still to be read. They are valid until the next call of Next.
func (r *Reader) Left() []engine.Span { return r.spans }

// Next returns the next chunk of the stream, of at most maxBytes. The caller owns it. final is set for the last chunk;
// Next must not be called after that.
func (r *Reader) Next(maxBytes int) (data []byte, final bool, err error) {
	for len(r.pending) < maxBytes && !r.ended {
		if err := r.fill(maxBytes); err != nil {
			return nil, false, fmt.Errorf("read snapshot: %w", err)
		}
	}
	n := min(maxBytes, len(r.pending))
	data = append(make([]byte, 0, n), r.pending[:n]...)
	r.pending = append(r.pending[:0], r.pending[n:]...)
	return data, r.ended && len(r.pending) == 0, nil
}

// fill encodes further records of the first remaining span into r.pending, until that holds maxBytes or the span ends.
// The next call resumes after the last encoded key. When no span is left, it appends the end marker and the stream's
// checksum.
func (r *Reader) fill(maxBytes int) error {
	if len(r.spans) == 0 {
		r.pending = append(r.pending, 0)
		r.sum = crc64.Update(r.sum, layout.CRCTable, r.pending[len(r.pending)-1:])
		r.pending = binary.BigEndian.AppendUint64(r.pending, r.sum)
		r.ended = true
		return nil
	}
	stopped := false
	err := r.snapshot.Scan(r.spans[0], func(key, value []byte) bool {
		// A base copy has no change log. So it omits the timelines, and has a Meta whose History is cleared.
		if r.isCopy && key[0] == layout.PrefixMeta && key[len(key)-1] == layout.SubTimelines {
			return true
		}
		before := len(r.pending)
		if r.isCopy && key[0] == layout.PrefixMeta && key[len(key)-1] == layout.SubMeta {
			value = layout.EncodeMeta(&r.meta)
		}
		r.pending = command.AppendBytes(command.AppendBytes(r.pending, key), value)
		r.sum = crc64.Update(r.sum, layout.CRCTable, r.pending[before:])
		if len(r.pending) < maxBytes {
			return true
		}
		stopped = true
		r.spans[0].Start = append(append([]byte{}, key...), 0) // the next possible key
		return false
	})
	if !stopped {
		r.spans = r.spans[1:]
	}
	return err
}
