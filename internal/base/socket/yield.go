package socket

import (
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// Yielder lets a goroutine yield to those whose sockets have received input. [runtime.Gosched] does not do that: it
// runs only the goroutines that Go's network poller has woken already. A Yielder instead waits in the poller, for a
// byte that it has just written to a pipe. It needs no timer, and returns at once if the process is idle.
//
// It is safe for concurrent use.
type Yielder struct {
	reader, writer *os.File
	raw            syscall.RawConn // of reader
	call           func(fd uintptr) (done bool)

	// The read lock of raw protects these.
	token   [1]byte
	written bool
}

// NewYielder returns a Yielder, which holds two file descriptors until Close.
func NewYielder() (*Yielder, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	y := &Yielder{reader: reader, writer: writer}
	y.call = y.step                 // bound once, so that Yield allocates nothing
	y.raw, _ = reader.SyscallConn() // fails only for a nil file
	return y, nil
}

// Yield lets the goroutines run whose input had arrived before the call. After Close it no longer waits in the poller.
func (y *Yielder) Yield() {
	_ = y.raw.Read(y.call)
	// The poller schedules the goroutine of its latest event first, and that is this one.
	runtime.Gosched()
}

// step is the callback of [syscall.RawConn.Read] by which Yield waits in Go's poller, so that goroutines whose sockets
// have input are woken. Its first call writes a byte to the pipe, and its second one reads it. The write must happen
// here, because Read discards earlier events of the poller when it begins.
func (y *Yielder) step(fd uintptr) (done bool) {
	if y.written {
		y.written = false
		_, _ = unix.Read(int(fd), y.token[:])
		return true
	}
	_, err := y.writer.Write(y.token[:])
	y.written = err == nil
	return !y.written
}

// Close releases the pipe, and ends a Yield that is waiting.
func (y *Yielder) Close() {
	_, _ = y.reader.Close(), y.writer.Close() // the pipe carries no data
}
