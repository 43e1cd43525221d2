package dirtykeys

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// blockOverhead is the cost of a block in the engine, apart from its dirty keys.
	blockOverhead = 64
	// trimBytes is how much is written between two trims, because each range deletion slows down reads.
	trimBytes = 256 << 10
	// maxInheritedBytes bounds what a split copies on the core. With more dirty keys, the new shard rebuilds its
	// indexes.
	maxInheritedBytes = 16 << 20
)

// Observer follows the dirty keys of a node. Cores call it, so it must not block.
type Observer interface {
	// Filter returns which keys to record from now on; nil: nothing.
	Filter() *Filter
	// Transacting is called before a commit with [Report.Transaction] or [Report.Everything] becomes visible, even
	// without a filter. It must not keep r.
	Transacting(r *Report)
	// Recorded is called after each commit of a replica, and must not keep r. It returns the index up to which the
	// replica's dirty keys are no longer needed, even after a crash.
	Recorded(r *Report) (obsolete katakv.Index)
}

// Report describes one commit of a replica.
type Report struct {
	Shard katakv.ShardID
	Meta  *layout.Meta
	// Filter was in effect for the whole commit, unless Everything is set.
	Filter *Filter
	// Keys counts the dirty keys by scope.
	Keys map[uint64]int
	// Records and Bytes are the number of all records written or deleted, and the size of all values.
	Records, Bytes int
	// Everything means that any scope may be affected: by a flush, a split or a gap.
	Everything bool
	// Transaction means that the commit ends a participant of a cross-shard transaction.
	Transaction bool
}

// Log is the in-memory state of one replica's dirty-key log. Set Shard and Meta before its first use.
type Log struct {
	Report
	since map[uint64]katakv.Index // by scope; nil until it is read from the engine
	block []byte
	// open is set between the first entry of a batch and its commit.
	open bool
	// interrupted means that the stored dirty keys are incomplete, and must be discarded before the next entry.
	interrupted       bool
	trimmed, obsolete katakv.Index
	untrimmedBytes    int
}

// Add records the key of an effect of the current entry as dirty, if a search index covers the key.
func (l *Log) Add(kind layout.Effect, key, value []byte) {
	if l.Filter != nil {
		l.add(kind, key, value)
	}
}

// add counts an effect for the commit's report. If the effect changes a record that a search index covers, or deletes a
// range of records, add appends the key or range to the batch's block of dirty keys.
func (l *Log) add(kind layout.Effect, key, value []byte) {
	if l.Bytes += len(value); !layout.IsRecordKey(key) {
		return
	}
	if l.Records++; kind == layout.EffectDeleteRange {
		l.block, l.Everything = command.AppendBytes(command.AppendBytes(l.block, key), value), true
	} else if l.Filter.count(key, l.Keys) {
		// The zero is the length of an empty range end, which marks a single key.
		l.block = append(command.AppendBytes(l.block, key), 0)
	}
}

// Interrupt declares that the current entry changes keys without calling Add.
func (l *Log) Interrupt() { l.interrupted, l.Everything = l.Filter != nil, true }

// Writer adds dirty keys to the batch of a kv.Writer. The zero value writes none.
type Writer struct {
	Engine   engine.Reader
	Batch    engine.Batch
	Observer Observer
}

// Begin must be called before each entry is applied. It loads the state of the replica's dirty-key log on first use,
// and switches to the observer's current filter, so that the entry's changes are recorded for the current search
// indexes.
func (w *Writer) Begin(l *Log) error {
	if w.Observer == nil || l.Meta.Slots == nil {
		return nil
	}
	filter := w.Observer.Filter()
	if l.since == nil {
		if err := w.load(l); err != nil {
			return err
		}
	}
	// A log that has a gap, or that no search index needs, is deleted. Recording then starts anew, and readers at an
	// earlier position get ErrGap.
	if l.interrupted || filter == nil && len(l.since) > 0 {
		w.Batch.DeleteRange(layout.DirtyKeySpan(l.Shard))
		clear(l.since)
		l.Filter, l.block, l.interrupted = nil, nil, false
	}
	if filter != l.Filter {
		w.changeScopes(l, filter)
	}
	l.open = true
	return nil
}

