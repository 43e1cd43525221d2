package privileges

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/katakv/katakv/internal/store/disk"
)

// prepare creates the data directory, and makes user [ID] its owner, before the server drops root's privileges.
//
// A permission error is ignored. On NFS, or without DAC_OVERRIDE, the user may be able to do what root cannot. If not,
// opening the data directory fails with advice.
func prepare(data string, group int) error {
	err := create(data)
	if err == nil {
		err = chownTree(data, group)
	}
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("prepare data directory %s for user %d: %w", data, ID, err)
	}
	return nil
}

// chownFile makes user [ID] the owner of a regular file or socket that belongs to root, before the server drops root's
// privileges. It skips other file types, such as symbolic links and devices. A group other than root's was chosen by
// the operator, and stays.
func chownFile(path string, group int) {
	info, err := os.Lstat(path)
	if err != nil || info.Mode().Type()&^fs.ModeSocket != 0 {
		return
	}
	if stat := info.Sys().(*syscall.Stat_t); stat.Uid == 0 {
		_ = os.Lchown(path, ID, cmp.Or(int(stat.Gid), group)) // the server has it open, and works either way
	}
}

// create creates the data directory if it is absent, and syncs its parent so that the new entry survives a crash. Root
// must do that sync, because the unprivileged user may be unable to open the parent.
func create(path string) error {
	parentPath := filepath.Dir(filepath.Clean(path))
	if err := os.MkdirAll(parentPath, 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return disk.SyncDir(parentPath)
}

// chownTree makes user [ID] the owner of a directory and everything in it. It follows no symbolic link, not even path
// itself: the unprivileged user could have created the link, so that root hands over other files at the next start.
func chownTree(path string, group int) error {
	path = filepath.Clean(path)
	parent, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer parent.Close()
	return chownEntry(parent, filepath.Base(path), group)
}

// chownEntry makes user [ID] the owner of an entry of parent, recursively and without following symbolic links. A
// directory changes its owner after its contents, because root may be unable to enter it afterwards.
func chownEntry(parent *os.Root, name string, group int) error {
	info, err := parent.Lstat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		if err := chownContents(parent, name, group); err != nil {
			return err
		}
	}
	if info.Sys().(*syscall.Stat_t).Uid == ID {
		return nil
	}
	return parent.Lchown(name, ID, group)
}

// chownContents makes user [ID] the owner of everything in the subdirectory name of parent. It works through os.Root,
// so that no symbolic link can lead outside that directory.
func chownContents(parent *os.Root, name string, group int) error {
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
		if err := chownEntry(dir, entry.Name(), group); err != nil {
			return err
		}
	}
	return nil
}
