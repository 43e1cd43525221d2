//go:build !linux || portable

package gate

import "net"

// suspend closes the socket, which is the only portable way to stop listening.
func suspend(l net.Listener) error { return l.Close() }

// resume opens a new socket.
func resume(_ net.Listener, open func() (net.Listener, error)) (net.Listener, error) { return open() }
