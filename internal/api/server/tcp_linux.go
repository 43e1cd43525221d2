package server

import "golang.org/x/sys/unix"

// tcpEstablished is the kernel's state of a connection that neither side has closed (TCP_ESTABLISHED).
const tcpEstablished = 1

// pollHangup is the poll event for a peer that has closed its sending side.
const pollHangup = unix.POLLRDHUP

// peerClosed reports whether the other side has closed or reset a connection, even if unread bytes are left.
func peerClosed(fd int) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	return err == nil && info.State != tcpEstablished
}

// setCork holds back partial segments (1), or sends them (0).
func setCork(fd, value int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_CORK, value) }
