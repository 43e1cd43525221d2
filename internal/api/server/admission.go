package server

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Commands wait while a port is paused by CLIENT PAUSE, or suspended by [Server.Suspend]. Both publish their state, and
// then wait for the connections that have a flag set. A connection sets its flag, and then reads that state. So at
// least one side sees the other. In the opposite order, a write could start after a pause had been acknowledged.

// candidate is what asks for admission: a control command, or data commands.
type candidate struct {
	calls  []router.Call
	writes bool
	// passesPause is set for a command such as CLIENT UNPAUSE, and passesSuspension for a turn of reads alone.
	passesPause, passesSuspension bool
	// reportsClose is set if the client gets errClosedWhileWaiting in place of the next reply.
	reportsClose bool
}

// errClosedWhileWaiting is for a client that has closed only its sending side.
var errClosedWhileWaiting = katakv.Errorf(katakv.CodeClusterDown,
	"the connection was closed while this command waited: it and the following ones were not executed")

// gate checks the candidate of a connection.
type gate struct{ *conn }

// admit performs [session.Admit].
func (g gate) admit() { g.session.Admitted(!g.isSuspended() && !g.isPaused()) }

// isSuspended reports whether the turn must not begin. One that has begun is finished, and Suspend waits for that.
func (g gate) isSuspended() bool {
	if g.answering.Load() {
		return false
	}
	g.answering.Store(true)
	if g.server.suspended.Load() == nil || g.w.candidate.passesSuspension {
		return false
	}
	g.answering.Store(false)
	return true
}

// isPaused reports whether CLIENT PAUSE holds the candidate back. A pause of the kind WRITE lets reads pass.
func (g gate) isPaused() bool {
	next, pauses := &g.w.candidate, &g.server.pauses
	if next.passesPause {
		return false
	}
	g.setWriting(next.writes || g.shared != nil)
	p := pauses.current.Load()
	switch {
	case p == nil:
		return false
	case pauses.now() >= p.until:
		pauses.current.CompareAndSwap(p, nil)
		return false
	}
	return p.all || next.writes
}

// exemptScripts lets calls count as reads if their only writes are scripts that declare no-writes, as in Redis. It may
// have to fetch their source.
func (g gate) exemptScripts() {
	next := &g.w.candidate
	if next.writes && next.calls != nil && g.server.pauses.active() {
		next.writes = slices.ContainsFunc(next.calls, func(call router.Call) bool { return g.mayWrite(call.Operation) })
	}
}

func (g gate) mayWrite(op command.Operation) bool {
	if t := txn.Of(&op); t != nil {
		return slices.ContainsFunc(t.Commands, g.mayWrite)
	}
	return op.Writes() && !g.server.config.Backend.IsReadOnlyScript(g.server.ctx, op)
}

// wait performs [session.Wait].
func (g gate) wait() {
	resumed, p := g.server.suspended.Load(), g.server.pauses.current.Load()
	switch hasBegun := g.answering.Load(); {
	case !hasBegun && resumed != nil:
		<-*resumed
	case hasBegun && p != nil:
		g.status.block(true)
		g.transport.Sleep(p.until-g.server.pauses.now(), p.ended)
		g.status.block(false)
	}
	g.meter.Restart() // the wait does not count toward the command's duration
	connected := g.server.ctx.Err() == nil && !g.transport.Gone()
	if !connected && g.w.candidate.reportsClose {
		g.w.writer.Error(errClosedWhileWaiting.Error())
	}
	g.session.Waited(connected)
}

// setWriting sets the flag for which CLIENT PAUSE waits.
func (c *conn) setWriting(writing bool) {
	if c.writing.Load() != writing {
		c.writing.Store(writing)
	}
}
