package server

import (
	"cmp"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// conn is one client's connection. Its fields belong to the connection's own goroutine, except for those under mu and
// the atomic ones.
type conn struct {
	server *Server
	net    *socket.Conn
	id     uint64
	opened time.Time

	parser   *resp.Parser
	backlog  backlog
	limits   command.Limits
	protocol int
	// inputShare is what the connection holds of the server's input budget, in bytes.
	inputShare int
	// unreadShare is what its replies take of the server's budget for large ones. unwritten is how much memory those
	// take that the writer has not got yet.
	unreadShare, unwritten int
	// hasReadDeadline is set while the socket has a read deadline.
	hasReadDeadline bool
	// selected is the database that SELECT chose. singleSlot says that database 0 of this port lies in a single slot:
	// see the setting plain-database-0.
	selected   uint8
	singleSlot bool
	override   databaseOverride
	identity   identity
	// remote is set on a protected port for a client on another machine.
	remote bool
	// readOnly is set by READONLY, noTouch by CLIENT NO-TOUCH, and anySlots by KATA CROSSSLOT.
	readOnly, noTouch, anySlots bool
	// worker is set once the client has waited for elements: see [router.Batch].
	worker bool
	reads  readState
	// redirectedReads records which reads were redirected, for readsFollower; nil: none.
	redirected *redirectedReads
	// transaction holds what WATCH and MULTI have collected for EXEC.
	transaction transaction
	push        *pubsub.Client
	// interruptedUntil is set after a write has failed: see order.go.
	interruptedUntil time.Time
	tornReads        router.TornReads
	// closing makes the connection end once its replies are written.
	closing   bool
	replyMode replyMode
	// fastPathHit says that the fast path answered the last batch; see received.
	fastPathHit bool
	// pendingBatch is a batch that the fast path has read but could not answer completely; nil: none.
	pendingBatch *workspace
	progress
	// dice chooses the commands that are sampled. address caches the client's, for those.
	dice    activity.Dice
	address string

	// lastActive is when bytes last came, in Unix nanoseconds.
	lastActive atomic.Int64
	// closeAt is the end of the grace period of a dismissed connection; nil: it is not dismissed.
	closeAt atomic.Pointer[time.Time]
	// answering is set while commands run outside the fast path.
	answering atomic.Bool

	mu struct {
		sync.Mutex
		info connInfo
	}
}

// connInfo is what CLIENT LIST shows of a connection and other goroutines may read.
type connInfo struct {
	name, libName, libVersion string
	user                      string
	protocol                  int
	database                  uint8
	readOnly                  bool // As conn.readOnly.
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{
		server: s, net: socket.Wrap(nc), opened: s.config.Now(), limits: s.config.Limits, protocol: resp.Protocol2,
	}
	c.push = s.pubsub.NewClient(c.net)
	c.remote = s.config.Protected && auth.IsRemote(nc.RemoteAddr().String(), nc.LocalAddr().String())
	c.identity.restricted = c.remote // until there is a map
	c.parser = resp.NewParser(c.parserLimits())
	c.dice = activity.Dice(c.opened.UnixNano())
	c.backlog.budget = s.backlogs
	c.mu.info.protocol, c.mu.info.user = resp.Protocol2, katakv.DefaultUser
	c.lastActive.Store(c.opened.UnixNano())
	return c
}

// serve runs the connection: it reads commands and answers them until the client or the server ends it.
func (c *conn) serve() {
	defer c.server.remove(c)
	defer c.close()
	defer panics.Recover("Redis connection", nil)
	for {
		if !c.read() {
			return
		}
		if !c.answerTurn() {
			break
		}
	}
	c.push.Close(lingerTimeout)
	c.linger()
}

// read waits for bytes. It returns false at the end of the input, or if the connection must close.
func (c *conn) read() bool {
	for {
		room := c.parser.Space(readBytes)
		if !c.parser.Pending() && !c.tryAccountInput() {
			// No command needs the large buffer, and others need its memory.
			c.parser = resp.NewParser(c.parserLimits())
			room = c.parser.Space(readBytes)
		}
		if !c.accountInput() {
			return false
		}
		if n := c.backlog.take(room); n > 0 {
			c.parser.Commit(n)
			return true
		}
		if c.backlog.lost {
			c.refuseBacklog()
			return false
		}
		c.showInput()
		c.armReadDeadline()
		if until := c.closeAt.Load(); until != nil { // checked only now: dismiss sets it before its own deadline
			_ = c.net.SetReadDeadline(*until)
		}
		err := c.net.Receive(room, c.received)
		if err == nil {
			return true
		}
		c.parser.Commit(0)
		if isTimeout(err) && c.dismissed() && !c.overdue() {
			continue
		}
		if !isTimeout(err) || c.dismissed() || c.unfinished() {
			return false
		}
		// The client was silent for IdleAfter and has no unfinished command: release the large buffer.
		c.parser = resp.NewParser(c.parserLimits())
	}
}

// unfinished reports whether an incomplete command or an open transaction takes more than the first buffer.
func (c *conn) unfinished() bool {
	return c.parser.Pending() || c.transaction.heldBytes() > idleBufferBytes
}

// heldInput returns how many bytes the connection must take from the server's input budget.
func (c *conn) heldInput() int {
	if held := c.parser.HeldBytes() + c.transaction.heldBytes(); held > idleBufferBytes {
		return held
	}
	return 0
}

// tryAccountInput changes the connection's share of the input budget to what it holds. It returns false if the budget
// has no room.
func (c *conn) tryAccountInput() bool {
	held := c.heldInput()
	if held == c.inputShare {
		return true
	}
	_, ok := c.server.input.tryResize(c.inputShare, held)
	if ok {
		c.inputShare = held
	}
	return ok
}

// accountInput is tryAccountInput, but waits for room. If that takes too long it sends the client an error and returns
// false.
func (c *conn) accountInput() bool {
	held := c.heldInput()
	if held == c.inputShare {
		return true
	}
	if !c.server.input.resize(c.server.ctx, c.inputShare, held) {
		c.writeRaw("-ERR this node holds too many bytes of unfinished commands: send fewer large values at a time\r\n")
		c.linger()
		return false
	}
	c.inputShare = held
	return true
}

// armReadDeadline bounds how long a connection that holds memory may be silent. Other connections have no deadline, and
// need no system call for one.
func (c *conn) armReadDeadline() {
	until := time.Time{}
	switch {
	case c.inputShare == 0 && !c.hasReadDeadline:
		return
	case c.inputShare == 0:
	case c.unfinished():
		until = deadline(stalledAfter)
	default:
		until = deadline(c.server.config.IdleAfter)
	}
	c.hasReadDeadline = !until.IsZero()
	_ = c.net.SetReadDeadline(until) // fails only on a closed connection, where the read fails too
}

// answer executes all complete commands that were read, and writes the replies. It returns false if the connection must
// end.
func (c *conn) answer() bool {
	w := c.pendingBatch
	if c.pendingBatch = nil; w == nil {
		w = takeWorkspace(c.protocol)
	}
	defer w.release()
	defer c.releaseReplies()
	for first := true; ; first = false {
		if !first && c.abandoned() {
			return false
		}
		if w.topology == nil {
			topology := c.server.config.Backend.Topology()
			if !c.identityCurrent(topology) && !c.refreshIdentity(topology.Map) {
				control.WriteError(w.writer, topology, errGone)
				c.flush(w)
				return false
			}
			c.collectBatch(w, topology)
		}
		topology, err := w.topology, w.endReason
		w.topology = nil
		if !c.execute(w, topology) {
			return false
		}
		switch {
		case w.control != nil:
			c.handleControl(w, topology)
		case errors.Is(err, resp.ErrIncomplete):
			c.endInterruption()
			return c.flush(w)
		case err != nil:
			c.rejectInput(w, topology, err)
		}
		if err != nil && !errors.Is(err, resp.ErrIncomplete) || c.closing || c.outOfTime() {
			c.flush(w)
			return false
		}
		if w.writer.Len() >= control.FlushBytes && !c.flush(w) {
			return false
		}
		c.releaseReplies()
	}
}

// identityCurrent reports whether the client's permissions were read from the present cluster map.
func (c *conn) identityCurrent(topology *router.Topology) bool {
	return topology.Map == nil || topology.Map.Epoch == c.identity.epoch
}

// collectBatch reads the next batch of commands into w.
func (c *conn) collectBatch(w *workspace, topology *router.Topology) {
	c.useSettings(topology)
	w.endReason = c.collect(w, topology)
	w.topology = topology
}

// useSettings takes over the limits and settings of the cluster map.
func (c *conn) useSettings(topology *router.Topology) {
	limits := c.server.config.Limits
	if topology.Map != nil {
		c.singleSlot = c.server.DefaultDatabase(topology.Map) == slot.Single
		limits.MaxValueBytes = cmp.Or(topology.Map.Settings.MaxValueBytes, limits.MaxValueBytes)
	}
	if limits != c.limits {
		c.limits = limits
		c.parser.SetLimits(c.parserLimits())
	}
}

// writeRaw sends a last error before the connection closes, unless the client does not read it.
func (c *conn) writeRaw(text string) {
	_ = c.net.SetWriteDeadline(deadline(lingerTimeout))
	_, _ = io.WriteString(c.net, text)
}

// linger closes the sending side, and discards what the client still sends for a while. Closing with unread input would
// make the kernel reset the connection, and the client might lose the last replies.
func (c *conn) linger() {
	half, ok := c.net.Conn.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	_ = c.net.SetReadDeadline(deadline(lingerTimeout))
	_, _ = io.CopyN(io.Discard, c.net, lingerBytes)
}

// close closes the socket and releases the connection's memory and subscriptions. Only the connection's goroutine calls
// it.
func (c *conn) close() {
	_ = c.net.Close()
	c.endTransaction()
	c.push.Close(lingerTimeout)
	c.server.input.tryResize(c.inputShare, 0)
	c.inputShare = 0
	c.backlog.drop()
}

// wake makes a waiting read return at once.
func (c *conn) wake() { _ = c.net.SetReadDeadline(time.Unix(1, 0)) }

// abort closes the socket from another goroutine, and reports whether it was open. It waits while the fast path
// answers.
func (c *conn) abort() bool { return !errors.Is(c.net.Close(), net.ErrClosed) }

func isTimeout(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}

// deadline returns the wall-clock time after a duration. Socket deadlines need the real clock.
func deadline(after time.Duration) time.Time {
	return clock.Wall().Add(after)
}
