package raftlog

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// busySpares is how many removed segments are kept for reuse. Under load a log grows and shrinks by up to so many
	// between two flushes of the state engine.
	busySpares = 8

	// idleSpares are kept once Tidy was called idleTidies times without a new segment: by an idle node, for half a
	// minute.
	idleSpares, idleTidies = 2, 150

	// zeroingSteps is in how many steps a new spare is zeroed at most. All at once would delay an append by some 20 ms.
	zeroingSteps = 64

	// newSpareID names a spare that has never been a segment.
	newSpareID = firstSegment - 1
)

// newSpare is a spare that is being zeroed. Open removes one that is incomplete.
type newSpare struct {
	file  vfs.File // nil: there is none
	bytes int64
}

func spareName(id uint64) string { return fmt.Sprintf("%016x%s", id, spareSuffix) }

// adoptSpares is called by Open with the spare files (future segments) of an earlier run. It keeps up to busySpares of
// them and deletes the others. A file of the wrong size is deleted too: its zeroing was interrupted, or the segment
// size has changed.
func (l *Log) adoptSpares(names []string) error {
	for _, name := range names {
		info, err := l.opts.FS.Stat(l.path(name))
		if err != nil {
			return fmt.Errorf("stat %s: %w", name, err)
		}
		if info.Size() == l.opts.SegmentBytes && len(l.spares) < busySpares {
			l.spares = append(l.spares, name)
		} else if err := l.opts.FS.Remove(l.path(name)); err != nil {
			return fmt.Errorf("remove %s: %w", name, err)
		}
	}
	return nil
}

// prepareSpare prepares a zeroed spare file for the next segment, if the log has no spare. Append calls it each time,
// and it zeroes only a part, because zeroing a whole segment at the rollover would stall that append.
func (l *Log) prepareSpare() error {
	s, a, size := &l.newSpare, l.active(), l.opts.SegmentBytes
	// due is how many bytes should be zeroed by now. It grows from none to all while appends fill the active segment
	// from a quarter to three quarters. Nothing is written until a whole step is due.
	due := min(2*a.end-size/2, size)
	if s.file == nil && len(l.spares) > 0 || a.size != size || due < min(s.bytes+size/zeroingSteps, size) {
		return nil
	}
	name := spareName(newSpareID)
	if s.file == nil {
		f, err := l.opts.FS.Create(l.path(name), vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		s.file = f
	}
	if err := writeZeroes(s.file, s.bytes, due); err != nil {
		return err
	}
	s.bytes = due
	if _, err := s.file.SyncTo(due); err != nil || due < size { // starts the writes that createSegment will wait for
		return err
	}
	l.spares = append(l.spares, name)
	return s.close()
}

func (s *newSpare) close() error {
	f := s.file
	if *s = (newSpare{}); f == nil {
		return nil
	}
	return f.Close()
}

// ConserveSpace sets whether disk space is tight. The log then keeps only the spare for its next segment.
func (l *Log) ConserveSpace(on bool) { l.conserves = on }

// maxSpares returns how many spares the log may have.
func (l *Log) maxSpares() int {
	if l.conserves {
		return 1
	}
	return busySpares
}

// trimSpares deletes spare files (future segments) to return their disk space. Tidy calls it. It deletes all beyond
// maxSpares. Once the log has gone idleTidies calls without a new segment, it deletes one in each call, down to
// idleSpares. The directory is not synced: if a crash brings a file back, it is a spare again.
func (l *Log) trimSpares() error {
	keep := l.maxSpares()
	if l.tidies++; l.tidies > idleTidies {
		keep = min(keep, max(len(l.spares)-1, idleSpares))
	}
	for len(l.spares) > keep {
		last := l.spares[len(l.spares)-1]
		l.spares = l.spares[:len(l.spares)-1]
		if err := l.opts.FS.Remove(l.path(last)); err != nil {
			return err
		}
	}
	return nil
}
