package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// DefaultSegmentBytes is small enough that a log with few records takes little of the disk, and large enough that a
	// new segment, which takes three syncs, is rare.
	DefaultSegmentBytes = 16 << 20

	// DefaultMaxRecordBytes bounds one batch: several entries of katakv.MaxEntryBytes, and half of what the 32-bit
	// lengths and offsets could hold.
	DefaultMaxRecordBytes = 1 << 30

	// MinSegmentBytes leaves space for the header, the seal and a few small batches. Tests use it.
	MinSegmentBytes = 512

	// maxIdleBufferBytes is the largest encode buffer that is kept between appends, so that one large value does not
	// hold its memory for ever.
	maxIdleBufferBytes = 4 << 20
)

// Batch has the updates that one pass of the core wants to make durable, in order. On the disk, a batch is what one
// write adds to a segment: usually the updates of all Batches of one Append.
type Batch struct{ Updates []Update }

// Update is what one replica appends. Zero fields are absent. The log keeps no reference to it.
type Update struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	// HardState is nil if it has not changed. It is written atomically with the entries.
	HardState *raftpb.HardState
	// Snapshot, if its Index is not 0, says that the state engine durably holds the replica's state at (Index, Term).
	// All older entries become obsolete, and the log continues after Index.
	Snapshot SnapshotMark
	// Entries are contiguous. They replace all entries from the index of the first of them on.
	Entries []*raftpb.Entry
	// Destroyed writes a tombstone: the replica is removed for good and all its older records are obsolete. The other
	// fields are ignored. A ReplicaID is never reused: another update of a destroyed replica is a bug.
	Destroyed bool
}

// SnapshotMark is the position after which a replica's log continues. Index 0 means none.
type SnapshotMark struct {
	Index katakv.Index
	Term  katakv.Term
}

// ReplicaKey identifies a replica in the log.
type ReplicaKey struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
}

// Options configure a Log. Zero fields select the defaults.
type Options struct {
	// FS is the file system of the log; nil is the operating system's.
	FS vfs.FS
	// SegmentBytes is the size of a segment. A batch that does not fit gets a larger segment of its own.
	SegmentBytes int64
	// MaxRecordBytes bounds one batch on the disk. An Append above it writes one batch for each Update.
	MaxRecordBytes int64
	// Logger reports cut tails and created and removed segments; nil discards them.
	Logger *slog.Logger
	// Unsynced makes no write durable. The caller syncs the files after Close, and discards them after a crash.
	Unsynced bool
	// Replay is called by [Open] and [Read] once the log is verified, and may apply entries. It returns, for some
	// replicas, the index up to which they are applied. Only the later entries are loaded, because a log may be much
	// larger than the memory. With nil, all are.
	Replay func(*Contents) (applied map[ReplicaKey]katakv.Index, err error)

	direct bool // write past the page cache, see [disk.SyncedWriter]
}

// withDefaults returns the options with defaults in place of zero fields, or an error if a size is out of range. It
// enables direct I/O only for synced writes to the operating system's file system.
func (o Options) withDefaults() (Options, error) {
	if o.FS == nil {
		o.FS, o.direct = vfs.Default, true
	}
	if o.Unsynced {
		o.FS, o.direct = disk.Unsynced(o.FS), false
	}
	// The wrapper reports failed syncs as a [disk.SyncError].
	o.FS = disk.New(o.FS)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, DefaultSegmentBytes)
	o.MaxRecordBytes = cmp.Or(o.MaxRecordBytes, DefaultMaxRecordBytes)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.SegmentBytes < MinSegmentBytes || o.SegmentBytes > DefaultMaxRecordBytes {
		return o, fmt.Errorf("raft log: segment size %d is not between %d and %d",
			o.SegmentBytes, MinSegmentBytes, DefaultMaxRecordBytes)
	}
	if o.MaxRecordBytes < MinSegmentBytes || o.MaxRecordBytes > DefaultMaxRecordBytes {
		return o, fmt.Errorf("raft log: record limit %d is not between %d and %d",
			o.MaxRecordBytes, MinSegmentBytes, DefaultMaxRecordBytes)
	}
	return o, nil
}

