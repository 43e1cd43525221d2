package indexer

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/block"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// Verify checks that the open segments of a replica have their files and match their checksums, and returns how many of
// its indexes were damaged. Those are then copied or rebuilt. It calls goOn with the number of bytes after each chunk
// that it has read, and stops if that returns false.
func (x *Indexer) Verify(shard katakv.ShardID, goOn func(bytes int) bool) (damaged int) {
	x.mu.Lock()
	definitions := x.definitions
	x.mu.Unlock()
	for _, d := range definitions {
		p := x.partitionOf(shard, d.ID)
		if p == nil {
			continue
		}
		switch err := x.guard(p, func() error { return x.verify(p, goOn) }); {
		case errors.Is(err, segment.ErrDamaged):
			damaged++
		case err != nil:
			return damaged
		}
	}
	return damaged
}

// verify checks the checksums of all open segments of a partition. It pins one segment at a time, so that a slow pass
// does not keep merged ones on the disk. It skips those that are merged meanwhile, because a merge verifies its inputs.
func (x *Indexer) verify(p *partition, goOn func(bytes int) bool) error {
	for _, c := range x.stateOf(p).segments {
		if err := x.verifySegment(p, c.id, goOn); err != nil {
			return err
		}
	}
	return nil
}

// verifySegment checks that one segment of a partition still has its file and matches its checksum. It does nothing if
// the segment has left the partition, or has not been opened since the restart. Poll keeps the resident pages of mapped
// files bounded.
func (x *Indexer) verifySegment(p *partition, id uint64, goOn func(bytes int) bool) error {
	x.mu.Lock()
	pinned := pin(slices.DeleteFunc(slices.Clone(p.state.segments), func(c segmentRef) bool { return c.id != id }))
	x.mu.Unlock()
	defer x.unpin(pinned)
	if len(pinned) == 0 || pinned[0].Segment == nil { // the first use verifies it
		return nil
	}
	// A deleted file stays readable through its mapping, but a restart would not find it.
	if f := pinned[0].file; f != nil && !x.cfg.Files.Exists(f.number) {
		return fmt.Errorf("file %d has been deleted: %w", f.number, segment.ErrDamaged)
	}
	return pinned[0].Verify(func(bytes int) bool {
		x.cfg.Files.Poll()
		return goOn(bytes)
	})
}

// verifyModified checks the checksums of those segments whose files have been modified since their last verification.
// The segments must be open and pinned. Call it after reading them, before the results are used: a write to a file
// changes its mapping at once, also in blocks that count as verified.
func (x *Indexer) verifyModified(segments []segmentRef, goOn func() bool) error {
	for i := range segments {
		c := &segments[i]
		if c.file == nil {
			continue
		}
		if stamp := x.cfg.Files.Stamp(c.file.number); stamp != c.stamp.Load() {
			if err := c.Verify(func(int) bool { return goOn() }); err != nil {
				return fmt.Errorf("file %d has been modified: %w", c.file.number, err)
			}
			c.stamp.Store(stamp)
		}
	}
	return nil
}

// guard runs f, which reads segments of p, and recovers from damage to their mapped files. Such damage can make f fail
// or panic. Then guard resets the partition, so that it is copied or rebuilt, and returns [segment.ErrDamaged]. Other
// panics continue.
func (x *Indexer) guard(p *partition, f func() error) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case block.Mismatch:
			err = fmt.Errorf("%w: %w", segment.ErrDamaged, cause)
		// The runtime's error for a memory fault: see debug.SetPanicOnFault.
		case interface{ Addr() uintptr }:
			err = fmt.Errorf("%w: its file is truncated or unreadable", segment.ErrDamaged)
		default:
			// Damaged bytes can cause any panic, such as an index out of range. With correct checksums, it is a bug.
			if x.intact(p) {
				panic(cause)
			}
			err = fmt.Errorf("%w: %v", segment.ErrDamaged, cause)
		}
		if errors.Is(err, segment.ErrDamaged) {
			x.counts.damaged.Add(1)
			x.cfg.Warn(fmt.Errorf("replacing index %q of %v: %w", p.index.Name, p.replica.shard, err))
			x.edit(p, func(s *state) { *s = state{rebuild: true} })
		}
	}()
	return f()
}

// intact reports whether a partition passes verification.
func (x *Indexer) intact(p *partition) bool {
	defer func() { _ = recover() }() // reading a truncated file faults
	return x.verify(p, func(int) bool { return true }) == nil
}

// Shards returns the shards that have a replica here, ascending.
func (x *Indexer) Shards() (shards []katakv.ShardID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, r := range x.replicasLocked() {
		shards = append(shards, r.shard)
	}
	return shards
}
