package kv

import (
	"bytes"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/history"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// Writer applies entries of many shards in one engine batch. It reads from the engine only for splits, timelines and
// entries that older releases wrote. Before such an entry it commits the batch, which is allowed between any two
// entries.
type Writer struct {
	engine    engine.Engine
	batch     engine.Batch
	history   history.Writer
	dirtyKeys dirtykeys.Writer

	// expectReads says that clients ask this node for what the entries write.
	expectReads bool
	// touched are the shards whose Meta must be written with the open batch, in order of their first entry.
	touched []*ShardState
	// openMap is the encoded cluster map that the open batch writes, and newMap the committed one that MapChanged will
	// return. nil means no change.
	openMap, newMap []byte
	// openSplits are the new shards whose replicas the open batch creates, and splits the committed ones that Splits
	// will return.
	openSplits, splits []katakv.ShardID
	// keyWrites is what KeyWrites returns.
	keyWrites uint64
	// wantsFlush is what WantsFlush returns.
	wantsFlush bool
	// failed is the first error. Nothing is committed after it, since the batch may hold half an entry.
	failed error
}

// NewWriter returns a writer into e. While it is used, nobody else may commit changes to the keys of its shards.
func NewWriter(e engine.Engine) *Writer {
	w := &Writer{engine: e, batch: e.NewBatch()}
	w.history = history.NewWriter(e, w.batch, w.Commit)
	return w
}

// Observe makes the writer record the changed keys that o asks for. Call it before the first entry.
func (w *Writer) Observe(o dirtykeys.Observer) {
	w.dirtyKeys = dirtykeys.Writer{Engine: w.engine, Batch: w.batch, Observer: o}
}

// ExpectReads says whether clients will ask this node for what the next entries write: whether it leads their shard.
// Then the engine keeps the new values at hand.
func (w *Writer) ExpectReads(on bool) { w.expectReads = on }

// KeyWrites returns how often the applied entries have written or deleted a key, or a range of keys. Cached scripts and
// touches do not count.
func (w *Writer) KeyWrites() uint64 { return w.keyWrites }

// maxBatchBytes is the size at which a batch is committed before the next entry. It bounds memory, and is large enough
// that commits cost little.
const maxBatchBytes = 4 << 20

// Apply applies the entry at index, which must follow m's applied index. data is its payload, empty for Raft's own
// entries. It returns false if the entry has no effect because the shard's slots have changed since it was made: its
// requests must then be executed again. An error means that the entry or the engine cannot be trusted: the open batch
// is never committed, and the node must stop.
func (w *Writer) Apply(m *ShardState, index katakv.Index, term katakv.Term, data []byte) (bool, error) {
	if w.batch.Bytes() >= maxBatchBytes {
		w.failed = w.Commit()
	}
	if w.failed = w.beginEntry(m, index, term); w.failed != nil {
		return false, w.failed
	}
	effective, err := w.applyEntry(m, index, term, data)
	if err != nil {
		w.failed = fmt.Errorf("apply entry %d of %v: %w", index, m.shard, err)
		return false, w.failed
	}
	if effective && m.meta.History.On() {
		if w.failed = w.history.Append(&m.history, index, data); w.failed != nil {
			return false, w.failed
		}
	}
	// An entry without effect counts as applied too: every replica skips it alike.
	w.advance(m, index, term)
	return effective, nil
}

// ApplyConf applies an entry that changed the Raft configuration to cs. The writer keeps cs, which must not change any
// more. configured is the epoch of the change of members that the configuration follows. Pass the present values for
// what did not change.
func (w *Writer) ApplyConf(
	m *ShardState, index katakv.Index, term katakv.Term, cs *raftpb.ConfState, configured katakv.Epoch,
) error {
	if w.failed = w.beginEntry(m, index, term); w.failed != nil {
		return w.failed
	}
	m.meta.ConfState, m.meta.Configured = cs, configured
	w.advance(m, index, term)
	return nil
}

// Commit commits everything that was applied since the last Commit, with the Meta of each changed shard. The changes
// are visible on return, and durable after the engine's next flush. Without changes it does nothing.
func (w *Writer) Commit() error {
	if w.failed != nil {
		return w.failed
	}
	if len(w.touched) == 0 {
		return nil
	}
	// Invariant: an entry's effects, its history, its dirty keys and the applied index are in one atomic batch. The
	// engine has no log of its own, so after a crash the Raft log is replayed from the stored applied index. An index
	// in another batch could skip entries, or apply them twice.
	for _, m := range w.touched {
		w.history.Flush(&m.history)
		w.dirtyKeys.Flush(&m.dirtyKeys)
		w.continueKeyCounts(m)
		w.writeMeta(m)
	}
	if err := w.engine.Commit(w.batch); err != nil {
		w.failed = fmt.Errorf("commit applied entries: %w", err)
		return w.failed
	}
	// Others learn of changes only from here on, when they can read them in the engine.
	for i, m := range w.touched {
		m.touched = false
		w.dirtyKeys.Committed(&m.dirtyKeys)
		w.touched[i] = nil
	}
	w.touched = w.touched[:0]
	// The batch's cluster map and new shards are now committed, so MapChanged and Splits may report them.
	if w.openMap != nil {
		w.newMap, w.openMap = w.openMap, nil
	}
	w.splits, w.openSplits = append(w.splits, w.openSplits...), nil
	return nil
}

// Splits returns the new shards whose replicas were created here, by committed splits, since the last call. The slice
// belongs to the caller.
func (w *Writer) Splits() []katakv.ShardID {
	made := w.splits
	w.splits = nil
	return made
}

// MapChanged returns the encoded cluster map if a committed entry changed it since the last call, else nil.
// The slice belongs to the caller.
func (w *Writer) MapChanged() []byte {
	encoded := w.newMap
	w.newMap = nil
	return encoded
}

// beginEntry prepares to apply the entry at index, and stops the node unless that is the shard's next entry. If the
// entry has a new term, it ends the change log's timeline of the earlier term. It also prepares the log of dirty keys
// for search indexes.
func (w *Writer) beginEntry(m *ShardState, index katakv.Index, term katakv.Term) error {
	if index > katakv.MaxRevision.Index() || index != m.meta.Applied+1 || term < m.meta.AppliedTerm {
		invariant.Check(false, "%v: apply entry %d of term %d after entry %d of term %d; no index is above %d",
			m.shard, index, term, m.meta.Applied, m.meta.AppliedTerm, katakv.MaxRevision.Index())
	}
	if w.failed != nil {
		return w.failed
	}
	ended, err := w.history.EndTimeline(&m.history, term)
	if ended {
		w.touch(m) // the entry may need to commit the batch before it is applied
	}
	return errors.Join(err, w.dirtyKeys.Begin(&m.dirtyKeys))
}

// advance records that m has applied the entry at index.
func (w *Writer) advance(m *ShardState, index katakv.Index, term katakv.Term) {
	m.meta.Applied, m.meta.AppliedTerm, m.recent.applied = index, term, index
	w.touch(m)
}

// touch makes the next Commit write m's Meta.
func (w *Writer) touch(m *ShardState) {
	if !m.touched {
		m.touched = true
		w.touched = append(w.touched, m)
	}
}

// writeMeta adds a shard's Meta record, with its applied index, to the batch. This happens at every commit, so the
// record is encoded directly into the batch, and the Raft configuration is encoded again only when it has changed.
func (w *Writer) writeMeta(m *ShardState) {
	if m.confOf != m.meta.ConfState {
		m.conf, m.confOf = layout.AppendConf(m.conf[:0], m.meta.ConfState), m.meta.ConfState
	}
	header := m.meta.HeaderBytes()
	key, value := w.batch.SetDeferred(layout.MetaKeyBytes, header+len(m.conf))
	layout.AppendMetaKey(key[:0], m.shard, layout.SubMeta)
	layout.PutMetaHeader(value[:header], &m.meta)
	copy(value[header:], m.conf)
}

// applyEntry adds the effects of one entry to the batch. effective is false if the entry was made for other slots than
// the shard has now: then it changes nothing.
func (w *Writer) applyEntry(
	m *ShardState, index katakv.Index, term katakv.Term, data []byte,
) (effective bool, err error) {
	switch {
	case len(data) == 0:
		return true, nil
	case commandlog.HoldsCommands(data):
		return true, w.applyCommands(m, index, term, data)
	}
	// An entry that was evaluated before a split may write keys of the new shard, whose own log now orders them. It is
	// skipped as a whole. All replicas decide alike, because their slots depend only on the log.
	e, err := layout.DecodeEntry(data)
	if err != nil || !layout.SameSlots(e.Slots, m.meta.Slots) {
		return false, err
	}
	m.meta.Level = max(m.meta.Level, data[1])
	m.meta.Clock, m.meta.Time = max(m.meta.Clock, e.Stamp.Clock), max(m.meta.Time, e.Stamp.Time)
	m.recent.clock = m.meta.Clock
	if e.Flags&layout.EntrySplit != 0 {
		return true, w.applySplit(m, index, term, e.Data)
	}
	if e.Flags&layout.EntryClockStep != 0 {
		return true, m.applyClockStep(&e)
	}
	if e.Flags&layout.EntryHistory != 0 {
		return true, w.history.Change(&m.history, index, e.Data)
	}
	if e.Flags&layout.EntryMemory != 0 {
		m.meta.Remembered, m.meta.SweepAt, m.meta.SweepSlot = e.Memory.Remembered, e.Memory.SweepAt, e.Memory.SweepSlot
	}
	if e.Flags&layout.EntryTransactions != 0 {
		m.meta.Transactions = e.Transactions
	}
	if e.Flags&layout.EntryAudit != 0 {
		m.audited = index // the replicas' checksums are compared at this index
	}
	return true, w.applyEffects(m, index, e.Data)
}

// maxPrecachedBytes is the largest record that is cached before anybody has read it. A larger one would displace many
// small ones, and its copy costs about as much as the cache miss that it might save.
const maxPrecachedBytes = 8 << 10

// applyEffects adds the writes of an entry to the batch. A write of the cluster map is also kept for MapChanged.
func (w *Writer) applyEffects(m *ShardState, index katakv.Index, data []byte) error {
	for len(data) > 0 {
		kind, key, value, rest, err := layout.TakeEffect(data)
		if err != nil {
			return err
		}
		if locks.IsTransactionKey(key) {
			err = m.recordTransaction(kind, key, value)
		}
		if err != nil {
			return err
		}
		m.recent.record(index, kind, key)
		m.keyCounts.record(kind, key)     // invalidates the cached key counts that the effect changes
		m.dirtyKeys.Add(kind, key, value) // logs the changed key for search indexes
		changesData := layout.IsRecordKey(key) && !layout.IsScriptKey(key) && !layout.IsTouch(data)
		if changesData {
			w.keyWrites++
			m.recent.changed = index
		}
		switch kind {
		case layout.EffectPut:
			w.batch.Set(key, value)
			m.Memory.Large.Record(key, len(key)+len(value))
			if w.expectReads && layout.IsRecordKey(key) && len(value) <= maxPrecachedBytes {
				w.batch.ExpectReads() // this node leads the shard, so the value cache keeps the new value
			}
			if key[0] == layout.PrefixMeta && key[len(key)-1] == layout.SubMap {
				w.openMap = bytes.Clone(value)
			}
		case layout.EffectDelete:
			w.batch.Delete(key)
		case layout.EffectDeleteRange:
			w.batch.DeleteRange(engine.Span{Start: key, End: value})
		}
		data = rest
	}
	return nil
}

// applySplit applies a shard split. If the new shard gets a replica on this node, it also inherits the parent's change
// log timelines and standby position.
func (w *Writer) applySplit(m *ShardState, index katakv.Index, term katakv.Term, data []byte) error {
	slots := m.meta.Slots
	m.keyCounts = nil
	// The slots stay the same if the split was applied before. openSplits is empty if the new shard has no replica
	// here.
	if err := w.split(m, index, term, data); err != nil || m.meta.Slots == slots || len(w.openSplits) == 0 {
		return err
	}
	child := w.openSplits[len(w.openSplits)-1]
	return errors.Join(w.history.SplitTimelines(m.shard, child, index), w.splitStandby(m.shard, child))
}

// split applies the shard split in the entry at index: the parent gives its slots from the split point on to a new
// shard. No keys move, because they are stored by slot. The new shard gets a Meta record with its share of the counters
// of request ids and transactions. If it has no replica on this node, its keys are deleted here.
func (w *Writer) split(m *ShardState, index katakv.Index, term katakv.Term, data []byte) error {
	s, err := layout.DecodeSplit(data)
	if err != nil {
		return err
	}
	meta := &m.meta
	if !s.Divides(meta.Slots) {
		return nil // applied before: a new leader that did not know of it has proposed it again
	}
	if err := w.Commit(); err != nil { // RememberedIn reads the engine, which must hold all earlier entries
		return err
	}
	slots := slot.Range{First: s.At, Last: meta.Slots.Last}
	remembered := int64(0)
	if meta.Remembered > 0 {
		if remembered, err = layout.RememberedIn(w.engine, slots); err != nil {
			return err
		}
	}
	transactions := int64(0)
	if meta.Transactions > 0 {
		if transactions, err = locks.TransactionsIn(w.engine, slots); err != nil {
			return err
		}
	}
	if _, err := layout.ReadMeta(w.engine, s.Child); err == nil {
		return fmt.Errorf("a replica of %v already exists before its split from %v", s.Child, m.shard)
	} else if !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if m.LocksFrom(s.At) {
		return fmt.Errorf("%v is split at slot %d while a transaction locks keys from there on", m.shard, s.At)
	}
	meta.Remembered -= remembered
	invariant.Check(meta.Remembered >= 0, "%v remembers %d bytes of requests after a split", m.shard, meta.Remembered)
	meta.Transactions -= transactions
	invariant.Check(meta.Transactions >= 0, "%v has %d transactions after a split", m.shard, meta.Transactions)
	// The parent loses the slots in the batch that creates the child. After any crash, the keys therefore belong to
	// exactly one replica, or are deleted.
	meta.Slots = &slot.Range{First: meta.Slots.First, Last: s.At - 1}
	m.unfinished.Keep(*meta.Slots)
	child := s.ChildMeta(meta.Replica)
	if child == nil { // the child has no replica on this node
		layout.DeleteSlots(w.batch, slots)
		return w.dirtyKeys.Split(&m.dirtyKeys, s.Child, nil)
	}
	// The record of a sequence of request ids serves all slots of a shard, so both shards need it to recognize retries.
	sequences, err := layout.CopySequences(w.engine, w.batch, meta.Slots.First, slots.First)
	if err != nil {
		return err
	}
	remembered += sequences
	child.Applied, child.AppliedTerm, child.Slots, child.Level = index, term, &slots, meta.Level
	child.Clock, child.Time, child.Remembered, child.SweepAt = meta.Clock, meta.Time, remembered, meta.SweepAt
	child.Transactions, child.Step = transactions, meta.Step
	if meta.History.On() {
		child.History = layout.History{From: index + 1, Since: meta.History.Since}
	}
	layout.WriteMeta(w.batch, s.Child, child)
	w.openSplits = append(w.openSplits, s.Child) // Splits reports the new replica once the batch is committed
	// The child gets a copy of the log of changed keys, so that it can continue from the parent's search indexes.
	return w.dirtyKeys.Split(&m.dirtyKeys, s.Child, child)
}

// splitStandby copies the parent's standby replication position, if it has one, to the new shard of a split. The split
// has committed all earlier entries, so the engine has the current position.
func (w *Writer) splitStandby(parent, child katakv.ShardID) error {
	data, err := w.engine.Get(layout.MetaKey(parent, layout.SubStandby))
	if errors.Is(err, engine.ErrNotFound) {
		return nil
	}
	if err == nil {
		w.batch.Set(layout.MetaKey(child, layout.SubStandby), data)
	}
	return err
}
