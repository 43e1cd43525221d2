package gate

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
)

// Socket is a TCP listener that can refuse connections for a while. Accept blocks meanwhile.
type Socket struct {
	addr net.Addr
	open func() (net.Listener, error)

	changed sync.Cond
	mu      struct {
		sync.Mutex
		listener          net.Listener
		listening, closed bool
		// suspensions lets Accept recognize an error that Refuse has caused.
		suspensions uint64
	}
}

// Bind returns a socket that refuses connections until [Socket.Listen]. It fails if the address is in use.
func Bind(options net.ListenConfig, network, address string) (*Socket, error) {
	options.SetMultipathTCP(false) // suspend relies on the behavior of plain TCP sockets
	s := &Socket{open: func() (net.Listener, error) { return options.Listen(context.Background(), network, address) }}
	s.changed.L = &s.mu
	l, err := s.open()
	if err != nil {
		return nil, err
	}
	if host, port, _ := net.SplitHostPort(address); port == "0" { // a suspended socket keeps only an explicit port
		_ = l.Close() // it has accepted nothing
		return Bind(options, network, net.JoinHostPort(host, strconv.Itoa(l.Addr().(*net.TCPAddr).Port)))
	}
	s.addr, s.mu.listener = l.Addr(), l
	if err := suspend(l); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return s, nil
}

// Listen makes the socket accept connections, unless it is closed.
func (s *Socket) Listen() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.listening || s.mu.closed {
		return nil
	}
	l, err := resume(s.mu.listener, s.open)
	if err != nil {
		return err
	}
	s.mu.listener, s.mu.listening = l, true
	s.changed.Broadcast()
	return nil
}

// Refuse makes the socket refuse connections, and resets those in its backlog.
func (s *Socket) Refuse() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.listening || s.mu.closed {
		return nil
	}
	s.mu.listening = false
	s.mu.suspensions++
	return suspend(s.mu.listener)
}

// Accept implements [net.Listener].
func (s *Socket) Accept() (net.Conn, error) {
	l, before := s.awaitListening()
	for {
		conn, err := l.Accept()
		if err == nil {
			return conn, nil
		}
		next, now := s.awaitListening()
		if now == before {
			return nil, err
		}
		l, before = next, now
	}
}

// awaitListening blocks until the socket listens or is closed.
func (s *Socket) awaitListening() (l net.Listener, suspensions uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.mu.listening && !s.mu.closed {
		s.changed.Wait()
	}
	return s.mu.listener, s.mu.suspensions
}

// Close implements [net.Listener].
func (s *Socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.closed = true
	s.changed.Broadcast()
	return s.mu.listener.Close()
}

// Addr implements [net.Listener].
func (s *Socket) Addr() net.Addr { return s.addr }
