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

// reopenDirect opens the file of fd a second time, for direct I/O (O_DIRECT), which bypasses the page cache. Going
// through /proc gives a descriptor with flags of its own, and needs no path. ok is false if that fails, or if the
// file system is not known to do asynchronous I/O without blocking a thread: only ext4 and XFS are.
func reopenDirect(fd uintptr, flags int) (again int, ok bool) {
	var on unix.Statfs_t
	if unix.Fstatfs(int(fd), &on) != nil || (on.Type != unix.EXT4_SUPER_MAGIC && on.Type != unix.XFS_SUPER_MAGIC) {
		return 0, false
	}
	again, err := unix.Open(fmt.Sprintf("/proc/self/fd/%d", fd), flags|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	return again, err == nil
}

// newAIOQueue sets up Linux's asynchronous I/O for this many concurrent requests. Completions signal an eventfd that
// is registered with Go's network poller, so a goroutine can wait for the disk without blocking a thread. It returns
// nil if the kernel does not support asynchronous I/O, or its limit (fs.aio-max-nr) is reached. Callers then use
// ordinary I/O.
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
		err = q.file.SetDeadline(time.Time{}) // a probe: it fails unless the file is registered with Go's poller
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

// submit passes requests to the kernel (io_submit), and returns how many were accepted, counting from the first.
//
// The call blocks on a frozen file system or a stalled device, so it must not be a raw system call. A raw call would
// not release its P to Go's scheduler, and the next garbage collection would stop the whole process.
func (q *aioQueue) submit(requests []*request) int {
	count := uintptr(len(requests))
	n, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, q.context, count, uintptr(unsafe.Pointer(&requests[0])))
	if errno != 0 {
		return 0
	}
	return int(n)
}

// completed fills events with the results of finished asynchronous requests (io_getevents), and returns their number.
// The timeout is zero, so the call never blocks and may be a raw system call, which is cheaper. It is retried if a
// signal interrupts it.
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

// dropCachedPages advises the kernel to remove the clean pages of a file from the page cache. Linux also starts to
// write the dirty ones.
func dropCachedPages(fd uintptr) { _ = unix.Fadvise(int(fd), 0, 0, unix.FADV_DONTNEED) }
