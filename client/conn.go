package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"math"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// DefaultTimeout ends waits that nothing else ends. It is longer than a server's own limit on a request, so that
	// the server's error, which is more precise, arrives first.
	DefaultTimeout = 10 * time.Second

	// maxRetainedBytes is the largest send buffer that a connection keeps after a flush, so that one large value does
	// not occupy memory for ever.
	maxRetainedBytes = 256 << 10

	// forever is the wait of a blocking command without a timeout.
	forever time.Duration = math.MaxInt64

	// minReadBytes is the least free buffer space for one read of the socket.
	minReadBytes = 1 << 10
)

// Options configure a connection. The zero value works.
type Options struct {
	// Timeout bounds the dial, each Flush and each wait for a reply (to within an eighth), besides the context. The
	// wait for a reply to a blocking command, such as BLPOP, may be longer by the command's own timeout. Zero means
	// [DefaultTimeout], a negative value no timeout.
	Timeout time.Duration

	// Protocol is the version of the Redis protocol, 2 or 3; zero means 2. Version 3 costs a round trip when the
	// connection is made.
	Protocol int

	// TLS, if set, makes the connection use TLS. Without a ServerName the certificate must be for the host of the
	// address.
	TLS *tls.Config

	// User and Password authenticate the connection before any command is sent. An empty user means the default user.
	// If both are empty, the connection is not authenticated.
	User, Password string

	// PerShardOrder sends KATA ORDER PER-SHARD, which costs a round trip when the connection is made. The shards then
	// execute a pipeline in parallel, and only commands on the same key are sure to keep their order. A server that
	// lacks or forbids the command keeps its usual order.
	PerShardOrder bool
}

// Conn is a connection to one server. See the package documentation for its rules.
type Conn struct {
	addr    string
	timeout time.Duration
	net     net.Conn

	out      []byte   // commands not yet written
	unsent   int      // their number
	pending  int      // commands buffered or written whose replies have not been received
	args     [][]byte // reused by Send and SendBytes
	text     []byte   // reused by Send
	parser   *resp.ReplyParser
	received bool // at least one byte has arrived
	answered bool // a reply has arrived since the connection left its pool
	// blockFor extends the timeout for replies: the longest wait for elements of the pending commands.
	blockFor time.Duration

	watched  <-chan struct{} // Done of the context that interrupts the socket when it ends; see watch
	deadline time.Time       // the deadline last set on the socket; the end of a context may have replaced it

	mu struct {
		sync.Mutex
		generation  uint64 // counts watched contexts, so that the cancellation of an earlier one is ignored
		stopWatched func() bool
		closed      *ConnError
	}
}

// Addr returns the address that was dialled.
func (c *Conn) Addr() string { return c.addr }

// Pending returns the number of commands sent or buffered whose replies were not received yet.
func (c *Conn) Pending() int { return c.pending }

// Err returns nil while the connection is usable, and the [*ConnError] that ended it after that.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.closed == nil {
		return nil
	}
	return c.mu.closed
}

// Close closes the connection; pending calls return. It may be called more than once, and always returns nil.
func (c *Conn) Close() error {
	_ = c.closeWith(&ConnError{Addr: c.addr, Doing: "close", Err: ErrClosed})
	return nil
}

// closeWith closes the socket and records cause. If the connection is closed already, it returns the earlier cause, so
// that callers see the original failure and not its consequence.
func (c *Conn) closeWith(cause *ConnError) *ConnError {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.closed == nil {
		c.mu.closed = cause
		_ = c.net.Close()
		if c.mu.stopWatched != nil {
			c.mu.stopWatched()
		}
	}
	return c.mu.closed
}

// Do sends one command and waits for its reply. An argument is a string, []byte, integer or float. The error is a
// [*ReplyError], [*ConnError] or [*ArgumentError]; see [OutcomeOf]. Do fails if replies to earlier commands are
// pending.
func (c *Conn) Do(ctx context.Context, args ...any) (Value, error) {
	if err := c.Err(); err != nil {
		return Value{}, &ConnError{Addr: c.addr, Doing: "send", Unsent: true, Err: err}
	}
	if c.pending > 0 {
		return Value{}, fmt.Errorf("%d replies to receive before Do", c.pending)
	}
	if err := c.Send(args...); err != nil {
		return Value{}, err
	}
	if err := c.Flush(ctx); err != nil {
		return Value{}, err
	}
	return c.Receive(ctx)
}

