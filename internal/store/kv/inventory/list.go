package inventory

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// ShardMeta is a shard's id with the Meta of its replica.
type ShardMeta struct {
	Shard katakv.ShardID
	layout.Meta
}

// ListMetas returns the Meta of every replica in the engine, by ascending shard id.
func ListMetas(r engine.Reader) ([]ShardMeta, error) {
	var metas []ShardMeta
	all := engine.Span{Start: []byte{layout.PrefixMeta}, End: []byte{layout.PrefixMeta + 1}}
	err := layout.ScanAll(r, all, func(key, value []byte) error {
		if len(key) != layout.MetaKeyBytes || key[9] != layout.SubMeta {
			return nil
		}
		shard := katakv.ShardID(binary.BigEndian.Uint64(key[1:]))
		meta, err := layout.DecodeMeta(value)
		if err != nil {
			return fmt.Errorf("%v: %w", shard, err)
		}
		metas = append(metas, ShardMeta{Shard: shard, Meta: meta})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list replicas: %w", err)
	}
	return metas, nil
}

// ListDurableMetas returns what ListMetas would return after a crash at this moment. It decides which entries the log
// may drop.
func ListDurableMetas(e engine.Engine) ([]ShardMeta, error) {
	view, err := e.Durable()
	if err != nil {
		return nil, fmt.Errorf("view durable state: %w", err)
	}
	metas, err := ListMetas(view)
	return metas, errors.Join(err, view.Close())
}

// NewestMap returns the map with which a node starts: the one in the meta shard's replica if this node has it and it is
// newer, else cached.
func NewestMap(r engine.Reader, cached *placement.Map) *placement.Map {
	encoded, err := layout.ReadMap(r)
	if err != nil {
		return cached
	}
	if own, err := placement.Decode(encoded); err == nil && own.Epoch > cached.Epoch {
		return own
	}
	return cached
}

// FirstKey returns the first engine key in r that belongs to a shard with these slots, its Meta included, or nil if
// there is none.
func FirstKey(r engine.Reader, shard katakv.ShardID, slots *slot.Range) (first []byte, err error) {
	for _, span := range layout.ShardSpans(shard, slots) {
		err := r.Scan(span, func(key, _ []byte) bool {
			first = append([]byte{}, key...)
			return false
		})
		if err != nil || first != nil {
			return first, err
		}
	}
	return nil, nil
}