// Log is an open log. The package comment has the rules for its use.
type Log struct {
	dir  string
	opts Options

	// segments are ordered by id, without gaps. The last one is active: it is written to, and only its file is open.
	segments []segment
	file     vfs.File
	writer   disk.SyncedWriter // of file
	// spares are the names of files that can become segments, each of SegmentBytes.
	spares   []string
	newSpare newSpare
	// conserves is set by ConserveSpace.
	conserves bool
	// tidies counts the calls of Tidy since the active segment was created.
	tidies int

	replicas   map[ReplicaKey]*replicaState
	tombstones map[ReplicaKey]uint64 // id of the segment that holds the tombstone

	// endsWithEmptyBatch says that the last batch has no records. Its presence on disk proves that all records before
	// it were synced.
	endsWithEmptyBatch bool
	// durableOldest is the oldest segment needed according to the last durable batch. Invariant: no segment >=
	// durableOldest is ever removed.
	durableOldest atomic.Uint64
	unsynced      unsyncedBatches

	buf      []byte // the batch that is being encoded, with its header
	bufFlags byte
	// bufNeedsSync says that the batch is synced at once even if syncs are deferred.
	bufNeedsSync bool
	err          error // the first failure; all later calls return it
	counters     Stats // without the sizes
	// appending is the size of the running Append or Tidy.
	appending atomic.Int64
}

// Append writes the updates of all batches in order, syncs them, and returns when they are durable. Usually that is one
// write and one sync. The log keeps no reference to the batches. After an error it is unknown whether the updates are
// durable, and the log cannot be used any more. [Log.DeferSyncs] makes it omit most syncs.
func (l *Log) Append(batches []*Batch) error {
	if l.err != nil {
		return l.err
	}
	var total int64
	for _, b := range batches {
		for i := range b.Updates {
			total += maxUpdateBytes(&b.Updates[i])
		}
	}
	if total == 0 {
		return nil
	}
	// The node's check for a stalled disk reads this size, and allows a large write more time.
	l.appending.Store(total)
	defer l.appending.Store(0)
	activeBefore := l.active().id
	if err := l.appendAll(batches, total); err != nil {
		return l.fail("append", err)
	}
	// Segments are removed only after the sync, because it is the new batch that declares them unneeded. If a crash
	// lost that batch, recovery would report them as missing.
	if err := l.removeUnneeded(); err != nil {
		return l.fail("remove segments", err)
	}
	if err := l.prepareSpare(); err != nil {
		return l.fail("zero a spare segment", err)
	}
	// A busy log gets few calls of Tidy, but must not grow without bound. So each rollover checks its size.
	if l.active().id != activeBefore && l.oversized() {
		return l.tidy()
	}
	return nil
}

// Probe writes and syncs an empty batch, so that the caller can measure the disk of an idle log. Any error is final.
func (l *Log) Probe() error {
	if l.err != nil {
		return l.err
	}
	if err := l.writeEmpty(); err != nil {
		return err
	}
	return l.Sync()
}

// WrittenBytes returns the size of all batches that were written since the log was opened.
func (l *Log) WrittenBytes() int64 { return l.counters.WrittenBytes }

// Appending returns about how many bytes a running Append or Tidy is making durable, or 0 if none runs. It may be
// called from any goroutine.
func (l *Log) Appending() int64 { return l.appending.Load() }

