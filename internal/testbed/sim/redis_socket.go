package sim

import (
	"context"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/node/router"
)

// redisSocket is the server's end of a client's connection: a [server.Transport] whose waits suspend a coroutine. Of
// the embedded interface, which is nil, the server uses only the methods below.
type redisSocket struct {
	net.Conn
	port   *redisPort
	client int
	// accepted is when the node has accepted the connection, by its own clock.
	accepted time.Duration
	// onReplies gets the bytes that the server writes, and onClose is called when it closes the connection.
	onReplies func([]byte)
	onClose   func()
	// input has arrived, and is not read yet. capacity is how many more bytes the client accepts for now.
	input    []byte
	capacity int

	clientGone, closed, deadlinePassed, unparked bool
	// inputEnded is set once the client has closed at least its sending side, behind the pipeline last.
	inputEnded bool
	last       *redisPipeline
	// reset is set once the closed client has got replies. As with TCP, only the writes after that fail.
	reset bool
	// hadError is set once a batch has got an error, and waitedInPause once CLIENT PAUSE has held a command back.
	hadError, waitedInPause bool
	// resume continues the connection's coroutine, if that waits for the socket.
	resume func()
	// abandonBatch, unless nil, completes the running batch because the node has ended.
	abandonBatch func()
	// provisional is the connection's latest shared sync.
	provisional *router.Provisional
}

// sleepStep is how often a sleeping connection looks whether its sleep has been ended.
const sleepStep = 10 * time.Millisecond

// arrive adds input. As in a kernel, that also happens while the node is paused.
func (s *redisSocket) arrive(data []byte) {
	s.input = append(s.input, data...)
	s.signal()
}

// signal makes a waiting connection look at the socket again.
func (s *redisSocket) signal() {
	if s.resume != nil && !s.port.tasks.ended {
		s.port.node.after(0, kindTask, s.resume)
		s.resume = nil
	}
}

// wait returns after a signal, or false if the node has ended.
func (s *redisSocket) wait() bool {
	return s.port.tasks.wait(func(resume func()) { s.resume = resume })
}

func (*redisSocket) LocalAddr() net.Addr  { return loopback }
func (*redisSocket) RemoteAddr() net.Addr { return loopback }
func (s *redisSocket) Gone() bool         { return s.clientGone || s.inputEnded || s.closed }
func (s *redisSocket) WasReset() bool     { return s.reset || s.closed }
func (s *redisSocket) HasInput() bool     { return len(s.input) > 0 }

func (s *redisSocket) Close() error {
	if !s.closed {
		s.closed = true
		s.onClose()
	}
	return nil
}

// SetReadDeadline ignores real times. Only the deadline in 1970, by which the server interrupts a read, has an effect.
func (s *redisSocket) SetReadDeadline(t time.Time) error {
	s.deadlinePassed = t.Year() == 1970
	s.signal()
	return nil
}

func (s *redisSocket) Receive(buffer []byte, use func(n int) []byte) error {
	for buffer != nil {
		switch {
		case s.closed:
			return net.ErrClosed
		case s.deadlinePassed:
			return context.DeadlineExceeded // a timeout, as a net.Error
		case len(s.input) > 0:
			n := copy(buffer, s.input)
			s.input = s.input[n:]
			buffer = use(n)
		case s.Gone():
			return io.EOF
		default:
			s.wait()
		}
	}
	return nil
}

func (s *redisSocket) WriteNow(replies []byte) int {
	if s.WasReset() || len(replies) == 0 {
		return 0
	}
	if s.provisional.Pending() && s.provisional.Err == nil {
		s.port.node.cluster.fail(fmt.Errorf("c%d gets %.50q before its shared sync", s.client, replies))
	}
	if s.clientGone {
		s.reset = true
		return len(replies)
	}
	n := min(len(replies), s.capacity)
	s.capacity -= n
	s.onReplies(replies[:n])
	return n
}

func (s *redisSocket) WriteAll(replies []byte) error {
	for !s.WasReset() {
		replies = replies[s.WriteNow(replies):]
		if len(replies) == 0 {
			return nil
		}
		s.wait()
	}
	if s.closed {
		return net.ErrClosed
	}
	return syscall.EPIPE
}

func (s *redisSocket) Sleep(d time.Duration, until <-chan struct{}) (running bool) {
	if until != nil { // the caller checks again what it waits for
		d, s.waitedInPause = min(d, sleepStep), true
	}
	return s.port.tasks.sleep(max(d, 0))
}

func (s *redisSocket) Park() {
	for !s.unparked && s.wait() {
	}
	s.unparked = false
}

func (s *redisSocket) Unpark() {
	s.unparked = true
	s.signal()
}
