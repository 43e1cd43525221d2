package socket

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/base/clock"
)

const (
	// maxDirectBytes bounds the bytes of one direct call: a system call that bypasses Go's scheduler. Copying them
	// takes some microseconds, during which the thread cannot be preempted.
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

// Wrap returns a Conn that reads and writes nc with cheaper system calls, and owns nc from then on. If nc does not know
// yet whether its client uses TLS, Read chooses the transport once the first bytes have arrived.
func Wrap(nc net.Conn) *Conn {
	c := &Conn{Conn: nc}
	if detector, ok := nc.(ProtocolDetector); ok {
		c.detector = detector
	} else {
		c.setTransport(nc)
	}
	return c
}

// setTransport chooses how the connection moves bytes, once it is known whether it uses TLS: through [TLS], or by
// direct system calls on the socket. For other types, such as in-memory connections of tests, it sets no transport, and
// the wrapped connection reads and writes.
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

// Read implements net.Conn. It reads a plain socket with a direct system call, which bypasses Go's scheduler, and
// anything else through the wrapped connection.
func (c *Conn) Read(into []byte) (int, error) {
	if w := c.transport.Load(); w != nil && w.tls == nil && len(into) > 0 {
		return w.reader.read(into)
	}
	n, err := c.Conn.Read(into)
	// On a port with optional TLS, the first read detects the protocol. Later calls can then use the faster transport.
	if c.detector != nil {
		if known := c.detector.Detected(); known != nil {
			c.setTransport(known)
			c.detector = nil
		}
	}
	return n, err
}

// Buffered reports whether Read has bytes that the kernel no longer holds, as happens with TLS. It never waits, and
// must not be called during a read.
func (c *Conn) Buffered() bool {
	w := c.transport.Load()
	return w != nil && w.tls != nil && w.tls.buffered()
}

// WriteNow is a non-blocking write: it writes as much of data as fits into the socket's buffer, and returns how much
// that was. It returns 0 if the connection has no transport for such writes. The caller must write the rest before
// anything else, because with TLS a part of the rest may have been encrypted and sent already. Errors are returned by
// the next WriteWithin.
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

// WriteWithin writes all of data. It fails if the peer takes longer than timeout to accept the next 256 KiB, so a
// stalled client is detected, while a slow one can still read a large reply. It tries a non-blocking write first, and
// pays for setting the write deadline only if the socket's buffer is full.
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

// IsReset reports whether a write has failed because the peer has closed the connection. What the peer had sent before
// may still be read.
func IsReset(err error) bool { return errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET) }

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

// read waits until the socket is readable, and reads it with a system call that bypasses Go's scheduler. Like net.Conn,
// it returns io.EOF once the peer has closed the connection.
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

// readNow is like read, but times out instead of waiting. It leaves the end of the stream to read.
func (d *direct) readNow(into []byte) (int, error) {
	once := func(call func(uintptr) bool) error { return d.raw.Control(func(fd uintptr) { call(fd) }) }
	n, err := d.move(once, into)
	if n == 0 && err == nil {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}

// move makes one read or write of at most maxDirectBytes, bypassing Go's scheduler, and returns the number of bytes.
// wait is the Read or Write method of the socket's [syscall.RawConn], which calls tryCall. A read waits until the
// socket is readable. A write to a full socket returns 0 and EAGAIN instead of waiting.
func (d *direct) move(wait func(func(uintptr) bool) error, bytes []byte) (int, error) {
	if len(bytes) == 0 {
		return 0, nil
	}
	// Arguments and results pass through fields, because a closure would be allocated for each call.
	d.bytes, d.moved, d.errno = bytes[:min(len(bytes), maxDirectBytes)], 0, 0
	err := wait(d.call)
	d.bytes = nil
	if err == nil && d.errno != 0 {
		err = d.errno
	}
	return d.moved, err
}

// tryCall is the [syscall.RawConn] callback of move. It reads or writes d.bytes once, and leaves the result in d.moved
// and d.errno. It returns false, which makes Go's poller wait and call it again, only for a read that found nothing:
// direct writes must never block.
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
