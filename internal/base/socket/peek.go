package socket

import (
	"io"
	"net"

	"golang.org/x/sys/unix"
)

// Peek returns the first byte that has arrived without consuming it. With wait it waits for one until the read
// deadline. Without wait, ok is false if none has arrived. A port that accepts both TLS and plain connections uses it
// to detect the protocol.
func Peek(tcp *net.TCPConn, wait bool) (first byte, ok bool, err error) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return 0, false, err
	}
	var b [1]byte
	var n int
	var failed error
	err = raw.Read(func(fd uintptr) (done bool) {
		for {
			n, _, failed = unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK)
			switch failed {
			case unix.EINTR:
				continue
			case unix.EAGAIN:
				failed = nil
				// Returning false makes Go's poller wait until the socket is readable, and then call this function
				// again.
				return !wait
			case nil:
				if n == 0 {
					failed = io.EOF
				}
			}
			return true
		}
	})
	if err == nil {
		err = failed
	}
	return b[0], err == nil && n == 1, err
}
