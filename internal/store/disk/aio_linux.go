//go:build !portable

package disk

import (
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// reopenDirect opens the file of fd a second time, past the page cache (O_DIRECT). ok is false if that fails, or if the
// file system is not known to serve an [aioQueue] without blocking a thread.
func reopenDirect(fd uintptr, flags int) (again int, ok bool) {
	var on unix.Statfs_t
	if unix.Fstatfs(int(fd), &on) != nil || (on.Type != unix.EXT4_SUPER_MAGIC && on.Type != unix.XFS_SUPER_MAGIC) {
		return 0, false
	}
	again, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", fd), flags|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	return again, err == nil
}

// newAIOQueue returns a queue for so many requests at a time. It returns nil if the kernel does not support
// asynchronous I/O, or its limit (fs.aio-max-nr) is reached.
func newAIOQueue(requests int) *aioQueue {
	q := &aioQueue{}
	_, _, errno := unix.Syscall(unix.SYS_IO_SETUP, uintptr(requests), uintptr(unsafe.Pointer(&q.context)), 0)
	if errno != 0 {
		return nil
	}
	var err error
	if q.eventFD, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err == nil {
		q.file = os.NewFile(uintptr(q.eventFD), "eventfd")
		q.raw, err = q.file.SyscallConn()
	}
	if err == nil {
		err = q.file.SetDeadline(time.Time{}) // fails if Go's poller has not taken the file, so that nobody could wait
	}
	if err != nil {
		q.close()
		return nil
	}
	return q
}

// close ends a Read of q.raw, and then releases the queue.
func (q *aioQueue) close() {
	if q.file != nil {
		_ = q.file.Close()
	}
	_, _, _ = unix.Syscall(unix.SYS_IO_DESTROY, q.context, 0, 0)
}

// submit passes requests to the kernel, and returns how many of the first it has taken.
//
// The call blocks on a frozen file system or a stalled device, so it must not be a raw system call: that would keep its
// processor, and the next garbage collection would stop the whole process.
func (q *aioQueue) submit(requests []*request) int {
	count := uintptr(len(requests))
	n, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, q.context, count, uintptr(unsafe.Pointer(&requests[0])))
	if errno != 0 {
		return 0
	}
	return int(n)
}

// completed fills events with those of completed requests, without waiting, and returns their number.
func (q *aioQueue) completed(events []event) (int, syscall.Errno) {
	var now unix.Timespec
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_IO_GETEVENTS, q.context, 0, uintptr(len(events)),
			uintptr(unsafe.Pointer(&events[0])), uintptr(unsafe.Pointer(&now)), 0)
		if errno == 0 {
			return int(n), 0
		}
		if errno != unix.EINTR {
			return 0, errno
		}
	}
}
