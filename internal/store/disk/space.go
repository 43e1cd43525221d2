package disk

import "syscall"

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
