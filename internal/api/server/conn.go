package server

import (
	"cmp"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/store/command"
)

// conn is one client's connection. Its fields belong to the connection's own goroutine, except for the atomic ones and
// where their types say otherwise.
type conn struct {
	server *Server
	net    clientSocket
	status clientStatus

	parser   *resp.Parser
	backlog  backlog
	limits   command.Limits
	protocol int
	// resp2Modules is set for a client that needs JSON and search replies in their RESP2 shape: see [isGlide].
	resp2Modules bool
	// inputShare is what the connection holds of the server's input budget, in bytes.
	inputShare int
	replies    replyShare
	// outbox has the output that precedes what is in the workspace's writer.
	outbox spool.Outbox
	// shared is nil unless the connection accepts provisional replies.
	shared *sharedSync
	// withheld has output that waits for the shared sync, and precedes all other.
	withheld []byte
	// hasReadDeadline is set while the socket has a read deadline.
	hasReadDeadline bool
	db              databaseChoice
	identity        identity
	// remote is set on a protected port for a client on another machine.
	remote bool
	// readOnly is set by READONLY, noTouch by CLIENT NO-TOUCH, and crossSlotOn by KATA CROSSSLOT.
	readOnly, noTouch, crossSlotOn bool
	caller                         dispatch.Caller
	reads                          readState
	redirected                     redirectedReads
	// transaction holds what WATCH and MULTI have collected for EXEC.
	transaction transaction
	push        *pubsub.Client
	// closing makes the connection end once its replies are written.
	closing bool
	// handedOver is set once SHUTDOWN has given the socket away, and replica once the client has shown that it is one.
	handedOver, replica bool
	// wantsEndMark is set by REPLCONF capa eof.
	wantsEndMark bool
	replyMode    replyMode
	// fastPathHit says that the last batch had only reads, which the fast path answered.
	fastPathHit bool
	submitted   submitted
	// early is set if input has arrived while a submitted batch was still running.
	early bool
	// pendingBatch is a batch that the fast path has read but could not answer completely; nil: none.
	pendingBatch *workspace
	meter        dispatch.Meter
	// address caches the client's, for the meter.
	address string

	blockingCall atomic.Pointer[blockingCall] // nil: none waits
	// closeAt is the end of the grace period of a dismissed connection; nil: it is not dismissed.
	closeAt atomic.Pointer[time.Time]
	// answering is set while commands run, except for reads on the fast path.
	answering atomic.Bool
	// writing is set from a write's check for CLIENT PAUSE until the next command, or until replies are sent.
	writing atomic.Bool
	// wokenForRedirect is set if the next timeout of a read comes from [conn.wakeForRedirect].
	wokenForRedirect atomic.Bool
}

// newConn returns the state of a newly accepted client connection: RESP2, database 0, and not yet authenticated. In
// protected mode, a client on another machine starts with its commands restricted.
func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{server: s, net: clientSocket{socket.Wrap(nc)}, limits: s.config.Limits, protocol: resp.Protocol2}
	c.push = s.pubsub.NewClient(c.net.Conn, c.wakeForRedirect)
	c.status = clientStatus{opened: s.config.Now(), net: c.net, push: c.push, allBlocked: &s.blocked}
	c.replies = replyShare{
		ctx: s.ctx, outbox: &c.outbox, budget: s.unread, status: &c.status, small: smallReplyBytes(s.unread),
	}
	c.outbox.Spool = s.config.Spool
	if c.replies.small < control.FlushBytes { // socket buffers count toward the memory of a container
		c.net.limitUnsent(queuedFlushes * c.replies.small)
	}
	c.db.clustered, c.db.count = s.clustered(), s.databases()
	c.remote = s.config.Protected && !isUnix(nc) && auth.IsRemote(nc.RemoteAddr().String(), nc.LocalAddr().String())
	c.identity.restricted = c.remote // until there is a map
	c.caller = dispatch.Caller{
		Backend: c.push, Client: c.net, Renames: s.renames, Now: s.config.Now, OnDenial: c.logScriptDenial,
	}
	c.parser = resp.NewParser(c.parserLimits())
	c.meter = dispatch.NewMeter(s.config.Activity, meteredConn{c}, s.config.Now)
	c.backlog.budget = s.backlogs
	c.status.mu.info.protocol, c.status.mu.info.user = resp.Protocol2, katakv.DefaultUser
	c.status.lastActive.Store(c.status.opened.UnixNano())
	return c
}

