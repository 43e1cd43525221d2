package history

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Writer adds the changes of histories and timelines to the batch in which log entries are applied.
type Writer struct {
	engine engine.Reader
	batch  engine.Batch
	// commit commits the batch, so that the engine has all earlier entries.
	commit func() error
}

// NewWriter returns a writer into b. commit must flush all logs and commit b to the engine that r reads.
func NewWriter(r engine.Reader, b engine.Batch, commit func() error) Writer {
	return Writer{engine: r, batch: b, commit: commit}
}

// Log is the writable end of one replica's history.
type Log struct {
	Shard katakv.ShardID
	// Meta is that of the replica. The writer updates its History.
	Meta  *layout.Meta
	block historyBlock
}

// Append adds the applied log entry at index to a replica's change log, for CDC, archives and standbys. It skips Raft's
// empty entries and those that only control the change log. Entries are packed into blocks, which cost the engine much
// less than a record for each. The newest block stays in memory until [Writer.Flush].
func (w *Writer) Append(m *Log, index katakv.Index, data []byte) error {
	if len(data) == 0 || IsControlEntry(data) {
		return nil
	}
	b := &m.block
	// After a restart the stored block is continued, so that all replicas have identical blocks.
	if !b.loaded {
		if err := b.load(w.engine, m.Shard); err != nil {
			return err
		}
	}
	if b.record == nil || len(b.record)+2*binary.MaxVarintLen64+len(data) > historyBlockBytes {
		w.Flush(m)
		b.begin(m.Shard, index, m.Meta.History.Total, len(data))
	}
	b.add(index, data)
	m.Meta.History.Total += uint64(len(data))
	return nil
}

// Flush writes the newest block of a replica's change log to the batch, if entries were added to it. The block stays in
// memory for further entries, unless it is oversized: the next entry then begins a new block in any case.
func (w *Writer) Flush(m *Log) {
	b := &m.block
	if b.changed {
		w.batch.SetShared(b.record, layout.HistoryKeyBytes)
		b.changed = false
	}
	if len(b.record) > historyBlockBytes {
		b.record = nil
	}
}

// Change applies a control entry, which enables, trims or disables a replica's change log, and may start a timeline.
// Such changes go through the Raft log, so that all replicas keep the same history. data is the body of the entry at
// index, as made by [ControlEntry] or [TimelineEntry].
func (w *Writer) Change(m *Log, index katakv.Index, data []byte) error {
	r := codec.Decoder{Data: data}
	from, epoch := katakv.Index(r.Uvarint(1<<64-1)), katakv.Epoch(r.Uvarint(1<<64-1))
	timeline := katakv.TimelineID(0)
	if len(r.Data) > 0 {
		timeline = katakv.TimelineID(r.Uvarint(1<<64 - 1))
	}
	if r.Failed || len(r.Data) > 0 {
		return fmt.Errorf("malformed history entry of %d bytes", len(data))
	}
	if timeline != 0 {
		if err := w.startTimeline(m, index, timeline); err != nil {
			return err
		}
	}
	h := &m.Meta.History
	switch {
	// A from of zero disables the history. That is ignored if the leader's cluster map was older than the map that
	// enabled the history.
	case from == 0 && epoch < h.Since:
	case from == 0:
		w.batch.DeleteRange(layout.HistorySpan(m.Shard))
		*h, m.block = layout.History{}, historyBlock{loaded: true}
	case !h.On():
		*h = layout.History{From: index + 1, Since: epoch}
	case from > h.From:
		if err := w.trimHistory(m, from, index); err != nil {
			return err
		}
		h.From = min(from, index+1)
	}
	return nil
}

