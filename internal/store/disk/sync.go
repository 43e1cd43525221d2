package disk

import (
	"errors"
	"os"
	"syscall"
)

// SyncDir makes new and removed names in a directory durable, if its file system can.
func SyncDir(dir string) error { return IgnoreUnsupported(syncDir(dir)) }

// SyncsDirectories reports whether [SyncDir] has any effect on the file system of a directory.
func SyncsDirectories(dir string) bool { return !isUnsupported(syncDir(dir)) }

// IgnoreUnsupported takes the result of a directory's sync, and returns nil if the file system has no such operation,
// as on shares of VirtualBox and Windows. That is no sign of lost data.
func IgnoreUnsupported(err error) error {
	if isUnsupported(err) {
		return nil
	}
	return err
}

func isUnsupported(err error) bool {
	return errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported)
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
