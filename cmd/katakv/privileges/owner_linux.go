package privileges

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// prepare creates the data directory, and gives it to user [ID].
//
// A denied operation is no error here. On NFS, or without DAC_OVERRIDE, the user may be able to do what root cannot. If
// not, opening the data directory fails with advice.
func prepare(data string) error {
	err := create(data)
	if err == nil {
		err = chownTree(data)
	}
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("prepare data directory %s for user %d: %w", data, ID, err)
	}
	return nil
}

// chownFile gives a regular file or a socket of root to user [ID]. A group other than root's was chosen, and stays.
func chownFile(path string) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type()&^fs.ModeSocket != 0 {
		return
	}
	if stat := info.Sys().(*syscall.Stat_t); stat.Uid == 0 {
		_ = os.Lchown(path, ID, cmp.Or(int(stat.Gid), ID)) // the server has it open, and works either way
	}
}

// create creates a directory if it is absent, and syncs its parent, which the user may be unable to open.
func create(path string) error {
	parentPath := filepath.Dir(filepath.Clean(path))
	if err := os.MkdirAll(parentPath, 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	parent, err := os.Open(parentPath)
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := parent.Sync(); err != nil && !errors.Is(err, syscall.EINVAL) { // read-only file systems have no fsync
		return err
	}
	return nil
}

// chownTree gives a directory and its contents to user [ID]. It follows no symbolic link, not even path itself: the
// user could have made it, to get other files at the next start.
func chownTree(path string) error {
	path = filepath.Clean(path)
	parent, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	return chownEntry(parent, filepath.Base(path))
}

// chownEntry changes a directory after its contents, because root may be unable to enter it afterwards.
func chownEntry(parent *os.Root, name string) error {
	info, err := parent.Lstat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		if err := chownContents(parent, name); err != nil {
			return err
		}
	}
	if info.Sys().(*syscall.Stat_t).Uid == ID {
		return nil
	}
	return parent.Lchown(name, ID, ID)
}

func chownContents(parent *os.Root, name string) error {
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	entries, err := fs.ReadDir(dir.FS(), ".")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := chownEntry(dir, entry.Name()); err != nil {
			return err
		}
	}
	return nil
}
