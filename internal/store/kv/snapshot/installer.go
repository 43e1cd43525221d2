package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Limits on lengths in a stream: no valid record is larger. An element of a collection may be as large as a value and
// be part of a key.
const (
	maxStreamKeyBytes   = layout.SlotKeyBytes + 9 + katakv.MaxValueBytes + 64
	maxStreamValueBytes = layout.RecordHeaderBytes + layout.CollectionBytes + katakv.MaxValueBytes + 64
)

// Installer receives a snapshot stream, stages it in the engine, and then replaces the whole state of a replica.
type Installer struct {
	ingestion engine.Ingestion
	shard     katakv.ShardID
	replica   katakv.ReplicaID
	slots     *slot.Range

	// partial holds the beginning of an element of the stream whose rest is still to come.
	partial []byte
	sum     uint64
	started bool
	ended   bool
	meta    *layout.Meta
	// failed is the first error; nothing is accepted after it.
	failed error
}

// NewInstaller prepares to install a snapshot of shard for the replica with that id, which serves slots (nil for the
// meta shard). The caller must call Commit or Abort in the end.
func NewInstaller(
	e engine.Engine, shard katakv.ShardID, replica katakv.ReplicaID, slots *slot.Range,
) (*Installer, error) {
	if (slots == nil) != (shard == katakv.MetaShard) {
		return nil, fmt.Errorf("install snapshot of %v: only the meta shard is without slots", shard)
	}
	in := &Installer{shard: shard, replica: replica}
	if slots != nil {
		in.slots = new(*slots)
	}
	ingestion, err := e.NewIngestion(layout.ShardSpans(shard, in.slots))
	if err != nil {
		return nil, fmt.Errorf("install snapshot of %v: %w", shard, err)
	}
	in.ingestion = ingestion
	return in, nil
}

// Slots returns the slots of the snapshot; nil for the meta shard.
func (in *Installer) Slots() *slot.Range { return in.slots }

// Add parses the next chunk of a snapshot stream, and stages its records in the engine. It does not keep data. The
// first error is permanent: after it, only Abort may be called.
func (in *Installer) Add(data []byte) error {
	if in.failed != nil {
		return in.failed
	}
	if err := in.add(data); err != nil {
		in.failed = fmt.Errorf("install snapshot of %v: %w", in.shard, err)
	}
	return in.failed
}

// Complete returns nil if the whole stream was received and its checksum is right, else the reason why not. Call it
// after the last chunk, and drop an incomplete snapshot: Commit would fail at a time when it is too late to ask for
// another one.
func (in *Installer) Complete() error {
	switch {
	case in.failed != nil:
		return in.failed
	case !in.ended:
		return fmt.Errorf("install snapshot of %v: the stream is truncated", in.shard)
	case in.meta == nil:
		return fmt.Errorf("install snapshot of %v: it holds no meta record", in.shard)
	}
	return nil
}

// Commit replaces the replica's state by the stream, which must be complete. The new state is durable on return. Commit
// returns its Meta, with this replica's id. After an error the old state is unchanged.
func (in *Installer) Commit() (layout.Meta, error) {
	if in.failed != nil {
		return layout.Meta{}, in.failed
	}
	if in.failed = in.Complete(); in.failed == nil {
		if err := in.ingestion.Commit(); err != nil {
			in.failed = fmt.Errorf("install snapshot of %v: %w", in.shard, err)
		}
	}
	if in.failed != nil {
		in.ingestion.Abort()
		return layout.Meta{}, in.failed
	}
	in.failed = errors.New("the snapshot is installed already")
	return *in.meta, nil
}

// Abort drops what was staged. It may be called twice, and does nothing after Commit.
func (in *Installer) Abort() {
	if in.failed == nil {
		in.failed = errors.New("the installation was aborted")
	}
	in.partial = nil
	in.ingestion.Abort()
}

// add parses and stages all complete elements of a snapshot stream in the next chunk. A chunk may end anywhere, so an
// incomplete element is kept in in.partial, and the following chunk is appended to it.
func (in *Installer) add(data []byte) error {
	if len(in.partial) > 0 {
		in.partial = append(in.partial, data...)
		data = in.partial
	}
	for len(data) > 0 {
		if in.ended {
			return fmt.Errorf("%d unexpected bytes after the end of the stream", len(data))
		}
		n, err := in.take(data)
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
		data = data[n:]
	}
	in.partial = append(in.partial[:0], data...) // data may be a later part of in.partial
	return nil
}

