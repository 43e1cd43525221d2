//go:build !portable

package socket

import (
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// controlBytes is enough for the one control message of TCP_INQ, on any architecture.
const controlBytes = 32

// selfTestMillis limits the wait for a segment on the loopback interface, which normally takes no time.
const selfTestMillis = 1000

// inqCountsEnd reports whether TCP_INQ counts the end of the stream as an unread byte. Linux does that, but gVisor does
// not, and kernels before 4.18 lack the option. It tests a socket that is connected to itself.
var inqCountsEnd = sync.OnceValue(func() bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if !sendEndToSelf(fd) {
		return false
	}
	var control [controlBytes]byte
	_, length, _, _, err := unix.Recvmsg(fd, make([]byte, 1), control[:], 0)
	unread, known := unreadBytes(&control, length)
	return err == nil && known && unread > 0
})

// sendEndToSelf connects a socket to itself, and closes its sending side. It reports whether that has arrived.
func sendEndToSelf(fd int) bool {
	err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	if err != nil {
		return false
	}
	self, err := unix.Getsockname(fd)
	if err != nil {
		return false
	}
	requestInq(fd)
	_ = unix.Connect(fd, self) // in progress; if it fails, so does the shutdown
	if !awaitEvent(fd, unix.POLLOUT) {
		return false
	}
	err = unix.Shutdown(fd, unix.SHUT_WR)
	return err == nil && awaitEvent(fd, unix.POLLIN)
}

func awaitEvent(fd int, event int16) bool {
	polled := []unix.PollFd{{Fd: int32(fd), Events: event}}
	for {
		_, err := unix.Poll(polled, selfTestMillis)
		if err != unix.EINTR {
			return polled[0].Revents&event != 0
		}
	}
}

// requestInq makes each recvmsg report how many bytes are left. An error is ignored: there is no report then.
func requestInq(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_INQ, 1) }

// unreadBytes decodes the control message of TCP_INQ, which has the given length.
func unreadBytes(control *[controlBytes]byte, length int) (unread int32, known bool) {
	if length < unix.CmsgLen(4) {
		return 0, false
	}
	message := (*unix.Cmsghdr)(unsafe.Pointer(&control[0]))
	unread = *(*int32)(unsafe.Pointer(&control[unix.CmsgLen(0)]))
	return unread, message.Level == unix.IPPROTO_TCP && message.Type == unix.TCP_CM_INQ
}