// appendAll writes the updates, which take up to total bytes, as one batch if that is within the limit, else as one
// batch for each update.
func (l *Log) appendAll(batches []*Batch, total int64) error {
	// A batch has one checksum, so recovery keeps all of it or nothing. An update is never divided between batches: a
	// crash could then keep entries without the HardState of their term.
	oneBatch := total+batchHeaderBytes+batchAlign <= l.opts.MaxRecordBytes
	if oneBatch {
		if err := l.begin(total); err != nil {
			return err
		}
	}
	for _, b := range batches {
		for i := range b.Updates {
			u := &b.Updates[i]
			if oneBatch {
				l.encodeUpdate(u)
				continue
			}
			size := maxUpdateBytes(u)
			if size+batchHeaderBytes+batchAlign > l.opts.MaxRecordBytes {
				return fmt.Errorf("shard %v replica %v: %d bytes: %w", u.Shard, u.Replica, size, ErrTooLarge)
			}
			if err := l.begin(size); err != nil {
				return err
			}
			l.encodeUpdate(u)
			if err := l.writeUnlessEmpty(); err != nil {
				return err
			}
		}
	}
	if oneBatch {
		return l.writeUnlessEmpty()
	}
	return nil
}

// begin starts a batch with up to size bytes of records. It creates a new segment if the active one has no space for
// it.
func (l *Log) begin(size int64) error {
	// Invariant: the active segment always has space for its seal, without which the log cannot continue in the next
	// one. A rollover must come before any record is encoded, because the index stores the records' locations.
	need := int64(batchHeaderBytes+batchAlign+sealBytes) + size
	if a := l.active(); a.end+need > a.size {
		if err := l.rollOver(need); err != nil {
			return fmt.Errorf("roll over: %w", err)
		}
	}
	// Allocated at once: otherwise large values would be copied each time the buffer grows.
	l.buf = beginBatch(slices.Grow(l.buf[:0], int(need)))
	l.bufFlags, l.bufNeedsSync = 0, false
	return nil
}

// writeEmpty writes a batch without records. Its header proves to recovery that all earlier batches were
// synced, and names the oldest segment that is still needed. An error is final for the log.
func (l *Log) writeEmpty() error {
	err := l.begin(0)
	if err == nil {
		err = l.write()
	}
	if err != nil {
		return l.fail("write empty batch", err)
	}
	return nil
}

// writeUnlessEmpty is write for a batch that is of no use without records.
func (l *Log) writeUnlessEmpty() error {
	if len(l.buf) == batchHeaderBytes {
		return nil
	}
	return l.write()
}

// write writes the started batch at the end of the active segment and syncs it, unless syncs are deferred. The batch's
// offset may begin a new block of the segment, the unit in which compaction reads it.
func (l *Log) write() error {
	// Invariant: a batch never claims that more is synced than is. Recovery relies on that to tell a torn tail from
	// damage. Unless syncs are deferred, the previous batch is synced, so at most the last one can be torn.
	unsynced := l.UnsyncedBytes()
	a, empty, oldest := l.active(), len(l.buf) == batchHeaderBytes, l.oldestNeeded()
	l.buf = finishBatch(l.buf, a.id, a.end, oldest, unsynced, l.bufFlags)
	if a.end+int64(len(l.buf)) > a.size {
		invariant.Check(false, "raft log: batch of %d bytes at %d overruns segment %d of %d bytes",
			len(l.buf), a.end, a.id, a.size)
	}
	// A direct write syncs only itself, so it must not follow unsynced batches.
	if unsynced > 0 || l.unsynced.allowed.Load() {
		if err := l.writeDeferred(oldest); err != nil {
			return err
		}
	} else {
		if err := l.writer.WriteAt(l.buf, a.end); err != nil {
			return err
		}
		// WriteAt has synced. Only now may durableOldest advance and allow the removal of segments.
		l.durableOldest.Store(oldest)
		l.counters.Syncs++
	}
	a.addBatch(a.end)
	a.end += int64(len(l.buf))
	l.endsWithEmptyBatch = empty && unsynced == 0
	l.counters.Batches++
	l.counters.WrittenBytes += int64(len(l.buf))
	if cap(l.buf) > maxIdleBufferBytes {
		l.buf = nil
	}
	return nil
}

