package server

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
)

// clientSocket is the socket of a connection, with the queries and options that need its file descriptor.
type clientSocket struct{ *socket.Conn }

func isUnix(nc net.Conn) bool {
	_, is := nc.(*net.UnixConn)
	return is
}

// LocalAddr returns "PATH:0" for a Unix socket, as Redis does: tools split the addresses in CLIENT LIST at a colon.
func (s clientSocket) LocalAddr() net.Addr {
	if isUnix(s.Conn.Conn) {
		return &net.UnixAddr{Net: "unix", Name: s.Conn.LocalAddr().String() + ":0"}
	}
	return s.Conn.LocalAddr()
}

// RemoteAddr is LocalAddr for a Unix socket, whose clients have no address.
func (s clientSocket) RemoteAddr() net.Addr {
	if isUnix(s.Conn.Conn) {
		return s.LocalAddr()
	}
	return s.Conn.RemoteAddr()
}

// unixPeerClosed is peerClosed for a Unix socket.
func unixPeerClosed(fd int) bool {
	polled := []unix.PollFd{{Fd: int32(fd), Events: pollHangup}}
	n, _ := unix.Poll(polled, 0) // never blocks; negative after an error
	return n > 0 && polled[0].Revents&(pollHangup|unix.POLLHUP|unix.POLLERR) != 0
}

// raw returns the TCP socket, also if TLS is used. It returns nil and no error for other kinds of connections.
func (s clientSocket) raw() (syscall.RawConn, error) {
	under := s.Conn.Conn
	if secured, ok := under.(interface{ NetConn() net.Conn }); ok {
		under = secured.NetConn()
	}
	if tcp, ok := under.(syscall.Conn); ok {
		return tcp.SyscallConn()
	}
	return nil, nil
}

// control calls f with the file descriptor, if there is one. It reports whether the socket is closed.
func (s clientSocket) control(f func(fd uintptr)) (closed bool) {
	raw, err := s.raw()
	return err != nil || raw != nil && raw.Control(f) != nil
}

// Gone reports whether the client has closed the connection, even if unread commands from it are left. As in Redis, a
// client that closes only its sending side counts as gone. It implements [router.Client].
func (s clientSocket) Gone() (gone bool) {
	check := peerClosed
	if isUnix(s.Conn.Conn) {
		check = unixPeerClosed
	}
	closed := s.control(func(fd uintptr) { gone = check(int(fd)) })
	return closed || gone
}

// failed reports whether the socket is closed or has an error, as after a reset.
func (s clientSocket) failed() bool {
	errno := 0
	closed := s.control(func(fd uintptr) { errno, _ = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR) })
	return closed || errno != 0
}

// awaitDisconnectOrInput waits until the client has disconnected, or so many bytes wait to be read, or wake is called.
// Zero bytes mean no limit. It reads nothing.
func (s clientSocket) awaitDisconnectOrInput(bytes int) (gone, hasInput bool) {
	raw, err := s.raw()
	if raw == nil {
		return err != nil, false
	}
	err = raw.Read(func(uintptr) bool { // called again whenever bytes have arrived
		gone = s.Gone()
		hasInput = !gone && bytes > 0 && s.hasInput(1) && s.hasInput(bytes)
		return gone || hasInput
	})
	return gone || err != nil && !isTimeout(err), hasInput
}

// hasInput reports whether the kernel has received at least so many bytes that the connection has not read.
func (s clientSocket) hasInput(bytes int) bool {
	waiting := 0
	s.control(func(fd uintptr) {
		// It never blocks, and is negative after an error.
		waiting, _, _ = unix.Recvfrom(int(fd), make([]byte, bytes), unix.MSG_PEEK)
	})
	return waiting >= bytes
}

// mayHaveInput reports whether input is waiting, or that cannot be known because the connection is no socket.
func (s clientSocket) mayHaveInput() bool {
	raw, _ := s.raw()
	return raw == nil || s.Buffered() || s.hasInput(1)
}

// descriptor returns the file descriptor, or -1 if the socket is closed.
func (s clientSocket) descriptor() int {
	number := -1
	s.control(func(fd uintptr) { number = int(fd) })
	return number
}

// cork sets the socket option TCP_CORK. Errors are ignored: it only affects timing.
func (s clientSocket) cork(value int) { s.control(func(fd uintptr) { setCork(int(fd), value) }) }

// limitUnsent limits what the kernel buffers for a TCP client that does not read. Other sockets reject the option.
func (s clientSocket) limitUnsent(bytes int) {
	s.control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
}

// writeRaw sends a last error before the connection closes, unless the client does not read it.
func (s clientSocket) writeRaw(text string) {
	_ = s.SetWriteDeadline(deadline(lingerTimeout))
	_, _ = io.WriteString(s, text)
}

// linger closes the sending side, and discards what the client still sends for a while. Closing with unread input would
// make the kernel reset the connection, and the client might lose the last replies.
func (s clientSocket) linger() {
	half, ok := s.Conn.Conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	_ = s.SetReadDeadline(deadline(lingerTimeout))
	_, _ = io.CopyN(io.Discard, s, lingerBytes)
}

// wake makes a waiting read return at once.
func (s clientSocket) wake() { _ = s.SetReadDeadline(time.Unix(1, 0)) }

// abort closes the socket from another goroutine, and reports whether it was open. It waits for the callback of
// Receive.
func (s clientSocket) abort() bool { return !errors.Is(s.Close(), net.ErrClosed) }

func isTimeout(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}

// deadline returns the wall-clock time after a duration. Socket deadlines need the real clock.
func deadline(after time.Duration) time.Time {
	return clock.Wall().Add(after)
}
