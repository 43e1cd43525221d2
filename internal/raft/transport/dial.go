package transport

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// When a peer vanishes, TCP notices that by unacknowledged data, well before the kernel's own limit of a quarter of an
// hour; on an idle connection, by keepalive probes. A receiver that does not read for as long also counts as vanished.
const (
	unacknowledgedTimeout = 10 * time.Second
	keepAliveIdle         = 5 * time.Second
	keepAliveInterval     = 2 * time.Second
	keepAliveCount        = 3
)

var keepAlive = net.KeepAliveConfig{
	Enable: true, Idle: keepAliveIdle, Interval: keepAliveInterval, Count: keepAliveCount,
}

// DialTCP connects without TLS.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive, Control: limitSilence}
	if ip, _ := ctx.Value(chosenIP{}).(netip.Addr); ip.IsValid() {
		_, port, _ := net.SplitHostPort(address) // resolve has accepted it
		address = net.JoinHostPort(ip.String(), port)
	}
	return d.DialContext(ctx, "tcp", address)
}

// limitSilence is the Control function of a dialer. It makes the kernel close the connection when written data is not
// acknowledged in time, and retransmit often before that. Otherwise a connection that was interrupted for a minute may
// stay silent for another minute when the network is back.
func limitSilence(_, _ string, c syscall.RawConn) error {
	var failed error
	if err := c.Control(func(fd uintptr) { failed = setTimeouts(int(fd)) }); err != nil {
		return err
	}
	return failed
}

// enableKeepAlive turns on TCP keepalive for an accepted connection, also beneath TLS, so that the connection of a
// vanished peer is closed. TCP_NODELAY needs no call: Go sets it on every connection.
func enableKeepAlive(conn net.Conn) {
	if tcp, ok := beneathTLS(conn).(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(keepAlive) // if the connection is broken, reading it returns an error
	}
}

// beneathTLS returns the connection that carries conn, or conn itself if it has no layer for TLS.
func beneathTLS(conn net.Conn) net.Conn {
	secured, ok := conn.(interface{ NetConn() net.Conn })
	if !ok {
		return conn
	}
	return secured.NetConn()
}
