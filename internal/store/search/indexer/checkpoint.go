package indexer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/block"
)

// Files stores the manifest and numbered, immutable segment files. It must be safe for concurrent use.
type Files interface {
	// Load returns the manifest, which is nil if there is none, and maps all files.
	Load() (manifest []byte, files map[uint64][]byte, err error)
	// Create writes, syncs and maps a file. After an error the file does not exist.
	Create(number uint64, write func(io.Writer) error) ([]byte, error)
	// Remove unmaps and deletes a file.
	Remove(number uint64) error
	// SetManifest atomically replaces the manifest. On return, it and all created files are durable.
	SetManifest(data []byte) error
	// Poll is called often while mapped files are read, so that their resident pages can be limited.
	Poll()
	// Epoch returns the epoch of all mapped files.
	Epoch() *block.Epoch
	// RenewEpoch advances the epoch if that is due. Each query calls it, and Poll includes it.
	RenewEpoch()
	// Stamp returns a number that changes when a file is modified. Each query calls it.
	Stamp(number uint64) int64
	// Exists reports whether a mapped file is still in its place, so that a restart would find it.
	Exists(number uint64) bool
}

const (
	// checkpointDelay is how long changes stay only in memory. After a crash they are indexed again from the dirty-key
	// log.
	checkpointDelay = 10 * time.Second
	// checkpointPause is the least time between checkpoints, unless memory is short. Each partition makes a checkpoint
	// slower, and adds partitionPause.
	checkpointPause, partitionPause = 250 * time.Millisecond, 200 * time.Microsecond
	// alignment is that of the segments in a file: one cache line, for vectors.
	alignment = 64
)

// file holds the result of a long merge, or all segments that one checkpoint wrote.
type file struct {
	number uint64
	data   []byte
	pins   int // by running queries and jobs; guarded by Indexer.mu
}

// diskState is the state of files and checkpoints.
type diskState struct {
	files           map[uint64]*file
	lastFile        uint64
	dueAt, earliest time.Duration
	running, failed bool
}

// pin keeps the files of segments mapped until unpin. The caller holds Indexer.mu.
func pin(segments []segmentRef) []segmentRef {
	addPins(segments, 1)
	return segments
}

func (x *Indexer) unpin(segments []segmentRef) {
	x.mu.Lock()
	defer x.mu.Unlock()
	addPins(segments, -1)
}

func addPins(segments []segmentRef, n int) {
	for i := range segments {
		if f := segments[i].file; f != nil {
			f.pins += n
		}
	}
}

