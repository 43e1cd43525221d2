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

// begin sets the socket's deadline for one read or write: the earlier of the deadline of ctx and the connection's
// timeout, which a pending blocking command extends. It also makes the cancellation of ctx interrupt the socket. It
// fails if the connection is closed or ctx has ended.
func (c *Conn) begin(ctx context.Context) error {
	if err := c.Err(); err != nil {
		return err
	}
	if err := causeOf(ctx); err != nil {
		// Nothing was written or read: the connection stays as it is.
		return err
	}
	if c.watch(ctx) {
		// The end of the previous context may have moved the socket's deadline into the past, so set it again.
		c.deadline = time.Time{}
	}
	deadline, ok := ctx.Deadline()
	now := time.Now()
	// The second condition excludes a command that blocks for ever, for which the sum would overflow.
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

// setDeadline sets the socket's deadline, unless ctx has ended. The callback of [Conn.watch] interrupts the socket by
// setting a deadline in the past, under the same lock. Overwriting that deadline would lose the cancellation.
func (c *Conn) setDeadline(ctx context.Context, deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := causeOf(ctx); err != nil {
		return err
	}
	return c.net.SetDeadline(deadline)
}

// watch registers a callback that interrupts pending socket I/O when ctx ends, and unregisters that of the previous
// context. It reports whether ctx differs from the previous one. Consecutive calls usually pass the same context, which
// costs nothing.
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
		// A callback that has started cannot be stopped. It must not interrupt the I/O of a later context.
		if c.mu.generation == generation {
			_ = c.net.SetDeadline(past)
		}
	})
	return true
}

// read handles an error of the reply parser. If the reply is merely incomplete, read reads more bytes from the
// socket into the parser. Any other parser error, and any failed read, closes the connection, because later replies
// could no longer be matched to their commands.
func (c *Conn) read(ctx context.Context, parseErr error) error {
	if isForeign(parseErr) {
		parseErr = fmt.Errorf("%w: %s", parseErr, portHint)
	}
	if !errors.Is(parseErr, resp.ErrIncomplete) {
		return c.closeWith(&ConnError{Addr: c.addr, Doing: "receive", Err: parseErr})
	}
	if err := c.begin(ctx); err != nil {
		// Replies are pending: the next user of the connection would mistake them for its own.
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
	// A server that hangs up before its first byte, without a TLS alert, suggests that the user chose the wrong port.
	if failure := (&ConnError{Err: err}); !c.received && !failure.Timeout() && !isAlert(err) {
		err = fmt.Errorf("%w before the first answer; if this is a port for TLS or for other nodes, %s",
			err, portHint)
	}
	return c.closeWith(&ConnError{Addr: c.addr, Doing: "receive", Err: c.cause(ctx, err)})
}

// isAlert reports whether the peer has ended TLS with an alert, such as that it requires a client certificate.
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
	if ended := causeOf(ctx); ended != nil {
		return ended
	}
	return err
}

// unwatch unregisters the cancellation callback of [Conn.watch] when the connection returns to its pool. An idle
// connection then holds no reference to the context of its last call, and is not interrupted when that context ends.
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
