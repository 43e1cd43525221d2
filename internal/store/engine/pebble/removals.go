package pebble

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// deferredRemovals is a file system on which removed files stay until removeAll. It makes crash tests reproducible:
// Pebble removes obsolete files in goroutines of its own, so whether that happens before or after a sync of the
// directory, and what a crash leaves, would be chance.
type deferredRemovals struct {
	vfs.FS
	mu struct {
		sync.Mutex
		names map[string]bool
	}
}

func newDeferredRemovals(base vfs.FS) *deferredRemovals {
	l := &deferredRemovals{FS: base}
	l.mu.names = make(map[string]bool)
	return l
}

// Remove implements vfs.FS. It only records the name, and removeAll deletes the file later, at a point that does not
// depend on the timing of Pebble's goroutines. That keeps crash tests reproducible. A missing file is still an error
// at once, as for a real removal.
func (l *deferredRemovals) Remove(name string) error {
	if _, err := l.Stat(name); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.names[name] = true
	return nil
}

// keep cancels the deferred removal of a name that is being reused, or removeAll would delete the new file.
func (l *deferredRemovals) keep(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.names, name)
}

// removeAll deletes the files whose removal was deferred since the last call. It deletes them in order of their
// names, so that crash tests are reproducible.
func (l *deferredRemovals) removeAll() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(l.mu.names)) {
		if err := l.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) { // its directory may be gone
			errs = append(errs, err)
		}
	}
	clear(l.mu.names)
	return errors.Join(errs...)
}

// Create implements vfs.FS.
func (l *deferredRemovals) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	l.keep(name)
	return l.FS.Create(name, category)
}

// OpenReadWrite implements vfs.FS.
func (l *deferredRemovals) OpenReadWrite(
	name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption,
) (vfs.File, error) {
	l.keep(name)
	return l.FS.OpenReadWrite(name, category, opts...)
}

// Link implements vfs.FS.
func (l *deferredRemovals) Link(from, to string) error {
	l.keep(to)
	return l.FS.Link(from, to)
}

// Rename implements vfs.FS.
func (l *deferredRemovals) Rename(from, to string) error {
	l.keep(from)
	l.keep(to)
	return l.FS.Rename(from, to)
}

// ReuseForWrite implements vfs.FS.
func (l *deferredRemovals) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	l.keep(from)
	l.keep(to)
	return l.FS.ReuseForWrite(from, to, category)
}

// Unwrap implements vfs.FS.
func (l *deferredRemovals) Unwrap() vfs.FS { return l.FS }
