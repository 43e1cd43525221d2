package dirtykeys

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// ErrGap means that keys may have changed without being recorded as dirty.
var ErrGap = errors.New("the record of changed keys has a gap")

const (
	kindHead = iota
	kindScope
	kindBlock
)

func keyOf[N ~uint64 | int](shard katakv.ShardID, kind byte, number N) []byte {
	key := binary.BigEndian.AppendUint64(append(make([]byte, 0, 18), layout.PrefixDirtyKey), uint64(shard))
	return binary.BigEndian.AppendUint64(append(key, kind), uint64(number))
}

func numberOf(key []byte) uint64 { return binary.BigEndian.Uint64(key[len(key)-8:]) }

// blocksBetween returns the span of the blocks that end after one index, and at most at another.
func blocksBetween(shard katakv.ShardID, after, last katakv.Index) engine.Span {
	return engine.Span{Start: keyOf(shard, kindBlock, after+1), End: keyOf(shard, kindBlock, last+1)}
}

// readHead reads the header of a replica's dirty-key log, and returns the Raft index up to which the log is trimmed. It
// returns [engine.ErrNotFound] if there is no log. It returns [ErrGap] if the header names another replica or applied
// index than meta: the replica has then changed without recording dirty keys, as by a snapshot.
func readHead(r engine.Reader, shard katakv.ShardID, meta *layout.Meta) (katakv.Index, error) {
	data, err := r.Get(keyOf(shard, kindHead, 0))
	if err != nil {
		return 0, err
	}
	d := codec.Decoder{Data: data}
	replica, applied, trimmed := d.Uvarint(math.MaxUint64), d.Uvarint(math.MaxUint64), d.Uvarint(math.MaxUint64)
	if d.Failed || replica != uint64(meta.Replica) || applied != uint64(meta.Applied) {
		return 0, ErrGap
	}
	return katakv.Index(trimmed), nil
}

// Position is a place in a replica's dirty keys.
type Position struct {
	// Index is the last entry whose dirty keys were all read.
	Index katakv.Index
	// offset counts the bytes read of the next block. It must not be stored: log replay forms different blocks.
	offset int
}

// Read visits the keys that have changed from a position up to the applied index in meta, so that the search index of
// scope can catch up. It stops when visit returns false, and returns the position to resume from, which includes the
// declined key. It returns [ErrGap] if changes may be missing. The keys include those of other scopes, and may begin
// before the position. visit gets a deleted range, or a single record's key with an empty end. block is a Raft index at
// or after the change.
func Read(
	r engine.Reader, shard katakv.ShardID, meta *layout.Meta, scope uint64, at Position,
	visit func(key, end []byte, block katakv.Index) bool,
) (Position, error) {
	if at.Index == meta.Applied {
		return at, nil
	}
	if err := checkCoverage(r, shard, meta, scope, at.Index); err != nil {
		return at, err
	}
	declined, d := false, codec.Decoder{}
	err := r.Scan(blocksBetween(shard, at.Index, meta.Applied), func(key, block []byte) bool {
		d.Data = block
		// The offset advances only past keys that visit has accepted, so a later call can resume within the block.
		for d.Take(uint64(at.offset)); len(d.Data) > 0; at.offset = len(block) - len(d.Data) {
			start, end := d.Bytes(), d.Bytes()
			if declined = d.Failed || !visit(start, end, katakv.Index(numberOf(key))); declined {
				return false
			}
		}
		at = Position{Index: katakv.Index(numberOf(key))}
		return true
	})
	switch {
	case d.Failed:
		return at, ErrGap
	case declined || err != nil:
		return at, err
	}
	return Position{Index: meta.Applied}, nil
}

// checkCoverage returns [ErrGap] unless the dirty-key log holds every change to the keys of a search index (scope)
// after a Raft index. Recording for the scope must have begun by then, and the log must not be trimmed beyond it.
func checkCoverage(r engine.Reader, shard katakv.ShardID, meta *layout.Meta, scope uint64, after katakv.Index) error {
	trimmed, err := readHead(r, shard, meta)
	var data []byte
	if err == nil {
		data, err = r.Get(keyOf(shard, kindScope, scope))
	}
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	// If the header or the scope's record is missing, data is empty and n is zero.
	if since, n := binary.Uvarint(data); n <= 0 || after < max(trimmed, katakv.Index(since)) {
		return ErrGap
	}
	return nil
}
