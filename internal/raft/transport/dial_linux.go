package transport

import (
	"time"

	"golang.org/x/sys/unix"
)

// maxRetransmitDelay is the longest time between two retransmissions, as short as Linux allows. By default the time
// doubles, so after a network fault of some seconds a node would be unreachable for as many more.
const maxRetransmitDelay = time.Second

// setTimeouts applies unacknowledgedTimeout and maxRetransmitDelay to a socket.
func setTimeouts(fd int) error {
	// Linux before 6.15 does not have this option, and works without it.
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, int(maxRetransmitDelay.Milliseconds()))
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(unacknowledgedTimeout.Milliseconds()))
}
