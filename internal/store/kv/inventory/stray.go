package inventory

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A replica that has not applied a split yet still holds the slots of the new shard. Data for the new shard must not be
// written to the engine before that: the old replica would overwrite it when it applies its remaining entries. So
// creating a replica, or installing a snapshot, waits until no other replica holds the slots.

// overlapping returns another shard whose replica holds some of the slots, or false if there is none.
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

// CheckFree returns an error if a replica of another shard holds some of the slots.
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

// MayMake reports whether an empty replica of s may be created. There must be no replica of the shard yet, and no other
// replica may hold its slots. Also, no replica of a shard from which s was split may be waiting for its first snapshot:
// that might be older than the split.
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
