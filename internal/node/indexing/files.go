package indexing

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	manifestName, segmentSuffix = "manifest", ".seg"
	bufferBytes                 = 64 << 10
	// syncBytes bounds a file's unwritten pages, behind which a sync of the Raft log may have to wait.
	syncBytes = 16 << 20

	// pollInterval is how often resident memory is measured while files are read. A scan maps a few MiB in that time.
	pollInterval = 500 * time.Microsecond
	// Mapped pages are released when less than 1/reserveShare of the memory is left, if they have grown by
	// 1/releaseShare.
	reserveShare, releaseShare = 12, 64
	// minReserveBytes is the reserve of small nodes. Scattered reads can map tens of MiB between two measurements.
	minReserveBytes = 128 << 20

	// maxOpenFiles is how many mapped files stay open, so that a query can check them without resolving their paths.
	// The others would only compete with clients for descriptors.
	maxOpenFiles = 256
)

var errDiskFull = errors.New("the disk is nearly full")

// files implements [indexer.Files] in a directory.
type files struct {
	epochs
	cfg      Config
	nextPoll atomic.Int64

	mu     sync.Mutex
	mapped map[uint64][]byte
	open   map[uint64]*os.File // some of the mapped files
	statm  *os.File            // nil until a file is mapped, and where the system has none
	// unreleased is what stayed resident of all files after the last release: mostly the program.
	unreleased int64
}

func (f *files) path(number uint64) string {
	return filepath.Join(f.cfg.Dir, fmt.Sprintf("%06d%s", number, segmentSuffix))
}

