package transport

import (
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// TestCutConnectionsAreTriedOften: after a network fault nodes reach each other soon.
func TestCutConnectionsAreTriedOften(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	conn, err := DialTCP(t.Context(), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var longest int
	var failed error
	err = raw.Control(func(fd uintptr) {
		longest, failed = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS)
	})
	if errors.Is(failed, unix.ENOPROTOOPT) {
		t.Skip("this kernel does not let programs say how often it tries")
	}
	if err := errors.Join(err, failed); err != nil || longest != int(maxRetransmitDelay.Milliseconds()) {
		t.Errorf("the kernel waits for up to %d ms until it tries again (%v), want %v", longest, err, maxRetransmitDelay)
	}
}
