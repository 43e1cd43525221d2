//go:build !portable

package gate

import (
	"fmt"
	"math"
	"net"

	"golang.org/x/sys/unix"
)

// suspend stops listening. The socket stays bound, so no outgoing connection takes its port, and a process that has
// dropped root's privileges can resume on a port below 1024.
func suspend(l net.Listener) error {
	return control(l, func(fd int) error { return unix.Shutdown(fd, unix.SHUT_RD) })
}

// resume listens again on the same socket. The kernel lowers the backlog to its own limit.
func resume(l net.Listener, _ func() (net.Listener, error)) (net.Listener, error) {
	return l, control(l, func(fd int) error { return unix.Listen(fd, math.MaxUint16) })
}

func control(l net.Listener, call func(fd int) error) error {
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { err = call(int(fd)) }); closed != nil {
		return closed
	}
	if err != nil {
		return fmt.Errorf("%v: %w", l.Addr(), err)
	}
	return nil
}