// serve runs the connection: it reads commands and answers them until the client or the server ends it. If the server
// ends it after a reply, serve first sends the queued pub/sub output and drains the client's input, so that no TCP
// reset destroys the last replies.
func (c *conn) serve() {
	defer c.server.remove(c)
	defer c.close()
	defer panics.Recover("Redis connection", nil)
	for {
		if !c.read() || c.closing {
			return
		}
		if !c.answerWhenResumed() {
			break
		}
	}
	if c.push.Close(lingerTimeout); !c.handedOver {
		c.net.linger()
	}
}

// read waits for the next input that the fast path does not answer itself. Input that was read ahead into the backlog
// comes before the socket. It charges the parser's buffer to the port's input budget, and releases a large buffer when
// the client is idle. It returns false at the end of the input, or if the connection must close.
func (c *conn) read() bool {
	for {
		space := c.parser.Space(readBytes)
		if !c.parser.Pending() && !c.tryAccountInput() {
			// No command needs the large buffer, and others need its memory.
			c.parser = resp.NewParser(c.parserLimits())
			space = c.parser.Space(readBytes)
		}
		if !c.accountInput() {
			return false
		}
		if n := c.backlog.take(space); n > 0 {
			c.parser.Commit(n)
			return true
		}
		if c.backlog.lost {
			c.refuseBacklog()
			return false
		}
		c.status.showInput(c.parser)
		c.armReadDeadline()
		if until := c.closeAt.Load(); until != nil { // checked only now: dismiss sets it before its own deadline
			_ = c.net.SetReadDeadline(*until)
		}
		c.push.AcceptRedirects() // likewise
		err := c.receive()
		if err == nil {
			return true
		}
		if isTimeout(err) && c.wokenForRedirect.Swap(false) {
			c.hasReadDeadline = true
			continue
		}
		// dismiss has interrupted the read. The client may still send a command until its grace period ends.
		if isTimeout(err) && c.dismissed() && !c.overdue() {
			continue
		}
		if !isTimeout(err) || c.dismissed() {
			return false
		}
		if c.unfinished() {
			c.recordRefusal(nil, errStalledSender)
			return false
		}
		// The client was silent for IdleAfter and has no unfinished command: release the large buffer.
		c.parser = resp.NewParser(c.parserLimits())
	}
}

// wakeForRedirect makes an idle connection accept the invalidations that another one redirects to it. With RESP2 it
// must subscribe first, and a blocked one accepts them when its command ends.
func (c *conn) wakeForRedirect() {
	if c.status.profile().protocol == resp.Protocol3 && c.blockingCall.Load() == nil {
		c.wokenForRedirect.Store(true)
		c.net.wake()
	}
}

