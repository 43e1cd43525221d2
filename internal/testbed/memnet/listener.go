package memnet

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
)

// host is a loopback address, so that servers treat their clients as local.
const host = "127.77.0.1"

var (
	listeners sync.Map // address to *listener
	lastPort  atomic.Uint32
)

type listener struct {
	addr    net.Addr
	dialled chan net.Conn
	closed  chan struct{}
}

// Listen returns a listener at a new address.
func Listen() net.Listener {
	l := &listener{addr: newAddr(), dialled: make(chan net.Conn), closed: make(chan struct{})}
	listeners.Store(l.addr.String(), l)
	return l
}

// Owns reports whether addr is an in-memory address, whether or not anything listens there.
func Owns(addr string) bool { return strings.HasPrefix(addr, host+":") }

// Dial connects to a listener and waits until it accepts. Addresses that are not in memory go to the real network, so
// that tests of both kinds can share their helpers.
func Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if !Owns(addr) {
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	if found, ok := listeners.Load(addr); ok {
		l := found.(*listener)
		client, server := newPair(newAddr(), l.addr)
		select {
		case l.dialled <- server:
			return client, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-l.closed:
		}
	}
	return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.dialled:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	if listeners.CompareAndDelete(l.addr.String(), l) {
		close(l.closed)
	}
	return nil
}

func (l *listener) Addr() net.Addr { return l.addr }

func newAddr() net.Addr {
	const ports = 1<<16 - 1
	return &net.TCPAddr{IP: net.ParseIP(host), Port: 1 + int(lastPort.Add(1)%ports)}
}