// take consumes one element from the front of a snapshot stream: the version byte, an engine record, which it stages,
// or the end marker, which is a key of length zero. It returns the element's length, or 0 if more bytes are needed.
// Lengths are checked against limits first, so a corrupt stream cannot make the installer buffer without bound.
func (in *Installer) take(data []byte) (int, error) {
	if !in.started {
		if data[0] != streamVersion {
			return 0, fmt.Errorf("stream of version %d, want %d", data[0], streamVersion)
		}
		in.started = true
		in.sum = crc64.Update(0, layout.CRCTable, data[:1])
		return 1, nil
	}
	keyBytes, n, err := takeLength(data, maxStreamKeyBytes)
	if err != nil || n == 0 {
		return 0, err
	}
	if keyBytes == 0 {
		return in.takeEnd(data, n)
	}
	if len(data) < n+keyBytes {
		return 0, nil
	}
	key := data[n : n+keyBytes]
	n += keyBytes
	limit := uint64(maxStreamValueBytes)
	// A block of the change log may hold a whole log entry, which can be larger than any value.
	if key[0] == layout.PrefixHistory {
		limit = history.MaxBlockBytes
	}
	valueBytes, m, err := takeLength(data[n:], limit)
	if err != nil || m == 0 || len(data) < n+m+valueBytes {
		return 0, err
	}
	n += m
	if err := in.record(key, data[n:n+valueBytes]); err != nil {
		return 0, err
	}
	n += valueBytes
	in.sum = crc64.Update(in.sum, layout.CRCTable, data[:n])
	return n, nil
}

// takeEnd consumes the end of a snapshot stream: the end marker in data[:n], and the CRC-64 of everything up to and
// including that marker. If the checksum matches, it marks the stream as ended. It returns the bytes consumed, or 0 if
// the checksum has not arrived completely.
func (in *Installer) takeEnd(data []byte, n int) (int, error) {
	const sumBytes = 8
	if len(data) < n+sumBytes {
		return 0, nil
	}
	sum := crc64.Update(in.sum, layout.CRCTable, data[:n])
	if got := binary.BigEndian.Uint64(data[n:]); got != sum {
		return 0, fmt.Errorf("checksum %016x of the stream, want %016x", got, sum)
	}
	in.ended = true
	return n + sumBytes, nil
}

// takeLength decodes a uvarint length in a snapshot stream, and rejects one above limit. n is the number of bytes
// consumed, or 0 if more are needed.
func takeLength(data []byte, limit uint64) (length, n int, err error) {
	value, n := binary.Uvarint(data)
	if n < 0 || value > limit || (n == 0 && len(data) >= binary.MaxVarintLen64) {
		return 0, 0, fmt.Errorf("length beyond the limit of %d bytes", limit)
	}
	return int(value), n, nil
}

// record validates one engine record of an incoming snapshot, and stages it. A malformed record thus fails the
// transfer, instead of the replica that later reads it. The ingestion checks that keys are ascending and within the
// shard's spans. The shard's Meta arrives with the sender's replica id, which is replaced by the receiver's.
func (in *Installer) record(key, value []byte) error {
	switch {
	case layout.IsRecordKey(key):
		if db, name, err := layout.SplitRecordKey(key); err != nil || slot.In(db, name) != layout.SlotOf(key) {
			return fmt.Errorf("key %x is stored in the wrong slot", key)
		}
		if _, err := layout.DecodeRecord(value); err != nil {
			return fmt.Errorf("key %x: %w", key, err)
		}
	case layout.PrefixOf(key) == layout.PrefixExpiry:
		if _, _, _, err := layout.SplitExpiryKey(key); err != nil {
			return err
		}
	case layout.IsSubkey(key) && len(key) < layout.SubkeyPrefixBytes(key):
		return fmt.Errorf("malformed subkey %x", key)
	case layout.PrefixOf(key) == layout.PrefixRequest:
		if _, err := layout.DecodeRequest(value); err != nil {
			return fmt.Errorf("key %x: %w", key, err)
		}
	case layout.PrefixOf(key) == layout.PrefixForget:
		if _, _, err := layout.SplitForgetKey(key); err != nil {
			return err
		}
		if _, err := layout.DecodeCost(value); err != nil {
			return fmt.Errorf("key %x: %w", key, err)
		}
	case key[0] == layout.PrefixHistory:
		if err := history.VisitBlock(key, value, func(katakv.Index, uint64, []byte) bool { return true }); err != nil {
			return err
		}
	case string(key) == string(layout.MetaKey(in.shard, layout.SubMeta)):
		meta, err := layout.DecodeMeta(value)
		if err != nil {
			return err
		}
		if !layout.SameSlots(meta.Slots, in.slots) {
			return fmt.Errorf("the snapshot's slot range does not match the replica's")
		}
		meta.Replica = in.replica
		in.meta = &meta
		value = layout.EncodeMeta(&meta)
	}
	return in.ingestion.Set(key, value)
}
