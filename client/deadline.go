package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
)

// past is a deadline in the past, which interrupts pending reads and writes.
var past = time.Unix(1, 0)

// begin prepares the socket for one read or write, which ends after the timeout or when ctx ends.
func (c *Conn) begin(ctx context.Context) error {
	if err := c.Err(); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		// Nothing was written or read: the connection stays as it is.
		return err
	}
	if c.watch(ctx) {
		c.deadline = time.Time{}
	}
	deadline, ok := ctx.Deadline()
	now := time.Now()
	if c.timeout > 0 && c.blockFor < forever-c.timeout {
		if limit := now.Add(c.timeout + c.blockFor); !ok || limit.Before(deadline) {
			deadline, ok = limit, true
		}
	}
	if !ok {
		deadline = time.Time{}
	}
	// Setting a deadline costs as much as half a small write, so a recent one is kept: the wait then ends early by at
	// most an eighth of the timeout, or of the time that ctx leaves.
	left := deadline.Sub(now)
	if c.timeout > 0 {
		left = min(left, c.timeout)
	}
	if early := deadline.Sub(c.deadline); !c.deadline.IsZero() && ok && early >= 0 && early < left/8 {
		return nil
	}
	c.deadline = deadline
	return c.setDeadline(ctx, deadline)
}

// setDeadline sets the deadline unless ctx has ended: that must not undo the deadline that interrupts the socket.
func (c *Conn) setDeadline(ctx context.Context, deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return c.net.SetDeadline(deadline)
}

// watch makes the end of ctx interrupt the socket. It reports whether ctx differs from the last one; consecutive calls
// usually pass the same context, which costs nothing.
func (c *Conn) watch(ctx context.Context) (changed bool) {
	done := ctx.Done()
	if c.watched == done {
		return false
	}
	c.watched = done
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.generation++
	generation := c.mu.generation
	if c.mu.stopWatched != nil {
		c.mu.stopWatched()
		c.mu.stopWatched = nil
	}
	if done == nil || c.mu.closed != nil {
		return true
	}
	c.mu.stopWatched = context.AfterFunc(ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.mu.generation == generation {
			_ = c.net.SetDeadline(past)
		}
	})
	return true
}

// read receives more bytes if the parser needs them; any other error of the parser closes the connection.
func (c *Conn) read(ctx context.Context, wanted error) error {
	if isForeign(wanted) {
		wanted = fmt.Errorf("%w: %s", wanted, portHint)
	}
	if !errors.Is(wanted, resp.ErrIncomplete) {
		return c.closeWith(&ConnError{Addr: c.addr, Doing: "receive", Err: wanted})
	}
	if err := c.begin(ctx); err != nil {
		// Replies are pending: the next user of the connection would take them for its own.
		return c.closeWith(&ConnError{Addr: c.addr, Doing: "receive", Err: err})
	}
	n, err := c.net.Read(c.parser.Space(minReadBytes))
	c.parser.Commit(n)
	if n > 0 {
		c.received = true
		return nil
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF // a reply was pending
	}
	if failure := (&ConnError{Err: err}); !c.received && !failure.Timeout() && !isAlert(err) {
		err = fmt.Errorf("%w before the first answer; if this is a port for TLS or for other nodes, %s",
			err, portHint)
	}
	return c.closeWith(&ConnError{Addr: c.addr, Doing: "receive", Err: c.cause(ctx, err)})
}

// isAlert reports whether the other side has ended TLS with a reason, such as a certificate that it wants.
func isAlert(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error"
}

// portHint tells users of a wrong port which ports to use.
const portHint = "use the node's plain port (--plain-listen, 7300 by default) " +
	"or its cluster port (--cluster-listen, 7200 by default)"

// isForeign reports whether the other side speaks another protocol. It then has executed no command.
func isForeign(err error) bool {
	var foreign *resp.ForeignError
	return errors.As(err, &foreign)
}

// cause returns why ctx ended, if it did, instead of the timeout error by which that interrupted the socket.
func (c *Conn) cause(ctx context.Context, err error) error {
	if ended := context.Cause(ctx); ended != nil {
		return ended
	}
	return err
}

// unwatch stops watching the context of the last wait.
func (c *Conn) unwatch() {
	c.watched, c.deadline = nil, time.Time{}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.generation++
	if c.mu.stopWatched != nil {
		c.mu.stopWatched()
		c.mu.stopWatched = nil
	}
}
