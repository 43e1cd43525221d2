package server

import (
	"cmp"
	"net"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/api/server/session"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/store/command"
)

// conn is the state of one client's connection. Its fields belong to the goroutine that runs its [driver], except for
// the atomic ones and where their types say otherwise.
type conn struct {
	server *Server
	net    clientSocket
	// transport is socket, except in the simulator.
	transport Transport
	socket    socketTransport
	status    clientStatus

	session session.Session
	parser  *resp.Parser
	// w is nil between turns.
	w *workspace
	output
	dismissal

	limits   command.Limits
	protocol int
	// resp2Modules is set for a client that needs JSON and search replies in their RESP2 shape: see [isGlide].
	resp2Modules bool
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
	// handedOver is set once SHUTDOWN has given the socket away, and replica once the client has shown that it is one.
	handedOver, replica bool
	// wantsEndMark is set by REPLCONF capa eof.
	wantsEndMark bool
	meter        dispatch.Meter
	// address caches the client's, for the meter.
	address string

	blockingCall atomic.Pointer[blockingCall] // nil: none waits
	// answering is set from the first admission of a turn until its end.
	answering atomic.Bool
	// writing is set from the admission of a write until the next admission, or until replies are sent.
	writing atomic.Bool
	// wokenForRedirect is set if the next timeout of a read comes from [conn.wakeForRedirect].
	wokenForRedirect atomic.Bool
	// progressedAt is when the pipeline last made progress, in Unix nanoseconds; see [conn.isStale].
	progressedAt atomic.Int64
}

// newConn returns the state of a newly accepted client connection: RESP2, database 0, and not yet authenticated. In
// protected mode, a client on another machine starts with its commands restricted. A nil transport means the socket.
func newConn(s *Server, nc net.Conn, transport Transport) *conn {
	c := &conn{server: s, net: clientSocket{socket.Wrap(nc)}, limits: s.config.Limits, protocol: resp.Protocol2}
	c.socket, c.conn = newSocketTransport(c), c
	c.transport = cmp.Or[Transport](transport, &c.socket)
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
	c.caller = dispatch.Caller{Backend: c.push, Client: c.transport, Renames: s.renames, OnDenial: c.logScriptDenial}
	c.caller.Connected, c.caller.OnProgress = s.config.Monotonic(), c.recordProgress
	c.parser = resp.NewParser(c.parserLimits())
	c.meter = dispatch.NewMeter(s.config.Activity, meteredConn{c}, s.config.Now)
	c.status.mu.info.protocol, c.status.mu.info.user = resp.Protocol2, katakv.DefaultUser
	c.status.lastActive.Store(c.status.opened.UnixNano())
	return c
}

// wakeForRedirect makes an idle connection accept the invalidations that another one redirects to it. With RESP2 it
// must subscribe first, and a blocked one accepts them when its command ends.
func (c *conn) wakeForRedirect() {
	if c.status.profile().protocol == resp.Protocol3 && c.blockingCall.Load() == nil {
		c.wokenForRedirect.Store(true)
		c.net.wake()
	}
}