// Send buffers one command; arguments are as for [Conn.Do], and copied. [Conn.Flush] writes it. In a very long
// pipeline, alternate between sending and receiving: a server stops reading while it waits for its replies to be read.
func (c *Conn) Send(args ...any) error {
	c.args, c.text = c.args[:0], c.text[:0]
	for i, arg := range args {
		from := len(c.text)
		switch arg := arg.(type) {
		case []byte:
			c.args = append(c.args, arg)
			continue
		case string:
			c.text = append(c.text, arg...)
		case int:
			c.text = strconv.AppendInt(c.text, int64(arg), 10)
		case int64:
			c.text = strconv.AppendInt(c.text, arg, 10)
		case uint64:
			c.text = strconv.AppendUint(c.text, arg, 10)
		case float64:
			c.text = strconv.AppendFloat(c.text, arg, 'g', -1, 64)
		default:
			return &ArgumentError{Index: i, Value: arg}
		}
		// If append moves text to a larger array, earlier arguments still point to the old one, which is unchanged.
		c.args = append(c.args, c.text[from:len(c.text):len(c.text)])
	}
	err := c.SendBytes(c.args...)
	if cap(c.text) > maxRetainedBytes {
		c.text = nil
	}
	return err
}

// SendBytes is [Conn.Send] for arguments that are already bytes. It allocates nothing once the buffer has grown.
func (c *Conn) SendBytes(args ...[]byte) error {
	if w := blockingOf(args); w != nil {
		c.allowBlocking(w.Timeout)
	}
	return c.send(args)
}

// allowBlocking extends the timeout for replies by the wait of a blocking command; zero means for ever.
func (c *Conn) allowBlocking(wait time.Duration) {
	if wait == 0 {
		wait = forever
	}
	c.blockFor = max(c.blockFor, wait)
}

// send encodes a command into the send buffer and counts its reply as pending. Unlike [Conn.SendBytes], it does not
// parse the command to extend the reply timeout for a blocking command.
func (c *Conn) send(args [][]byte) error {
	if len(args) == 0 {
		return &ArgumentError{Index: -1}
	}
	if err := c.Err(); err != nil {
		return &ConnError{Addr: c.addr, Doing: "send", Unsent: true, Err: err}
	}
	c.args = append(c.args[:0], args...) // copied, so that the caller's slice can stay on the stack
	c.out = resp.AppendCommand(c.out, c.args...)
	// The reused slice must not keep the caller's values alive.
	clear(c.args)
	c.unsent++
	c.pending++
	return nil
}

// buffer adds encoded commands to the send buffer.
func (c *Conn) buffer(commands []byte, count int) {
	c.out = append(c.out, commands...)
	c.unsent += count
	c.pending += count
}

// exchange runs one pipelined round trip: it flushes the buffered commands, and calls answered exactly count times,
// with their replies in order. If the connection fails, the remaining calls of answered get the error that closed it.
func (c *Conn) exchange(ctx context.Context, count int, answered func(Value, error)) {
	ended := c.Flush(ctx)
	for range count {
		if ended != nil {
			answered(Value{}, ended)
			continue
		}
		value, err := c.Receive(ctx)
		if c.Err() != nil {
			ended = err
		} else if replyBeginsWith(err, closingReplies) {
			// The node closes the connection after this reply, and executes none of the later commands. They get the
			// same error, which is retryable, instead of a broken connection with an unknown outcome.
			_ = c.Close()
			ended = err
		}
		answered(value, err)
	}
}

// Flush writes the buffered commands. If ctx has ended already, it drops them and the connection stays usable; after
// any other error the connection is closed. ConnError.Unsent reports whether nothing was sent.
func (c *Conn) Flush(ctx context.Context) error {
	if len(c.out) == 0 {
		return nil
	}
	if err := c.begin(ctx); err != nil {
		c.pending -= c.unsent
		c.unsent, c.out = 0, c.out[:0]
		return &ConnError{Addr: c.addr, Doing: "send", Unsent: true, Err: err}
	}
	n, err := c.net.Write(c.out)
	if err != nil {
		return c.closeWith(&ConnError{Addr: c.addr, Doing: "send", Unsent: n == 0, Err: c.cause(ctx, err)})
	}
	c.unsent = 0
	if cap(c.out) > maxRetainedBytes {
		c.out = nil
	}
	c.out = c.out[:0]
	return nil
}

// Receive returns the next reply, in the order of the commands; it does not flush. An error reply is returned as a
// [*ReplyError], and the connection stays usable. After a [*ConnError] it is closed, and the outcomes of all commands
// without a reply are unknown. RESP3 push messages are dropped.
func (c *Conn) Receive(ctx context.Context) (Value, error) {
	if err := c.Err(); err != nil {
		return Value{}, err
	}
	// Commands that are still in the send buffer cannot have a reply, so a read would only time out.
	if c.pending == c.unsent {
		return Value{}, ErrNothingPending
	}
	value, err := c.parser.Next()
	for err != nil || value.Kind == resp.KindPush {
		if err != nil {
			if err = c.read(ctx, err); err != nil {
				return Value{}, err
			}
		}
		value, err = c.parser.Next()
	}
	c.answered = true
	if c.pending--; c.pending == 0 {
		c.blockFor = 0 // blocking commands no longer extend the reply timeout
	}
	if value.Kind == resp.KindError {
		return Value{}, newReplyError(string(value.Bytes))
	}
	return newValue(value), nil
}
