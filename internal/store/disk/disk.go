package disk

import (
	"errors"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// SyncError is a failed sync. Its message is that of its cause.
type SyncError struct {
	Cause error // never nil
}

// Error implements error.
func (e *SyncError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *SyncError) Unwrap() error { return e.Cause }

// CorruptError says that a file does not contain what was written to it. Its message is that of its cause.
type CorruptError struct {
	Cause error // never nil
}

// Error implements error.
func (e *CorruptError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause.
func (e *CorruptError) Unwrap() error { return e.Cause }

// Broken reports whether an error means that synced data can no longer be trusted: a sync failed, or a file is corrupt.
func Broken(err error) bool {
	_, corrupt := errors.AsType[*CorruptError](err)
	return corrupt || SyncFailed(err)
}

// Full reports whether an error only means that the disk is full or a quota is used up. Data that was synced before is
// intact.
func Full(err error) bool {
	return (errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)) && !SyncFailed(err)
}

// TooManyFiles reports whether an error only means that the process or the machine has too many open files.
func TooManyFiles(err error) bool {
	return (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)) && !SyncFailed(err)
}

// Denied reports whether an error only means that the system has refused an operation, as for a lack of permissions or
// space. A missing or unreadable file is no such refusal.
func Denied(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && errno != syscall.ENOENT && errno != syscall.EIO
}

// SyncFailed reports whether a failed sync is among the causes of an error. It recognizes only syncs of file systems
// that [New] returned.
func SyncFailed(err error) bool {
	_, ok := errors.AsType[*SyncError](err)
	return ok
}

// New wraps fs so that each failed sync of a file or directory that is written through it returns a [*SyncError].
func New(fs vfs.FS) vfs.FS { return &fileSystem{fs} }

// fileSystem is used as a pointer, because Pebble compares file systems.
type fileSystem struct{ vfs.FS }

// Create implements vfs.FS.
func (fs *fileSystem) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return wrap(fs.FS.Create(name, category))
}

// OpenReadWrite implements vfs.FS.
func (fs *fileSystem) OpenReadWrite(
	name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption,
) (vfs.File, error) {
	return wrap(fs.FS.OpenReadWrite(name, category, opts...))
}

// ReuseForWrite implements vfs.FS.
func (fs *fileSystem) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return wrap(fs.FS.ReuseForWrite(oldname, newname, category))
}

// OpenDir implements vfs.FS.
func (fs *fileSystem) OpenDir(name string) (vfs.File, error) {
	dir, err := fs.FS.OpenDir(name)
	return wrap(directory{dir}, err)
}

type directory struct{ vfs.File }

// Sync implements vfs.File.
func (d directory) Sync() error { return IgnoreUnsupported(d.File.Sync()) }

// Unwrap implements vfs.FS.
func (fs *fileSystem) Unwrap() vfs.FS { return fs.FS }

type file struct{ vfs.File }

func wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

// Sync implements vfs.File.
func (f file) Sync() error { return syncUninterrupted(f.File.Sync) }

// SyncData implements vfs.File.
func (f file) SyncData() error { return syncUninterrupted(f.File.SyncData) }

// SyncTo implements vfs.File.
func (f file) SyncTo(length int64) (fullSync bool, err error) {
	err = syncUninterrupted(func() error {
		fullSync, err = f.File.SyncTo(length)
		return err
	})
	return fullSync, err
}

// syncUninterrupted calls sync, and wraps a failure in a [SyncError], which tells callers that the file can no longer
// be trusted. It retries only a sync that a signal has interrupted, as happens on network file systems: such a sync
// has neither succeeded nor failed.
func syncUninterrupted(sync func() error) error {
	for {
		err := sync()
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, syscall.EINTR):
			return &SyncError{err}
		}
	}
}