// receive reads from the socket and runs the fast path on the input, until [conn.answer] has work to do or reading
// fails. No submitted batch (writes that run without this goroutine) is running when it returns.
func (c *conn) receive() error {
	for {
		var err error
		if c.submitted.run == nil {
			if err = c.net.Receive(c.parser.Space(readBytes), c.received); err != nil {
				c.parser.Commit(0)
			}
		}
		early := c.early // input has arrived while a submitted batch was running
		lone := c.submitted.run != nil
		c.early = false
		// Wait even after a read error: the caller must not close the connection while replySubmitted can still use it.
		if c.awaitSubmitted(); c.pendingBatch != nil || c.closing {
			return nil // an error other than that of wake is returned by the next read
		}
		// Commands that arrived during the submitted batch are already in the parser. No further input may come to
		// trigger the callback, so they must be started here.
		if !lone && (!early || !c.tryFastPath() || c.submitted.batch == nil && c.hasLargeBuffer()) {
			return err
		}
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

// tryAccountInput resizes the connection's share of the port's input budget to the memory of its buffered input and
// open transaction. It returns false, without waiting, if the budget lacks the capacity.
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

// accountInput resizes the connection's share of the port's input budget to the memory of its buffered input and open
// transaction, and waits for capacity if necessary. If that takes too long, it sends the client an error and returns
// false: the connection must close.
func (c *conn) accountInput() bool {
	held := c.heldInput()
	if held == c.inputShare {
		return true
	}
	if !c.server.input.resize(c.server.ctx, c.inputShare, held) {
		c.closeAtLimit(errInputFull)
		return false
	}
	c.inputShare = held
	return true
}

// armReadDeadline bounds how long a connection with a share of the input budget may be silent. With an unfinished
// command or transaction, the timeout closes the connection; otherwise it only releases the buffer. Other connections
// have no deadline, and need no system call for one.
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
	// A batch left by the fast path is older than anything in the parser, so it comes first. It may be executed
	// already, and its writer may hold the rest of a partly sent reply.
	w := c.pendingBatch
	if c.pendingBatch = nil; w == nil {
		w = c.takeWorkspace()
	}
	defer w.release()
	defer c.replies.release()
	drained := c.caller.Interrupted() && !c.hasUnreadInput()
	for first := true; ; first = false {
		// A client that has disconnected may have resent the rest of its pipeline to another node.
		if !first && c.abandoned(w) {
			return false
		}
		// A nil topology means that w holds no batch yet.
		if w.topology == nil {
			topology := c.server.config.Backend.Topology()
			if !c.identity.current(topology) && !c.refreshIdentity(topology.Map) {
				control.WriteError(w.writer, topology, errGone)
				c.flush(w)
				return false
			}
			c.collectBatch(w, topology)
		}
		topology, err := w.topology, w.endReason
		if c.shareSyncAround(w); !c.execute(w) {
			return false
		}
		w.topology = nil
		switch {
		case w.control != nil:
			c.handleControl(w, topology)
			c.replies.unwritten = 0
		case errors.Is(err, resp.ErrIncomplete):
			c.endSharedSync(nil) // first, since it may interrupt the pipeline
			c.endInterruption(drained)
			return c.flush(w)
		case err != nil:
			c.rejectInput(w, topology, err)
		}
		if err != nil && !errors.Is(err, resp.ErrIncomplete) || c.closing || c.outOfTime() {
			c.flush(w)
			return false
		}
		if c.outputFull(w.writer.Len()) && !c.flush(w) {
			return false
		}
		c.replies.release()
	}
}

// collectBatch reads the next batch of commands into w.
func (c *conn) collectBatch(w *workspace, topology *router.Topology) {
	c.useSettings(topology)
	c.identity.changed = false
	w.endReason = c.collect(w, topology)
	w.topology = topology
}

// useSettings applies the cluster's current settings to the connection before a batch is parsed: which database is its
// database 0, and the size limit for values.
func (c *conn) useSettings(topology *router.Topology) {
	limits := c.server.config.Limits
	if topology.Map != nil {
		c.db.zero = c.server.DefaultDatabase(topology.Map)
		limits.MaxValueBytes = cmp.Or(topology.Map.Settings.MaxValueBytes, limits.MaxValueBytes)
	}
	if d := c.server.config.Directives; d != nil {
		limits.MaxValueBytes = min(limits.MaxValueBytes, d.MaxBulkBytes)
	}
	if limits != c.limits {
		c.limits = limits
		c.parser.SetLimits(c.parserLimits())
	}
}

// close closes the socket and releases the connection's memory and subscriptions. Only the connection's goroutine calls
// it.
func (c *conn) close() {
	if !c.handedOver {
		_ = c.net.Close()
	}
	c.endSharedSync(nil) // for its messages
	c.writing.Store(false)
	c.transaction.end()
	c.push.Close(lingerTimeout)
	c.server.input.tryResize(c.inputShare, 0)
	c.inputShare = 0
	c.backlog.drop()
	c.outbox.Release()
}

// staleInput is how long commands may wait for earlier ones of their connection before the server checks whether the
// client has disconnected. The client may have given up, and sent them to another node.
const staleInput = 500 * time.Millisecond

// resetWait is how long a closed client has to answer with a TCP reset. It covers a round trip within a continent.
const resetWait = 50 * time.Millisecond

// abandoned reports whether the client has gone while its commands waited. A client that has closed only its sending
// side looks the same at first. So the replies in w are sent, which makes a closed one reset the connection.
func (c *conn) abandoned(w *workspace) bool {
	waited := c.server.config.Now().UnixNano() - c.status.lastActive.Load()
	if waited <= int64(staleInput) || !c.net.Gone() {
		return false
	}
	if !c.flush(w) {
		return true
	}
	<-clock.After(resetWait)
	c.recordInput() // the next check follows after staleInput
	return c.net.failed()
}
