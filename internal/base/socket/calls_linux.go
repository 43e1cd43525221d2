//go:build !portable

package socket

import (
	"io"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// transfer reads or writes without notifying the scheduler. recvfrom and sendto cost less than read and write.
func transfer(way direction, fd uintptr, bytes []byte) (int, unix.Errno) {
	number := uintptr(unix.SYS_RECVFROM)
	if way == outbound {
		number = unix.SYS_SENDTO
	}
	n, _, errno := unix.RawSyscall6(number, fd, uintptr(unsafe.Pointer(&bytes[0])), uintptr(len(bytes)), 0, 0, 0)
	return int(n), errno
}

// receiver reads a socket repeatedly within one [syscall.RawConn.Read]. Go's poller resets its "readable" event only at
// the beginning of that call. So the receiver may only wait, without trying to read again, if it knows that nothing is
// left to read. The kernel reports that with the bytes (TCP_INQ). If the other side has closed the connection, it
// reports one more byte; see [inqCountsEnd]. It does not report a reset.
type receiver struct {
	raw  syscall.RawConn
	call func(fd uintptr) (done bool) // made once, so that a call allocates nothing
	use  func(n int) (next []byte)

	header  unix.Msghdr
	vector  unix.Iovec
	control [controlBytes]byte
	failed  error
}

// newReceiver returns the state with which [Conn.Receive] reads a plain socket. It prepares one reusable recvmsg
// header, with one data buffer and space for the control message that counts the unread bytes (TCP_INQ). The callback
// is bound once, so that a read allocates nothing.
func newReceiver(reader *direct) *receiver {
	r := &receiver{raw: reader.raw}
	// Without TCP_INQ, each wait begins with a read that finds nothing.
	if inqCountsEnd() {
		_ = r.raw.Control(func(fd uintptr) { requestInq(int(fd)) }) // if it fails, so does the read
	}
	r.call = r.readLoop
	r.header.Iov = &r.vector
	r.header.SetIovlen(1)
	r.header.Control = &r.control[0]
	return r
}

// receive implements [Conn.Receive]: it reads into buffer and calls use after each read, until use returns nil or the
// connection fails. All reads happen within one call of Go's poller.
func (r *receiver) receive(buffer []byte, use func(n int) (next []byte)) error {
	r.setBuffer(buffer)
	r.use, r.failed = use, nil
	err := r.raw.Read(r.call)
	// The receiver lives as long as the connection, and must not keep the caller's buffer and callback alive.
	r.vector.Base, r.use = nil, nil
	if err == nil {
		err = r.failed
	}
	return err
}

// setBuffer sets the memory for the next bytes.
func (r *receiver) setBuffer(buffer []byte) {
	r.vector.Base = unsafe.SliceData(buffer)
	r.vector.SetLen(min(len(buffer), maxDirectBytes))
}

// readLoop is the callback of [syscall.RawConn.Read] for receive. It reads the non-blocking socket with raw system
// calls, and reports each read to the callback use. It returns false when the socket is empty, so that Go's poller
// waits and calls it again. It returns true when use returns nil, or with the error in r.failed.
func (r *receiver) readLoop(fd uintptr) (done bool) {
	for {
		r.header.SetControllen(controlBytes)
		n, _, errno := unix.RawSyscall(unix.SYS_RECVMSG, fd, uintptr(unsafe.Pointer(&r.header)), 0)
		switch {
		case errno == unix.EINTR:
			continue
		case errno == unix.EAGAIN:
			return false
		case errno != 0:
			r.failed = errno
			return true
		case n == 0:
			r.failed = io.EOF
			return true
		}
		drained := r.isDrained()
		next := r.use(int(n))
		if next == nil {
			return true
		}
		r.setBuffer(next)
		// The kernel has reported with this read (TCP_INQ) that nothing is left, which saves the read that would only
		// return EAGAIN.
		if drained {
			return false
		}
	}
}

// isDrained reports whether the last recvmsg emptied the socket, according to its TCP_INQ control message, which counts
// the unread bytes. Without that message it returns false, so that the caller reads again before it waits.
func (r *receiver) isDrained() bool {
	unread, known := unreadBytes(&r.control, int(r.header.Controllen))
	return known && unread == 0
}