// createFile writes a new segment file through write, maps it and registers it. The file is returned pinned, because no
// state refers to it yet and a checkpoint would otherwise delete it. The caller must unpin it.
func (x *Indexer) createFile(write func(io.Writer) error) (_ *file, err error) {
	x.mu.Lock()
	x.disk.lastFile++
	f := &file{number: x.disk.lastFile, pins: 1}
	x.mu.Unlock()
	if f.data, err = x.cfg.Files.Create(f.number, write); err != nil {
		return nil, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.disk.files[f.number] = f
	return f, nil
}

func (x *Indexer) checkpointWithinLocked(delay time.Duration) {
	if at := x.cfg.Now() + delay; at < x.disk.dueAt {
		x.disk.dueAt = at
		x.cfg.Wake(Checkpoint)
	}
}

// nextCheckpointLocked returns the job that writes the search indexes to disk if it is due, or else the time at which
// to check again. Only one checkpoint runs at a time.
func (x *Indexer) nextCheckpointLocked(now time.Duration) (Job, time.Duration) {
	d := &x.disk
	switch at := max(d.dueAt, d.earliest); {
	case d.running:
		return nil, Never
	// A checkpoint starts early once segments in memory fill half of their limit, unless the last one has failed.
	case now < at && (x.heapBytes < x.heapLimit/2 || d.failed):
		return nil, at
	}
	d.running = true
	return func(func() bool) { x.checkpoint() }, now
}

// Flush writes a last checkpoint at shutdown if one is scheduled, so that the next start need not index the same
// changes again. All jobs must have ended.
func (x *Indexer) Flush() {
	x.mu.Lock()
	due := x.disk.dueAt != Never
	x.mu.Unlock()
	if due {
		x.checkpoint()
	}
}

// saved is the state of a partition in a checkpoint.
type saved struct {
	*partition
	state state
}

// checkpoint makes the current state of all search indexes on the node durable, and deletes files that are no longer
// used. It writes at most one segment file and the manifest, however many partitions have changed, so the number of
// syncs stays constant.
func (x *Indexer) checkpoint() {
	var all []saved
	var pinned []segmentRef
	err := x.listReplicas() // new shards must be in the manifest before their parents' dirty keys are trimmed
	x.mu.Lock()
	// Each state is captured whole, so its segments and deletions match its position. Updates continue meanwhile; the
	// pins keep the files that this manifest will name.
	definitions := x.definitions
	for p := range x.partitionsLocked() {
		s := p.currentLocked()
		s.segments = slices.Clone(s.segments)
		all, pinned = append(all, saved{p, s}), append(pinned, pin(s.segments)...)
	}
	x.disk.dueAt = Never
	x.mu.Unlock()

	succeeded := false
	defer func() {
		x.unpin(pinned)
		for _, number := range x.endCheckpoint(all, succeeded) {
			err = errors.Join(err, x.cfg.Files.Remove(number))
		}
		if err != nil {
			x.cfg.Warn(fmt.Errorf("write a checkpoint: %w", err))
		}
	}()
	// The order makes a crash safe at any point: first the segments are durable, then the manifest that names them, and
	// only then does endCheckpoint give up the dirty keys and files that the old manifest needed.
	if err == nil {
		err = x.pack(all, pinned)
	}
	if err == nil {
		err = x.cfg.Files.SetManifest(encodeManifest(definitions, all))
	}
	succeeded = err == nil
}

// pack writes the one segment file of a checkpoint. It contains the segments that are only in memory, and those in
// files that are more than half unused, so that those files can be deleted. pack then points both the checkpoint's
// states (all) and the live partitions at the new copies. segments lists all segments of those states. guard resets a
// partition whose segments turn out to be damaged, and Poll keeps the resident pages of mapped files bounded.
func (x *Indexer) pack(all []saved, segments []segmentRef) error {
	used := make(map[*file]int)
	for _, c := range segments {
		used[c.file] += c.bytes + alignment
	}
	moves := func(c segmentRef) bool { return c.file == nil || c.Segment != nil && used[c.file] < len(c.file.data)/2 }
	if !slices.ContainsFunc(segments, moves) {
		return nil
	}
	offset := 0
	f, err := x.createFile(func(w io.Writer) error {
		for _, s := range all {
			for i, c := range s.state.segments {
				if !moves(c) {
					continue
				}
				// The padding rounds the size up to a multiple of alignment.
				padding := -c.bytes & (alignment - 1)
				s.state.segments[i].offset, offset = offset, offset+c.bytes+padding
				if err := x.guard(s.partition, func() error { return c.copyTo(w, padding) }); err != nil {
					return err
				}
				x.cfg.Files.Poll()
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	defer x.unpin([]segmentRef{{file: f}})
	for _, s := range all {
		for i := range s.state.segments {
			if c := &s.state.segments[i]; moves(*c) {
				c.file = f
				err = errors.Join(err, x.guard(s.partition, func() error { return x.adopt(s.partition, c) }))
			}
		}
	}
	return err
}

// copyTo writes the segment through a copy, so that a damaged mapping faults here and not in a system call.
func (c *segmentRef) copyTo(w io.Writer, padding int) error {
	_, err := w.Write(slices.Concat(c.Data(), make([]byte, padding)))
	return err
}

// adopt opens the copy of a segment that a checkpoint has written to a new file, and switches the partition's live
// state to it. That releases the old copy in memory or in a sparse file. The state stays unchanged if it no longer has
// the segment, for example after a merge.
func (x *Indexer) adopt(p *partition, moved *segmentRef) error {
	if err := moved.open(p.index, x.cfg.Files); err != nil {
		return err
	}
	x.edit(p, func(s *state) {
		// Only the location changes. The current state may have more deletions than the one in the checkpoint, and
		// taking over the older bitmap would revive replaced entries.
		if at := indexOf(s.segments, moved.id); at >= 0 {
			c := &s.segments[at]
			c.Segment, c.file, c.offset, c.stamp = moved.Segment, moved.file, moved.offset, moved.stamp
		}
	})
	return nil
}

// endCheckpoint finishes a checkpoint of the states in all: it allows the dirty keys that the new manifest covers to be
// trimmed, schedules the next checkpoint, and returns the segment files to delete. After a failure those include files
// of the old manifest: dropping an index must free a full disk, and a missing file only causes a rebuild.
func (x *Indexer) endCheckpoint(all []saved, succeeded bool) (unused []uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	d, now := &x.disk, x.cfg.Now()
	d.earliest = now + checkpointPause + time.Duration(len(all))*partitionPause
	if d.running, d.failed = false, !succeeded; d.failed {
		d.dueAt, d.earliest, all = now, now+retryDelay, nil
	}
	inManifest, inUse, lowest := make(map[*file]bool), make(map[*file]bool), make(map[*replica]katakv.Index)
	for _, s := range all {
		// A replica's dirty-key log may be trimmed only up to the lowest position of all partitions that will read it.
		// Those include the partitions of a child shard whose split is not replayed yet: the child will get a copy of
		// that log.
		r := cmp.Or(s.replica.holder, s.replica)
		if at, seen := lowest[r]; !seen || s.state.position.Index < at {
			lowest[r], r.durable = s.state.position.Index, s.state.position.Index
		}
		for _, c := range s.state.segments {
			inManifest[c.file] = true
		}
	}
	for p := range x.partitionsLocked() {
		for _, c := range p.state.segments {
			inUse[c.file] = true
		}
	}
	for _, number := range slices.Sorted(maps.Keys(d.files)) {
		// A file is deleted only if no current state, new manifest or running reader refers to it. After a failure
		// there is no new manifest. A file that only the manifest or a reader needs will become unused, so another
		// checkpoint is scheduled.
		switch f := d.files[number]; {
		case inUse[f]:
		case inManifest[f] || f.pins > 0:
			x.checkpointWithinLocked(checkpointDelay)
		default:
			delete(d.files, number)
			unused = append(unused, number)
		}
	}
	for lane := range Lanes {
		x.cfg.Wake(lane)
	}
	return unused
}
