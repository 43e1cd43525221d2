package server

import (
	"errors"

	"golang.org/x/sys/unix"
)

// tcpEstablished is the kernel's state of a connection that neither side has closed (TCPS_ESTABLISHED).
const tcpEstablished = 4

// pollHangup is the poll event for a peer that has closed its sending side.
const pollHangup = unix.POLLHUP

// peerClosed reports whether the other side has closed or reset a connection, even if unread bytes are left.
func peerClosed(fd int) bool {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return errors.Is(err, unix.ECONNRESET) // the kernel has already discarded the connection's state
	}
	return info.State != tcpEstablished
}

// setCork does nothing. TCP_NOPUSH is no substitute for TCP_CORK: clearing it does not send what it held back.
func setCork(_, _ int) {}
