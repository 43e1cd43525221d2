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
		// The same prefix has a shard's other records, such as its timelines and the cluster map.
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

// ListDurableMetas returns the Meta of every replica as far as the engine has flushed it: what ListMetas would return
// after a crash now. The Raft log may drop only entries up to these applied indexes, since it must replay the later
// ones.
func ListDurableMetas(e engine.Engine) ([]ShardMeta, error) {
	view, err := e.Durable()
	if err != nil {
		return nil, fmt.Errorf("view durable state: %w", err)
	}
	metas, err := ListMetas(view)
	return metas, errors.Join(err, view.Close())
}

// NewestMap returns the cluster map with which a node starts. That is the map in the node's replica of the meta shard,
// if there is a readable one with a higher epoch than cached. Otherwise it is cached, the copy that the node has saved.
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
// there is none. The simulator uses it to find data that a removed replica has left behind.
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

// A replica that has not applied a split yet still holds the slots of the new shard. Data for the new shard must not be
// written to the engine before that: the old replica would overwrite it when it applies its remaining entries. So
// creating a replica, or installing a snapshot, waits until no other replica holds the slots.

// overlapping looks among a node's replicas for one of another shard that holds some of the slots, and returns that
// shard. This happens while the parent of a split shard has not applied the split yet.
func overlapping(metas []ShardMeta, shard katakv.ShardID, slots *slot.Range) (katakv.ShardID, bool) {
	for i := range metas {
		m := &metas[i]
		if m.Shard != shard && m.Slots != nil && slots != nil &&
			m.Slots.First <= slots.Last && slots.First <= m.Slots.Last {
			return m.Shard, true
		}
	}
	return 0, false
}

// CheckFree returns an error if a replica of another shard holds some of the slots. Call it before installing a shard's
// data. A parent replica that has not applied a split yet would overwrite that data when it applies its remaining
// entries.
func CheckFree(r engine.Reader, shard katakv.ShardID, slots *slot.Range) error {
	metas, err := ListMetas(r)
	if err != nil {
		return err
	}
	if other, ok := overlapping(metas, shard, slots); ok {
		return fmt.Errorf("slots %v of %v are still held by %v", slots, shard, other)
	}
	return nil
}

// MayMake reports whether this node may create an empty replica of the shard s. metas are the node's replicas. There
// must be no replica of s yet, and no other replica may hold its slots: a parent that has not applied the split would
// overwrite the new replica's data. Also, no replica of a shard from which s was split, directly or indirectly, may be
// waiting for its first snapshot. That snapshot might predate the split, and so include the slots of s.
func MayMake(metas []ShardMeta, m *placement.Map, s *placement.Shard) bool {
	here := make(map[katakv.ShardID]*ShardMeta, len(metas))
	for i := range metas {
		here[metas[i].Shard] = &metas[i]
	}
	if here[s.ID] != nil {
		return false
	}
	for a := m.Shard(s.Parent); s.Parent != 0 && a != nil; a = m.Shard(a.Parent) {
		if meta := here[a.ID]; meta != nil && meta.Empty() {
			return false
		}
		if a.Parent == 0 {
			break
		}
	}
	_, taken := overlapping(metas, s.ID, s.Slots)
	return !taken
}

// DeleteStrays deletes the data of slots that no replica here holds. Such data remains when an installed snapshot has
// fewer slots than the state that it replaces.
func DeleteStrays(e engine.Engine, slots slot.Range) (err error) {
	b := e.NewBatch()
	for _, span := range layout.SlotSpans(slots) { // range deletions are expensive, so empty spans get none
		err = errors.Join(err, e.Scan(span, func(_, _ []byte) bool { b.DeleteRange(span); return false }))
	}
	if err == nil && !b.Empty() {
		err = e.Commit(b)
	}
	if err != nil {
		return fmt.Errorf("delete orphaned data of slots %v: %w", slots, err)
	}
	return nil
}
