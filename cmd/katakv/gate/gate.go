package gate

import (
	"errors"
	"net"
	"strconv"
	"sync"
)

// localhost is where admin commands connect by default.
const localhost = "127.0.0.1"

// Gate switches the listeners of a Redis port. The zero value is closed.
type Gate struct {
	// public listen while the gate is open. While it is closed, local stand in for those on all interfaces.
	public, local []*Socket

	mu struct {
		sync.Mutex
		open bool
		// newest is the connection that was admitted last. The server may not have registered it yet.
		newest net.Conn
	}
}

// Listen opens a TCP address behind the closed gate. The caller accepts from all returned listeners, and closes them.
// The first has the address.
func (g *Gate) Listen(options net.ListenConfig, network, address string) ([]net.Listener, error) {
	public, err := Bind(options, network, address)
	if err != nil {
		return nil, err
	}
	at := public.Addr().(*net.TCPAddr)
	if at.IP.String() == localhost || at.IP.Equal(net.IPv6loopback) {
		return []net.Listener{public}, listenOrClose(public)
	}
	g.public = append(g.public, public)
	if !at.IP.IsUnspecified() || network == "tcp6" {
		return []net.Listener{public}, nil
	}
	local, err := Bind(options, "tcp4", net.JoinHostPort(localhost, strconv.Itoa(at.Port)))
	if err == nil {
		err = listenOrClose(local)
	}
	if err != nil {
		return nil, errors.Join(err, public.Close())
	}
	g.local = append(g.local, local)
	return []net.Listener{public, local}, nil
}

func listenOrClose(s *Socket) error {
	if err := s.Listen(); err != nil {
		return errors.Join(err, s.Close())
	}
	return nil
}

// Open lets clients in. It fails if another process has taken the port meanwhile, and may then be called again.
func (g *Gate) Open() error {
	g.setOpen(true)
	if err := exchange(g.local, g.public); err != nil {
		_ = g.Refuse() // the first error says more
		return err
	}
	return nil
}

// Refuse closes the gate to new connections.
func (g *Gate) Refuse() error {
	g.setOpen(false)
	return exchange(g.public, g.local)
}

func (g *Gate) setOpen(open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.open = open
}

// exchange stops some sockets before it starts others, since their addresses overlap.
func exchange(stop, start []*Socket) (err error) {
	for _, s := range stop {
		err = errors.Join(err, s.Refuse())
	}
	for _, s := range start {
		err = errors.Join(err, s.Listen())
	}
	return err
}

// DisconnectNewest closes the connection that was admitted last. A server that disconnects its clients after
// [Gate.Refuse] can miss that one.
func (g *Gate) DisconnectNewest() {
	g.mu.Lock()
	conn := g.mu.newest
	g.mu.Unlock()
	if conn != nil {
		go conn.Close() // it may wait to send a TLS alert
	}
}

// Guard returns the listener for the Redis server, given one that merges all endpoints of the port, after TLS.
// Connections that arrive while the gate is closed are restricted to admin commands.
func (g *Gate) Guard(l net.Listener) net.Listener { return guardedListener{l, g} }

type guardedListener struct {
	net.Listener
	gate *Gate
}

// Accept implements [net.Listener].
func (l guardedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	if !l.gate.mu.open {
		return newAdminConn(conn), nil
	}
	l.gate.mu.newest = conn
	return conn, nil
}
