//go:build !portable

package socket

import (
	"fmt"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/testbed/require"
)

// The self-test must agree with a real connection. A wrong "no" would cost each request a system call.
func TestInqSelfTestAgreesWithAConnection(t *testing.T) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	peer, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = peer.Write([]byte("x"))
	_ = peer.Close()
	conn, err := listener.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, _ := conn.SyscallConn()
	_ = raw.Control(func(descriptor uintptr) {
		fd := int(descriptor)
		requestInq(fd)
		require.Eventually(t, time.Minute, func() error {
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			if err == nil && info.State != unix.BPF_TCP_CLOSE_WAIT {
				return fmt.Errorf("the connection is in state %d", info.State)
			}
			return err
		})
		var control [controlBytes]byte
		_, length, _, _, err := unix.Recvmsg(fd, make([]byte, 1), control[:], 0)
		unread, known := unreadBytes(&control, length)
		if counts := known && unread > 0; err != nil || counts != inqCountsEnd() {
			t.Errorf("the connection counts its end: %v, %v; the self-test says %v", counts, err, inqCountsEnd())
		}
	})
}
