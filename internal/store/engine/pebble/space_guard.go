package pebble

import (
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The size of a compaction's output is not known in advance, and other writers use the disk while it runs. So the limit
// is enforced where the output is written. A compaction that exceeds it fails without harm: Pebble deletes its output,
// keeps its input, and does not pick those tables again for 30 seconds unless they are in level 0.

const (
	// compactionCategory is how Pebble labels the files that compactions create.
	compactionCategory vfs.DiskWriteCategory = "pebble-compaction"

	// spaceCheckBytes is how much all compactions together write between two measurements of the free space.
	spaceCheckBytes = 256 << 10
)

// errNoSpace aborts a compaction.
var errNoSpace = errors.New("not enough free disk space for the compaction")

// spaceGuard is a file system on which compactions cannot write more than is available to them.
type spaceGuard struct {
	vfs.FS
	available func() int64
	written   atomic.Int64
}

// Create implements vfs.FS.
func (g *spaceGuard) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := g.FS.Create(name, category)
	if err != nil || category != compactionCategory {
		return f, err
	}
	return &guardedFile{File: f, guard: g}, nil
}

// Unwrap implements vfs.FS.
func (g *spaceGuard) Unwrap() vfs.FS { return g.FS }

// admits reports whether a compaction may write this many more bytes. It measures the free space only when the total
// crosses a multiple of spaceCheckBytes, and admits the writes in between.
func (g *spaceGuard) admits(bytes int64) bool {
	total := g.written.Add(bytes)
	return total/spaceCheckBytes == (total-bytes)/spaceCheckBytes || bytes <= g.available()
}

type guardedFile struct {
	vfs.File
	guard *spaceGuard
}

// Write implements vfs.File.
func (f *guardedFile) Write(p []byte) (int, error) {
	if !f.guard.admits(int64(len(p))) {
		return 0, errNoSpace
	}
	return f.File.Write(p)
}

// compactionAborted handles a compaction that ran out of disk space. It suspends all compactions, because Pebble
// might retry the same one at once. A manual compaction would then wait forever, so it is canceled.
func (w *tableWriter) compactionAborted() {
	w.suspended.Store(true)
	if cancel := w.cancelManual.Load(); cancel != nil {
		(*cancel)(errNoSpace)
	}
	w.log.Debug("compaction aborted: not enough free disk space")
}
