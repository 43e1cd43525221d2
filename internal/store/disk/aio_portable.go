//go:build !linux || portable

package disk

import "syscall"

// Without Linux's asynchronous I/O there is never a queue, so reads and writes go through the page cache. Writes are
// just as durable: on macOS, Pebble's Sync and SyncData both call os.File.Sync, which flushes the drive (F_FULLFSYNC).

func reopenDirect(uintptr, int) (again int, ok bool) { return 0, false }

func newAIOQueue(int) *aioQueue { return nil }

func (*aioQueue) close() {}

func (*aioQueue) submit([]*request) int { return 0 }

func (*aioQueue) completed([]event) (int, syscall.Errno) { return 0, syscall.ENOSYS }

func dropCachedPages(uintptr) {}
