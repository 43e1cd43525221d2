//go:build !portable

package pebble

import "golang.org/x/sys/unix"

// readCached reads from the page cache only. It returns EAGAIN, or fewer bytes, instead of waiting for the disk.
func readCached(fd int, p []byte, offset int64) (int, error) {
	return unix.Preadv2(fd, [][]byte{p}, offset, unix.RWF_NOWAIT)
}

// startRead asks the kernel to load a range into the page cache, and does not wait.
func startRead(fd int, offset int64, bytes int) {
	_ = unix.Fadvise(fd, offset, int64(bytes), unix.FADV_WILLNEED)
}
