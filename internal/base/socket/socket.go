package socket

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// maxDirectBytes bounds the bytes of one call that the scheduler does not know of. Copying them takes some
	// microseconds, during which the thread cannot be stopped.
	maxDirectBytes = 64 << 10

	// chunkBytes is how much is written under one deadline. So a slow client that keeps reading may take as long as it
	// needs for a large reply.
	chunkBytes = 256 << 10
)

// Conn is a connection with faster reads and writes. Everything else is done by the connection that it wraps.
type Conn struct {
	net.Conn
	transport atomic.Pointer[transport] // nil if unknown yet, or if the wrapped connection reads and writes
	// Only the reader uses these:
	detector ProtocolDetector // nil once the transport is known
	receiver *receiver        // nil until Receive needs it
}

// ProtocolDetector is a connection that finds out from its first bytes whether the client uses TLS.
type ProtocolDetector interface {
	// Detected returns the connection to use, a *net.TCPConn or a *TLS. It returns nil before the first bytes have
	// arrived.
	Detected() net.Conn
}

// transport moves the bytes: directly through the socket, or through TLS.
type transport struct {
	reader, writer *direct
	tls            *TLS
}

// Wrap returns a Conn over nc, which it owns from then on.
func Wrap(nc net.Conn) *Conn {
	c := &Conn{Conn: nc}
	if detector, ok := nc.(ProtocolDetector); ok {
		c.detector = detector
	} else {
		c.setTransport(nc)
	}
	return c
}

// setTransport chooses the transport for a connection whose type is known.
func (c *Conn) setTransport(nc net.Conn) {
	switch nc := nc.(type) {
	case *TLS:
		c.transport.Store(&transport{tls: nc})
	case *net.TCPConn, *net.UnixConn:
		if reader, writer := newDirectPair(nc.(syscall.Conn)); reader != nil {
			c.transport.Store(&transport{reader: reader, writer: writer})
		}
	}
}

// Read waits for bytes until the read deadline.
func (c *Conn) Read(into []byte) (int, error) {
	if w := c.transport.Load(); w != nil && w.tls == nil && len(into) > 0 {
		return w.reader.read(into)
	}
	n, err := c.Conn.Read(into)
	if c.detector != nil {
		if known := c.detector.Detected(); known != nil {
			c.setTransport(known)
			c.detector = nil
		}
	}
	return n, err
}

// WriteNow writes as much of data as fits into the socket's buffer, without waiting, and returns how much that was. The
// caller must write the rest next: with TLS a part of it may have been sent already. Errors are returned by the next
// WriteWithin.
func (c *Conn) WriteNow(data []byte) (written int) {
	w := c.transport.Load()
	if w == nil {
		return 0
	}
	if w.tls != nil {
		return w.tls.writeNow(data)
	}
	for written < len(data) {
		n, _ := w.writer.move(w.writer.raw.Write, data[written:])
		if n == 0 {
			break
		}
		written += n
	}
	return written
}

// Write writes all of data, until the write deadline.
func (c *Conn) Write(data []byte) (written int, err error) {
	if written = c.WriteNow(data); written < len(data) {
		n, err := c.Conn.Write(data[written:])
		return written + n, err
	}
	return written, nil
}

// WriteWithin writes all of data. It fails if the other side takes longer than timeout to accept the next 256 KiB. It
// sets the write deadline, but only if it has to wait.
func (c *Conn) WriteWithin(timeout time.Duration, data []byte) error {
	for {
		data = data[c.WriteNow(data):]
		chunk := data[:min(len(data), chunkBytes)]
		if len(chunk) == 0 {
			return nil
		}
		if err := c.SetWriteDeadline(clock.Wall().Add(timeout)); err != nil {
			return err
		}
		if _, err := c.Conn.Write(chunk); err != nil {
			return err
		}
		if err := c.SetWriteDeadline(time.Time{}); err != nil { // otherwise the deadline could end a later write
			return err
		}
		data = data[len(chunk):]
	}
}

// direction selects reading or writing.
type direction uint8

const (
	inbound direction = iota
	outbound
)

// direct makes one kind of system call on a socket, without notifying the scheduler. It belongs to one goroutine at a
// time.
type direct struct {
	raw  syscall.RawConn
	way  direction
	call func(fd uintptr) (done bool) // made once, so that a call allocates nothing

	bytes []byte
	moved int
	errno unix.Errno
}

// newDirectPair returns a reader and a writer for a stream socket, or nil for both.
func newDirectPair(stream syscall.Conn) (reader, writer *direct) {
	raw, err := stream.SyscallConn()
	if err != nil {
		return nil, nil
	}
	return newDirect(raw, inbound), newDirect(raw, outbound)
}

func newDirect(raw syscall.RawConn, way direction) *direct {
	d := &direct{raw: raw, way: way}
	d.call = d.tryCall
	return d
}

// read waits for bytes and reads them.
func (d *direct) read(into []byte) (int, error) {
	n, err := d.move(d.raw.Read, into)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	if raw, ok := err.(*net.OpError); ok { //nolint:errorlint // package net wraps none
		raw.Op = strings.TrimPrefix(raw.Op, "raw-") // return the same errors as package net
	}
	return n, err
}

// move reads or writes some of bytes. A read waits for the socket. A write returns 0 instead.
func (d *direct) move(wait func(func(uintptr) bool) error, bytes []byte) (int, error) {
	if len(bytes) == 0 {
		return 0, nil
	}
	d.bytes, d.moved, d.errno = bytes[:min(len(bytes), maxDirectBytes)], 0, 0
	err := wait(d.call)
	d.bytes = nil
	if err == nil && d.errno != 0 {
		err = d.errno
	}
	return d.moved, err
}

// tryCall makes the system call. It returns false if the poller has to wait.
func (d *direct) tryCall(fd uintptr) (done bool) {
	for {
		n, errno := transfer(d.way, fd, d.bytes)
		switch {
		case errno == unix.EINTR:
			continue
		case errno == unix.EAGAIN && d.way == inbound:
			return false
		case errno == 0:
			d.moved = n
		}
		d.errno = errno
		return true
	}
}
