//go:build !portable

package disk

import (
	"strconv"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// maxWaitingReads limits the threads that wait in TryWaitingRead. So many reads keep a fast SSD busy.
const maxWaitingReads = 128

// waitingReads counts those threads.
var waitingReads atomic.Int32

// TryWaitingRead fills p by a read that is known to wait for the disk, and lets other goroutines use the CPU meanwhile.
// If it returns false, the caller does an ordinary read, which returns the bytes or the error.
//
// An ordinary system call keeps its P, Go's permit to run code, until the runtime's monitor has found it twice in the
// same call. That monitor checks only every 10 ms while it finds none. So reads of a millisecond are never found, and
// as many of them as there are CPUs stop the whole process.
func TryWaitingRead(fd int, p []byte, offset int64) bool {
	waiting := waitingReads.Add(1)
	defer waitingReads.Add(-1)
	offsetFits := strconv.IntSize == 64 // in one argument of the system call
	if waiting > maxWaitingReads || len(p) == 0 || !offsetFits {
		return false
	}
	n, errno := preadWithoutP(uintptr(fd), unsafe.Pointer(&p[0]), uintptr(len(p)), uintptr(offset))
	return errno == 0 && int(n) == len(p)
}

// preadWithoutP is [syscall.Syscall6] for pread, but gives up its P first. Between the two calls of the runtime, the
// goroutine must not grow its stack or call the race detector.
//
//go:nosplit
//go:norace
func preadWithoutP(fd uintptr, to unsafe.Pointer, bytes, offset uintptr) (uintptr, syscall.Errno) {
	entersyscallblock()
	n, _, errno := syscall.RawSyscall6(syscall.SYS_PREAD64, fd, uintptr(to), bytes, offset, 0, 0)
	exitsyscall()
	return n, errno
}

// Go keeps these two functions available to other modules, with their signatures: see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()
