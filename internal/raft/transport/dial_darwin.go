package transport

import (
	"errors"

	"golang.org/x/sys/unix"
)

// persistTimeout is the option PERSIST_TIMEOUT of netinet/tcp.h: how long a peer may keep its receive window closed.
const persistTimeout = 0x40

// setTimeouts applies unacknowledgedTimeout to a socket. The retransmission delay keeps its default.
func setTimeouts(fd int) error {
	seconds := int(unacknowledgedTimeout.Seconds())
	return errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RXT_CONNDROPTIME, seconds),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, persistTimeout, seconds),
	)
}
