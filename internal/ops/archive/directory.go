package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/disk"
)

const (
	// unfinishedFolder has files that are being written. No object can have its name.
	unfinishedFolder = ".unfinished"
	// unfinishedAge is the age from which such a file is left over from a process that was killed.
	unfinishedAge = 24 * time.Hour

	// maxFileCalls bounds the calls of a directory that are under way. A network file system that does not answer holds
	// them for hours, also after their callers have given up.
	maxFileCalls = 16
)

// Directory is a [Store] whose objects are files. All nodes must see the same directory.
type Directory struct {
	root  string
	calls chan struct{}
	tidy  sync.Once
}

// NewDirectory returns the store in a directory. The directory must exist when the store is used: if it was created, a
// node whose network file system is not mounted would write to its own disk.
func NewDirectory(root string) *Directory {
	return &Directory{root: root, calls: make(chan struct{}, maxFileCalls)}
}

// do runs the file system call f on its own goroutine, so that the caller can return when ctx ends even if a network
// file system hangs. An abandoned f continues, and its result is discarded. It keeps its token of the semaphore d.calls
// until it returns, which bounds the goroutines that can hang.
func do[T any](ctx context.Context, d *Directory, f func() (T, error)) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	var none T
	if err := ctx.Err(); err != nil {
		return none, err
	}
	select {
	case d.calls <- struct{}{}:
	case <-ctx.Done():
		return none, fmt.Errorf("%s does not answer: %w", d.root, ctx.Err())
	}
	done := make(chan outcome, 1)
	go func() {
		defer func() { <-d.calls }()
		value, err := f()
		done <- outcome{value, err}
	}()
	select {
	case o := <-done:
		return o.value, o.err
	case <-ctx.Done():
		return none, fmt.Errorf("%s does not answer: %w", d.root, ctx.Err())
	}
}

func (d *Directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// Put stores an object durably.
func (d *Directory) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	_, err := do(ctx, d, func() (struct{}, error) { return struct{}{}, d.write(d.path(name), data) })
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: mount it writable; under systemd, add ReadWritePaths=%s with 'systemctl edit katakv'",
			err, d.root)
	}
	return err
}

// write creates or replaces a file atomically and durably: it writes and syncs a temporary file, and renames it. The
// temporary name is unique, since two nodes may store the same object at a time.
func (d *Directory) write(path string, data []byte) error {
	// The root is never created: it may be missing because a network file system is not mounted.
	if _, err := os.Stat(d.root); err != nil {
		return fmt.Errorf("archive directory: %w", err)
	}
	unfinished := filepath.Join(d.root, unfinishedFolder)
	if err := os.Mkdir(unfinished, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	d.tidy.Do(func() { removeOld(unfinished) })
	file, err := os.CreateTemp(unfinished, "")
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = d.place(file.Name(), path)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // it has no use, and the disk may be full
	}
	return err
}

// place renames a temporary file to path, and creates the missing folders. It then syncs every directory that has
// gained an entry, so that the object survives a crash.
func (d *Directory) place(file, path string) error {
	folder := filepath.Dir(path)
	changed := []string{folder}
	// Find the missing folders before they are created. Each adds an entry to its parent.
	for above := folder; above != d.root; above = filepath.Dir(above) {
		if _, err := os.Stat(above); err == nil {
			break
		}
		changed = append(changed, filepath.Dir(above))
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	if err := os.Rename(file, path); err != nil {
		return err
	}
	for _, folder := range changed {
		if err := disk.SyncDir(folder); err != nil {
			return err
		}
	}
	return nil
}

// removeOld removes the temporary files that interrupted writes have left in a folder. It spares those younger than
// unfinishedAge, which another node may still be writing. Failures do not matter: the next process tries again.
func removeOld(folder string) {
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && clock.Wall().Sub(info.ModTime()) > unfinishedAge {
			_ = os.Remove(filepath.Join(folder, e.Name()))
		}
	}
}

// Get reads an object from its file. The error wraps [ErrNoObject] if there is none. It rejects anything but a regular
// file of a possible size, so that a foreign file cannot exhaust memory.
func (d *Directory) Get(ctx context.Context, name string) ([]byte, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	path := d.path(name)
	data, err := do(ctx, d, func() ([]byte, error) {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() || info.Size() > maxObjectBytes {
			return nil, fmt.Errorf("%s (%d bytes) is not an archive object", path, info.Size())
		}
		return os.ReadFile(path)
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%s: %w", path, ErrNoObject)
	}
	return data, err
}

// Delete deletes an object. Empty folders remain.
func (d *Directory) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	_, err := do(ctx, d, func() (struct{}, error) { return struct{}{}, os.Remove(d.path(name)) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// List implements [Store]. It skips files with names that no object can have. A missing root directory is an error, not
// an empty store: its file system may not be mounted.
func (d *Directory) List(
	ctx context.Context, prefix, after string, visit func(name string, size int64) bool,
) error {
	if _, err := do(ctx, d, func() (fs.FileInfo, error) { return os.Stat(d.root) }); err != nil {
		return fmt.Errorf("archive directory: %w", err)
	}
	l := &listing{directory: d, prefix: prefix, after: after, visit: visit}
	return l.list(ctx, prefix[:strings.LastIndexByte(prefix, '/')+1])
}