// Load implements [indexer.Files]: at startup it returns the manifest of the search indexes, and maps all segment
// files, by number. A missing manifest is nil. An unreadable file is returned empty, so that the indexer rebuilds its
// contents.
func (f *files) Load() ([]byte, map[uint64][]byte, error) {
	entries, err := os.ReadDir(f.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	all := make(map[uint64][]byte)
	for _, e := range entries {
		digits, isSegment := strings.CutSuffix(e.Name(), segmentSuffix)
		if number, err := strconv.ParseUint(digits, 10, 63); isSegment && err == nil {
			all[number], _ = f.mapFile(number)
		}
	}
	manifest, err := os.ReadFile(filepath.Join(f.cfg.Dir, manifestName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		manifest = []byte{}
	}
	return manifest, all, nil
}

// mapFile memory-maps a segment file of a search index for reading, and registers the mapping. Up to maxOpenFiles files
// also stay open, so that Stamp can check them for modification without resolving a path.
func (f *files) mapFile(number uint64) ([]byte, error) {
	file, err := os.Open(f.path(number))
	if err != nil {
		return nil, err
	}
	keep := false
	defer func() {
		if !keep {
			_ = file.Close() // only read
		}
	}()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	// FUSE with direct I/O refuses shared mappings. A private one that is only read uses the page cache all the same.
	data, err := unix.Mmap(int(file.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", file.Name(), err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if keep = len(f.open) < maxOpenFiles; keep {
		f.open[number] = file
	}
	if f.mapped[number] = data; f.statm == nil {
		f.statm, _ = os.Open("/proc/self/statm") // macOS does not count mapped files as a process's memory
	}
	return data, nil
}

func (f *files) makeDir() error {
	err := os.Mkdir(f.cfg.Dir, 0o700)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return errors.Join(err, disk.SyncDir(filepath.Dir(f.cfg.Dir)))
}

// Create implements [indexer.Files]: it writes a new segment file of a search index through write, syncs it, and
// returns its memory mapping. After an error it deletes the partial file. It refuses to write while the disk is nearly
// full.
func (f *files) Create(number uint64, write func(io.Writer) error) (data []byte, err error) {
	if f.cfg.DiskNearlyFull() {
		return nil, errDiskFull
	}
	if err := f.makeDir(); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(f.path(number), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if _ = file.Close(); data == nil { // Sync has reported write errors
			_ = os.Remove(file.Name()) // or the next start deletes it
		}
	}()
	w := bufio.NewWriterSize(&output{files: f, file: file}, bufferBytes)
	if err := write(w); err != nil {
		return nil, err
	}
	if err := errors.Join(w.Flush(), file.Sync()); err != nil {
		return nil, err
	}
	return f.mapFile(number)
}

// output is a file that is being written.
type output struct {
	files    *files
	file     *os.File
	unsynced int
}

// Write implements [io.Writer] for a segment file. It fails once the disk is nearly full, and syncs after every
// syncBytes, so that a sync of the Raft log never waits for many dirty pages. It also polls the memory limit, because a
// merge reads mapped files while it writes.
func (o *output) Write(data []byte) (int, error) {
	if o.files.Poll(); o.files.cfg.DiskNearlyFull() {
		return 0, errDiskFull
	}
	n, err := o.file.Write(data)
	if o.unsynced += n; err == nil && o.unsynced >= syncBytes {
		o.unsynced, err = 0, o.file.Sync()
	}
	return n, err
}

// Remove implements [indexer.Files].
func (f *files) Remove(number uint64) error {
	f.unmap(number)
	if err := os.Remove(f.path(number)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// unmap removes the memory mapping of a search index's segment file, and closes the file if it was kept open. The file
// stays on the disk.
func (f *files) unmap(number uint64) {
	f.mu.Lock()
	data, file := f.mapped[number], f.open[number]
	delete(f.mapped, number)
	delete(f.open, number)
	f.mu.Unlock()
	_ = file.Close()      // only read, and may be nil
	_ = unix.Munmap(data) // fails only if the file was not mapped
}

// Stamp implements [indexer.Files]: it returns the change time of a segment file, by which queries detect that the
// mapped file was modified. Unlike the modification time, the change time cannot be set back.
func (f *files) Stamp(number uint64) int64 {
	f.mu.Lock()
	file := f.open[number] // it stays open while the caller uses its mapping
	f.mu.Unlock()
	var status unix.Stat_t
	if file != nil {
		_ = unix.Fstat(int(file.Fd()), &status)
	} else {
		_ = unix.Stat(f.path(number), &status) // the mapping outlives a deleted file, whose stamp is zero
	}
	return status.Ctim.Nano()
}

// Exists implements [indexer.Files].
func (f *files) Exists(number uint64) bool {
	_, err := os.Stat(f.path(number))
	return !errors.Is(err, fs.ErrNotExist)
}

// SetManifest implements [indexer.Files].
func (f *files) SetManifest(data []byte) error {
	if f.cfg.Barrier != nil {
		if err := f.cfg.Barrier(); err != nil {
			return err
		}
	}
	if err := errors.Join(f.makeDir(), disk.SyncDir(f.cfg.Dir)); err != nil { // for the names of new files
		return err
	}
	return errors.Join(disk.Replace(filepath.Join(f.cfg.Dir, manifestName), data, 0o600), disk.SyncDir(f.cfg.Dir))
}

// Poll implements [indexer.Files]: it releases the resident pages of all mapped index files when the process nears its
// memory limit. Until then they may use whatever memory the rest of the process leaves free. Released pages stay in the
// kernel's page cache while memory allows, so reading them again is cheap.
func (f *files) Poll() {
	if clock.Monotonic() < time.Duration(f.nextPoll.Load()) {
		return
	}
	f.RenewEpoch()
	f.mu.Lock() // other readers wait here during a release, instead of mapping more
	defer f.mu.Unlock()
	limit := f.cfg.MemoryBytes
	reserve := max(limit/reserveShare, minReserveBytes)
	// Some file-backed pages, such as those of the program, stay resident. Without the second condition, a large heap
	// would cause a futile release at every poll.
	if total, shared := f.resident(); total > limit-reserve && shared > f.unreleased+limit/releaseShare {
		for _, data := range f.mapped {
			_ = unix.Madvise(data, unix.MADV_DONTNEED) // only advice
		}
		if _, shared = f.resident(); f.unreleased == 0 || shared < f.unreleased {
			f.unreleased = shared
		}
	}
	f.nextPoll.Store(int64(clock.Monotonic() + pollInterval))
}

// resident returns the resident bytes of the process, and those of them that belong to files; zero if unknown.
func (f *files) resident() (total, shared int64) {
	var text [128]byte
	n, _ := f.statm.ReadAt(text[:], 0)
	_, _ = fmt.Sscan(string(text[:n]), new(int64), &total, &shared)
	return total * int64(os.Getpagesize()), shared * int64(os.Getpagesize())
}

func (f *files) close() {
	for number := range f.mapped {
		f.unmap(number)
	}
	_ = f.statm.Close() // only read
}