// encodeUpdate adds u to the started batch and to the index. The index is ahead of the disk until write. If the write
// fails, the log returns only errors from then on, so nobody reads that index.
func (l *Log) encodeUpdate(u *Update) {
	key := ReplicaKey{Shard: u.Shard, Replica: u.Replica}
	if _, destroyed := l.tombstones[key]; destroyed || u.Replica == 0 {
		invariant.Check(false, "raft log: update of %v %v, which is no replica or was destroyed", u.Shard, u.Replica)
	}
	l.counters.Records++
	if u.Destroyed {
		l.buf, l.bufNeedsSync = appendTombstone(l.buf, key), true
		l.removeReplica(key)
		return
	}
	r := l.replica(key)
	l.bufNeedsSync = l.bufNeedsSync || !r.deferrable(u)
	// The mark must precede the entries: on replay it drops all entries that come before it in the log.
	if u.Snapshot.Index != 0 {
		start := len(l.buf)
		l.buf = appendSnapshot(l.buf, 0, key, u.Snapshot)
		l.setSnapshot(r, u.Snapshot, l.locationOf(start, len(l.buf)))
	}
	if len(u.Entries) > 0 {
		l.encodeEntries(r, u.Entries)
	}
	if u.HardState != nil {
		start := len(l.buf)
		hs := hardState{term: u.HardState.GetTerm(), vote: u.HardState.GetVote(), commit: u.HardState.GetCommit()}
		l.buf = appendHardState(l.buf, 0, key, hs)
		r.term, r.vote = hs.term, hs.vote
		l.setHardState(r, l.locationOf(start, len(l.buf)))
	}
}

// encodeEntries adds a replica's contiguous Raft entries to the started batch, as one record. As in Raft, they replace
// any entries from the first one's index on. The in-memory index gets a location for each entry, because entries are
// released and truncated individually.
func (l *Log) encodeEntries(r *replicaState, entries []*raftpb.Entry) {
	first := katakv.Index(entries[0].GetIndex())
	l.truncateFrom(r, first)
	l.buf = appendEntriesHead(l.buf, 0, r.key, first, len(entries))
	for i, e := range entries {
		index := katakv.Index(e.GetIndex())
		if index != first+katakv.Index(i) {
			invariant.Check(false, "raft log: %v %v: entry %d follows entry %d",
				r.key.Shard, r.key.Replica, index, first+katakv.Index(i)-1)
		}
		start := len(l.buf)
		l.buf = appendEntry(l.buf, e)
		l.pushEntry(r, l.locationOf(start, len(l.buf)))
	}
}

// locationOf turns offsets in the started batch into a location in the log.
func (l *Log) locationOf(start, end int) location {
	a := l.active()
	return location{segment: uint32(a.id), offset: uint32(a.end) + uint32(start), bytes: uint32(end - start)}
}

// Release allows the log to remove a replica's entries up to and including upTo, because the state engine has flushed
// them. The log keeps the entry at upTo, or the last one if upTo is beyond it, so that its term can be compared with
// the engine's after a restart. A release is not written to disk: after a restart, released entries may be recovered
// again. A later Append or Tidy frees the space. Unknown replicas are ignored.
func (l *Log) Release(shard katakv.ShardID, replica katakv.ReplicaID, upTo katakv.Index) {
	if r := l.replicas[ReplicaKey{Shard: shard, Replica: replica}]; r != nil {
		l.releaseTo(r, upTo)
	}
}

// Close syncs what is not durable yet, and closes the files. It may be called twice.
func (l *Log) Close() error {
	if l.file == nil {
		return nil
	}
	l.writer.Close()
	err := errors.Join(l.Sync(), l.file.Close(), l.newSpare.close())
	l.file = nil
	if l.err == nil {
		l.err = ErrClosed
	}
	if err != nil {
		return fmt.Errorf("close raft log %s: %w", l.dir, err)
	}
	return nil
}

// fail makes this call and all later ones return err.
func (l *Log) fail(what string, err error) error {
	// After a failed sync the kernel may have dropped the dirty pages, and a second sync could succeed without them. So
	// the log never retries.
	l.err = fmt.Errorf("raft log %s: %s: %w", l.dir, what, err)
	return l.err
}
