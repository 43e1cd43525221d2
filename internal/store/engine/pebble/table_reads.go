package pebble

import (
	"errors"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/disk"
)

// tableReads is what the reads of all tables share.
type tableReads struct {
	yields      bool         // see Options.ReadsYield
	urgent      atomic.Int32 // reads under way that must not yield
	ahead       aheadCredit
	waits       atomic.Int64 // reads that have waited for the disk
	urgentWaits atomic.Int64 // urgent reads during which waits has risen
	pageCache   pageCache
	slow        slowReads
	queue       disk.ReadQueue

	mu   sync.Mutex
	open map[string]*openTable
}

// openTable is what the open files of one table share.
type openTable struct {
	files  int
	credit missCredit
}

// recordWait is called for each read that waits for the disk.
func (r *tableReads) recordWait() {
	r.waits.Add(1)
	r.ahead.earn()
}

// countOpen records that a table file was opened (by is 1) or closed (by is -1). It maintains the total size of the
// open tables, which is compared with the machine's memory to decide whether reads may bypass the page cache. A file
// that is open several times counts only once.
func (r *tableReads) countOpen(name string, bytes int64, by int) *openTable {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open = map[string]*openTable{}
	}
	table := r.open[name]
	if table == nil {
		table = new(openTable)
		r.open[name] = table
		r.pageCache.tableBytes.Add(bytes)
	}
	table.files += by
	if table.files == 0 {
		r.pageCache.tableBytes.Add(-bytes)
		delete(r.open, name)
	}
	return table
}

// wrap turns an open table file into a yieldingTable, whose readers let other goroutines run while they wait for the
// disk. It returns f itself if that is turned off, or if f has no descriptor, like a file in memory. It closes f
// after an error.
func (r *tableReads) wrap(f vfs.File) (vfs.File, error) {
	if !r.yields || f.Fd() == vfs.InvalidFd {
		return f, nil
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	table := r.countOpen(info.Name(), info.Size(), 1)
	return &yieldingTable{
		File: f, fd: int(f.Fd()), name: info.Name(), bytes: info.Size(), reads: r, credit: &table.credit,
	}, nil
}

// yieldingTable is a table whose readers let other goroutines run while the disk works.
//
// A goroutine in a system call keeps its CPU for up to ten milliseconds. So with plain reads the disk gets only
// one request for each CPU at a time, and the CPUs are idle meanwhile.
type yieldingTable struct {
	vfs.File
	fd    int
	name  string
	bytes int64
	reads *tableReads

	credit  *missCredit
	opening sync.Once
	queued  *disk.QueuedFile // nil before the first direct read, or if there can be none
	// prefetchedFrom and prefetchedTo are the offsets of the last Prefetch.
	prefetchedFrom, prefetchedTo atomic.Int64
	// timed is set once the file system has refused a read of cached pages only, as overlayfs and FUSE do.
	timed atomic.Bool
}

// ReadAt implements vfs.File. It first tries the ways to read that do not block a thread: a direct read, or a read of
// cached pages. If these fail, a plain read returns the bytes or the error.
func (t *yieldingTable) ReadAt(p []byte, offset int64) (int, error) {
	mayYield := t.reads.urgent.Load() == 0
	if mayYield && t.tryDirectRead(p, offset) || t.tryPageCache(p, offset, mayYield) {
		return len(p), nil
	}
	if t.timed.Load() {
		return t.readTimed(p, offset)
	}
	return t.File.ReadAt(p, offset)
}

// readTimed is a plain read whose duration tells whether it has waited for the disk.
func (t *yieldingTable) readTimed(p []byte, offset int64) (int, error) {
	began := clock.Monotonic()
	n, err := t.File.ReadAt(p, offset)
	waited := t.reads.slow.observe(len(p), clock.Monotonic()-began)
	if waited {
		t.reads.pageCache.recordMiss(t.credit)
		t.reads.recordWait()
	} else {
		t.credit.recordHit()
	}
	return n, err
}

// Prefetch implements vfs.File. Pebble calls it when a scan reads blocks in a row. The page cache then gets the next
// ones, so their reads must not bypass it.
func (t *yieldingTable) Prefetch(offset, length int64) error {
	t.prefetchedFrom.Store(offset)
	t.prefetchedTo.Store(offset + length)
	return t.File.Prefetch(offset, length)
}

// tryDirectRead fills p with an asynchronous direct read (O_DIRECT), which saves CPU time while the kernel's page
// cache seldom hits. It returns false if the caller must read in another way: because the page cache is likely to
// have the bytes, as in a range that a scan has prefetched, or because the direct read is unsupported or has failed.
func (t *yieldingTable) tryDirectRead(p []byte, offset int64) bool {
	prefetched := offset >= t.prefetchedFrom.Load() && offset < t.prefetchedTo.Load()
	if prefetched || t.reads.pageCache.shouldUse(t.credit, clock.Monotonic()) {
		return false
	}
	t.opening.Do(func() { t.queued = t.reads.queue.Open(uintptr(t.fd)) })
	if t.queued == nil {
		return false
	}
	t.reads.recordWait()
	return t.queued.TryReadAt(p, offset)
}

// tryPageCache fills p and returns true if the kernel's page cache has the bytes. If mayYield is set, it also waits
// for missing bytes, without holding a CPU. If it returns false, the caller does a blocking read.
//
// It records hits and misses, which decide whether later reads use direct I/O and read-ahead.
func (t *yieldingTable) tryPageCache(p []byte, offset int64, mayYield bool) bool {
	if t.timed.Load() {
		return false
	}
	n, err := readCached(t.fd, p, offset)
	switch {
	case err == nil && n == len(p):
		t.credit.recordHit()
		return true
	case err == nil || errors.Is(err, unix.EAGAIN):
		t.reads.pageCache.recordMiss(t.credit)
		t.reads.recordWait()
		if mayYield {
			return t.tryYieldingRead(p, offset)
		}
	default: // a refusal has one of several codes, and after a real error, timed reads do no harm
		t.timed.Store(true)
	}
	return false
}

// tryYieldingRead fills p with bytes that the page cache lacks, and leaves the CPU to other goroutines until they have
// arrived. On a busy node with a fast disk, one yield is enough, which costs less than a change of threads.
func (t *yieldingTable) tryYieldingRead(p []byte, offset int64) bool {
	startRead(t.fd, offset, len(p))
	runtime.Gosched()
	n, err := readCached(t.fd, p, offset)
	arrived := err == nil && n == len(p)
	return arrived || disk.TryWaitingRead(t.fd, p, offset)
}

// Close implements vfs.File.
func (t *yieldingTable) Close() error {
	if t.queued != nil {
		t.queued.Close()
	}
	t.reads.countOpen(t.name, t.bytes, -1)
	return t.File.Close()
}