// trimHistory deletes the blocks of a replica's change log that have only entries below the index from. applied is the
// index of the control entry that requests the trim. Up to maxBlockDeletions blocks are deleted one by one, because a
// range deletion makes the engine flush early.
func (w *Writer) trimHistory(m *Log, from, applied katakv.Index) error {
	if err := w.commit(); err != nil { // the engine must have all blocks
		return err
	}
	old := engine.Span{Start: layout.HistoryKey(m.Shard, 0), End: layout.HistoryKey(m.Shard, from)}
	end := m.Meta.History.Total // the size of all payloads before the first remaining block
	// If everything is deleted, so is the block in memory. Otherwise the block that contains from must stay whole.
	if from > applied {
		m.block = historyBlock{loaded: true}
	} else if err := blockOf(w.engine, m.Shard, from, func(key []byte, before uint64) {
		old.End, end = key, before
	}); err != nil {
		return err
	}
	var keys [][]byte
	many := false
	err := w.engine.Scan(old, func(key, value []byte) bool {
		if len(keys) == 0 { // estimate the number of blocks from the running totals, to avoid reading them from disk
			many = end > binary.BigEndian.Uint64(value)+maxBlockDeletions*historyBlockBytes
		}
		keys = append(keys, bytes.Clone(key))
		many = many || len(keys) > maxBlockDeletions
		return !many
	})
	if many {
		w.batch.DeleteRange(old)
		return err
	}
	for _, key := range keys {
		w.batch.Delete(key)
	}
	return err
}

// timelinesOf returns the record of m's timelines, including the changes of the open batch, which it commits.
func (w *Writer) timelinesOf(m *Log) (t Timelines, found bool, err error) {
	if err := w.commit(); err != nil {
		return Timelines{}, false, err
	}
	return storedTimelines(w.engine, m.Shard)
}

// startTimeline adds a timeline with a new leader's random id to the shard's stored list, by which readers of the
// change log detect a rollback. index is that of the entry that starts the timeline. Only the newest maxTimelines are
// kept.
func (w *Writer) startTimeline(m *Log, index katakv.Index, id katakv.TimelineID) error {
	t, _, err := w.timelinesOf(m)
	if err != nil {
		return err
	}
	// The timeline begins where the previous one has ended with its term. It thus includes the new leader's entries
	// before this one, and every index belongs to a timeline.
	if t.End != 0 {
		index = t.End + 1
	}
	list := append(t.List, Timeline{ID: id, Start: index})
	t = Timelines{List: list[max(0, len(list)-maxTimelines):]}
	w.batch.Set(layout.MetaKey(m.Shard, layout.SubTimelines), t.Encode())
	return nil
}

// EndTimeline must be called before an entry is applied. If the entry is the first of a new term, EndTimeline ends the
// shard's open timeline at the last applied index. A rollback to a disk snapshot always causes an election, so the
// entries after it never share a timeline with the undone ones. EndTimeline reports whether it has written to the
// batch.
func (w *Writer) EndTimeline(m *Log, term katakv.Term) (ended bool, err error) {
	if term == m.Meta.AppliedTerm || katakv.FeatureLevel(m.Meta.Level) < layout.LevelTimelines {
		return false, nil
	}
	t, found, err := w.timelinesOf(m)
	if ended = found && t.End == 0; ended {
		t.End = m.Meta.Applied
		w.batch.Set(layout.MetaKey(m.Shard, layout.SubTimelines), t.Encode())
	}
	return ended, err
}

// SplitTimelines initializes the timelines of child, which the entry at index has split off from parent. If the parent
// uses timelines, the child gets a timeline 0 that ends at the split. Its changes then cannot be read until its leader
// has started a timeline, so they too are protected against rollbacks. The caller must have committed all earlier
// entries to the engine.
func (w *Writer) SplitTimelines(parent, child katakv.ShardID, index katakv.Index) error {
	_, found, err := storedTimelines(w.engine, parent)
	if found {
		t := OnlyTimelineZero()
		t.End = index
		w.batch.Set(layout.MetaKey(child, layout.SubTimelines), t.Encode())
	}
	return err
}
