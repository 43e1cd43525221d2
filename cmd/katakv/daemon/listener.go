package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/cmd/katakv/config"
)

// listenOn opens a TCP or Unix listener for an endpoint of the plain port. It returns no listener and no error if the
// machine lacks an optional address or IPv6. A keepAlive of zero selects Go's default, and a negative one disables TCP
// keepalive.
func (d *openPorts) listenOn(e *config.Endpoint, keepAlive time.Duration) (net.Listener, error) {
	if e.Unix() {
		return listenUnix(e)
	}
	options := net.ListenConfig{KeepAlive: keepAlive}
	if keepAlive > 0 { // as in Redis, three unanswered probes within another such period close the connection
		const probes = 3
		options.KeepAliveConfig = net.KeepAliveConfig{
			Enable: true, Idle: keepAlive, Interval: max(keepAlive/probes, time.Second), Count: probes,
		}
	}
	l, err := d.listenTCP(options, e)
	// Redis skips an address of a family that the kernel lacks even if it is not optional.
	if e.Optional && errors.Is(err, syscall.EADDRNOTAVAIL) ||
		e.Network == "tcp6" && errors.Is(err, syscall.EAFNOSUPPORT) {
		return nil, nil
	}
	return l, err
}

// listenTCP opens a TCP endpoint of the plain port, behind the gate if there is one.
func (d *openPorts) listenTCP(options net.ListenConfig, e *config.Endpoint) (net.Listener, error) {
	if d.keeper == nil {
		return options.Listen(context.Background(), e.Network, e.Address)
	}
	listeners, err := d.keeper.Listen(options, e.Network, e.Address)
	if err != nil {
		return nil, err
	}
	return merge(listeners...), nil
}

// listenUnix opens a Unix socket with the configured permissions. It replaces a socket file that a killed process has
// left, but not one that a server still listens on. It uses system calls instead of net.Listen, in order to set the
// permissions between bind and listen.
func listenUnix(e *config.Endpoint) (_ net.Listener, err error) {
	if info, err := os.Lstat(e.Address); err == nil && info.Mode().Type() == fs.ModeSocket {
		conn, err := net.Dial("unix", e.Address)
		if err == nil {
			_ = conn.Close() // in use, so binding fails below
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(e.Address) // after an error, binding fails below
		}
	}
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), e.Address)
	defer file.Close() // the listener has its own descriptor
	if err := unix.Bind(fd, &unix.SockaddrUnix{Name: e.Address}); err != nil {
		return nil, fmt.Errorf("bind %s: %w", e.Address, err)
	}
	// Nobody can connect before listen(2), so no client gets in under the umask's wider permissions.
	var l net.Listener
	if err = setPermissions(e); err == nil {
		err = unix.Listen(fd, maxBacklog)
	}
	if err == nil {
		l, err = net.FileListener(file)
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(e.Address))
	}
	l.(*net.UnixListener).SetUnlinkOnClose(true)
	return l, nil
}

// maxBacklog asks for the longest queue of pending connections. The kernel lowers it to its own limit.
const maxBacklog = 1<<16 - 1

// setPermissions applies the directives unixsocketgroup and unixsocketperm to a socket file. The group may be a number
// or a name. An empty group or a zero mode keeps the default.
func setPermissions(e *config.Endpoint) error {
	if e.Group != "" {
		id, err := strconv.Atoi(e.Group)
		if err != nil {
			group, err := user.LookupGroup(e.Group)
			if err != nil {
				return fmt.Errorf("unixsocketgroup: %w", err)
			}
			id, _ = strconv.Atoi(group.Gid) // always a number on Unix
		}
		if err := os.Chown(e.Address, -1, id); err != nil {
			return err
		}
	}
	if e.Mode == 0 {
		return nil
	}
	return os.Chmod(e.Address, e.Mode)
}

// accepted is a result of [net.Listener.Accept].
type accepted struct {
	conn net.Conn
	err  error
}

// mergedListener accepts the connections of any number of listeners. Without any, it stands for a port that is not
// open.
type mergedListener struct {
	addr     net.Addr
	accepted chan accepted
	closed   chan struct{}
	close    func() error
}

// merge returns one listener that accepts the connections of all given listeners, and closes them when it is closed.
// Its address is that of the first. Without any listeners it stands for a closed port: Accept blocks until Close.
func merge(listeners ...net.Listener) *mergedListener {
	m := &mergedListener{addr: &net.TCPAddr{}, accepted: make(chan accepted), closed: make(chan struct{})}
	m.close = sync.OnceValue(func() (err error) {
		close(m.closed)
		for _, l := range listeners {
			err = errors.Join(err, l.Close())
		}
		return err
	})
	for i, l := range listeners {
		if i == 0 {
			m.addr = l.Addr()
		}
		go m.forward(l)
	}
	return m
}

// forward passes each connection or error of one listener to m's Accept, until m is closed. A connection that is still
// waiting then is closed, because no server will get it.
func (m *mergedListener) forward(l net.Listener) {
	for {
		conn, err := l.Accept()
		select {
		case m.accepted <- accepted{conn, err}:
		case <-m.closed:
			if err == nil {
				_ = conn.Close()
			}
			return
		}
	}
}

// share returns a second listener that accepts from the same sockets as m. Closing it leaves m open, so the server that
// answers LOADING during an adoption can stop without closing the port.
func (m *mergedListener) share() net.Listener {
	loan := merge()
	loan.addr, loan.accepted = m.addr, m.accepted
	return loan
}

// Accept implements [net.Listener].
func (m *mergedListener) Accept() (net.Conn, error) {
	select {
	case a := <-m.accepted:
		return a.conn, a.err
	case <-m.closed:
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener].
func (m *mergedListener) Close() error { return m.close() }

// Addr implements [net.Listener].
func (m *mergedListener) Addr() net.Addr { return m.addr }