// load reads the stored state of a replica's dirty-key log: how far it is trimmed, and since which Raft index it
// records the keys of each search index (scope). A log that does not match the replica's state is marked as
// interrupted, so that Begin deletes it.
func (w *Writer) load(l *Log) (err error) {
	l.since, l.Keys, l.untrimmedBytes = make(map[uint64]katakv.Index), make(map[uint64]int), trimBytes
	l.trimmed, err = readHead(w.Engine, l.Shard, l.Meta)
	if l.interrupted = errors.Is(err, ErrGap); l.interrupted || errors.Is(err, engine.ErrNotFound) {
		return nil
	}
	scopes := engine.Span{Start: keyOf(l.Shard, kindScope, 0), End: keyOf(l.Shard, kindScope+1, 0)}
	return errors.Join(err, w.Engine.Scan(scopes, func(key, value []byte) bool {
		since, _ := binary.Uvarint(value)
		l.since[numberOf(key)] = katakv.Index(since)
		return true
	}))
}

// changeScopes switches a log to a new filter after search indexes were created or dropped. It forgets the dropped
// scopes. For each new scope it stores the applied index, because only later changes are recorded for it.
func (w *Writer) changeScopes(l *Log, filter *Filter) {
	for _, id := range slices.Sorted(maps.Keys(l.since)) {
		if _, kept := slices.BinarySearch(filter.ids, id); !kept {
			delete(l.since, id)
			w.Batch.Delete(keyOf(l.Shard, kindScope, id))
		}
	}
	for _, id := range filter.ids {
		if _, known := l.since[id]; !known {
			l.since[id] = l.Meta.Applied
			w.writeScope(l.Shard, id, l.Meta.Applied)
		}
	}
	// The report's counts by scope are incomplete if the filter changes within a batch, or if there was no filter
	// before.
	l.Everything = l.Everything || l.open || l.Filter == nil
	l.Filter = filter
}

func (w *Writer) writeScope(shard katakv.ShardID, id uint64, since katakv.Index) {
	w.Batch.Set(keyOf(shard, kindScope, id), binary.AppendUvarint(nil, uint64(since)))
}

func (w *Writer) writeHead(shard katakv.ShardID, meta *layout.Meta, trimmed katakv.Index) {
	head := layout.AppendUvarints(nil, uint64(meta.Replica), uint64(meta.Applied), uint64(trimmed))
	w.Batch.Set(keyOf(shard, kindHead, 0), head)
}

// Flush adds a replica's collected dirty keys to the engine batch as one block, and occasionally trims blocks that the
// search indexes no longer need. It must be called before the batch is committed.
func (w *Writer) Flush(l *Log) {
	isObserved := l.since != nil
	if isObserved && (l.Transaction || l.Everything) {
		w.Observer.Transacting(&l.Report)
	}
	if l.Filter == nil || l.interrupted {
		return
	}
	if len(l.block) > 0 {
		w.Batch.Set(keyOf(l.Shard, kindBlock, l.Meta.Applied), l.block)
		l.untrimmedBytes += len(l.block) + blockOverhead
		if l.block = l.block[:0]; cap(l.block) > trimBytes {
			l.block = nil
		}
	}
	if l.untrimmedBytes >= trimBytes && l.trimmed < l.obsolete && l.obsolete <= l.Meta.Applied {
		w.Batch.DeleteRange(blocksBetween(l.Shard, l.trimmed, l.obsolete))
		l.trimmed, l.untrimmedBytes = l.obsolete, 0
	}
	// The header is written even without dirty keys: readers treat a header with an older applied index as a gap.
	w.writeHead(l.Shard, l.Meta, l.trimmed)
}

// Committed must be called after the batch is committed. It reports the commit to the observer, which returns how far
// the dirty-key log may be trimmed, and resets the report for the next batch.
func (w *Writer) Committed(l *Log) {
	if l.since != nil && (l.Filter != nil || w.Observer.Filter() != nil) {
		l.obsolete = w.Observer.Recorded(&l.Report)
		clear(l.Keys)
	}
	l.Records, l.Bytes, l.Everything, l.Transaction, l.open = 0, 0, false, false, false
}

// Split copies the dirty-key log to a new shard, so that the new shard can continue from its parent's search indexes.
// All earlier entries must be committed. meta is nil if the new shard has no replica here.
func (w *Writer) Split(l *Log, child katakv.ShardID, meta *layout.Meta) error {
	if l.Everything = true; l.Filter == nil || l.interrupted || meta == nil {
		return nil
	}
	size := 0
	err := w.Engine.Scan(blocksBetween(l.Shard, l.trimmed, l.Meta.Applied), func(key, block []byte) bool {
		w.Batch.Set(keyOf(child, kindBlock, numberOf(key)), block)
		size += len(block) + blockOverhead
		return size <= maxInheritedBytes
	})
	w.writeHead(child, meta, l.trimmed)
	for _, id := range l.Filter.ids {
		since := l.since[id]
		if size > maxInheritedBytes {
			// The copy is incomplete. Claiming no change before the split makes readers get ErrGap and rebuild.
			since = meta.Applied
		}
		w.writeScope(child, id, since)
	}
	return err
}
