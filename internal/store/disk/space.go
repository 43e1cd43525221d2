package disk

import (
	"path/filepath"
	"syscall"
)

// Space returns how many bytes this process may still write to the file system at path, and the size of the file
// system.
func Space(path string) (free, total uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return 0, 0, err
	}
	free, total = space(&s)
	return free, total, nil
}

// TmpfsSize reports whether a path is on a file system in memory, or will be once it is created. size is zero if that
// has no limit.
func TmpfsSize(path string) (size int64, ok bool) {
	var s syscall.Statfs_t
	for syscall.Statfs(path, &s) != nil && filepath.Dir(path) != path {
		path = filepath.Dir(path)
	}
	_, total := space(&s)
	return int64(total), inMemory(&s)
}
