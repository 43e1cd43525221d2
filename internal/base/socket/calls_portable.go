//go:build !linux || portable

package socket

import (
	"errors"

	"golang.org/x/sys/unix"
)

// transfer makes one read or write call on a non-blocking socket. Unlike the Linux version it uses an ordinary system
// call, because macOS has no stable interface for raw ones.
func transfer(way direction, fd uintptr, bytes []byte) (int, unix.Errno) {
	call := unix.Read
	if way == outbound {
		call = unix.Write
	}
	n, err := call(int(fd), bytes)
	errno, _ := errors.AsType[unix.Errno](err)
	return n, errno
}

// receiver reads a socket repeatedly.
type receiver struct{ reader *direct }

func newReceiver(reader *direct) *receiver { return &receiver{reader} }

// receive is the portable implementation of [Conn.Receive]. It reads into buffer and calls use with the number of
// bytes, and use returns the next buffer. It ends when use returns nil or the connection fails.
func (r *receiver) receive(buffer []byte, use func(n int) (next []byte)) error {
	for buffer != nil {
		n, err := r.reader.read(buffer)
		if err != nil {
			return err
		}
		buffer = use(n)
	}
	return nil
}
