package server

import (
	"slices"
	"time"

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
	// waited is for how long it has been held back.
	waited time.Duration
}

// errClosedWhileWaiting is for a client that has closed only its sending side.
var errClosedWhileWaiting = katakv.Errorf(katakv.CodeClusterDown,
	"the connection was closed while this command waited: it and the following ones were not executed")

// gate checks the candidate of a connection.
type gate struct{ *conn }

// admit performs [session.Admit].
func (g gate) admit() { g.session.Admitted(g.beginAnswering() && g.beginWriting()) }

// beginAnswering sets the flag for which Suspend waits. It returns false, and leaves the flag unset, if the port is
// suspended already and the turn does not only read. A turn that has begun before is finished.
func (g gate) beginAnswering() bool {
	if g.answering.Load() {
		return true
	}
	g.answering.Store(true)
	if g.server.suspended.Load() == nil || g.w.candidate.passesSuspension {
		return true
	}
	g.answering.Store(false)
	return false
}

// beginWriting sets the flag for which CLIENT PAUSE waits, if the candidate writes. It returns false if a pause holds
// the candidate back. A pause of the kind WRITE lets reads pass.
func (g gate) beginWriting() bool {
	next, pauses := &g.w.candidate, &g.server.pauses
	if next.passesPause {
		return true
	}
	g.setWriting(next.writes || g.shared != nil)
	p := pauses.current.Load()
	switch {
	case p == nil:
		return true
	case pauses.now() >= p.until:
		pauses.current.CompareAndSwap(p, nil)
		return true
	}
	return !p.all && !next.writes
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

// wait performs [session.Wait]. It returns at once if the suspension or pause has ended since the check.
func (g gate) wait() {
	heldBySuspension := !g.answering.Load() // only a pause holds back a turn that has begun
	began, running := g.server.config.Monotonic(), true
	if heldBySuspension {
		g.awaitResume()
	} else {
		running = g.awaitUnpause()
	}
	g.meter.Restart() // the wait does not count toward the command's duration
	g.w.candidate.waited += g.server.config.Monotonic() - began
	// A suspension makes Sentinel clients close their connections, and send their writes again, however short it is.
	mayHaveRetried := heldBySuspension || g.w.candidate.waited >= router.StaleTime
	gaveUp := mayHaveRetried && g.transport.Gone()
	connected := running && g.server.ctx.Err() == nil && !gaveUp
	if !connected && g.w.candidate.reportsClose {
		g.w.writer.Error(errClosedWhileWaiting.Error())
	}
	g.session.Waited(connected)
}

func (g gate) awaitResume() {
	if resumed := g.server.suspended.Load(); resumed != nil {
		<-*resumed
	}
}

// awaitUnpause returns false if the server is stopping.
func (g gate) awaitUnpause() (running bool) {
	p := g.server.pauses.current.Load()
	if p == nil {
		return true
	}
	g.status.block(true)
	defer g.status.block(false)
	return g.transport.Sleep(p.until-g.server.pauses.now(), p.ended)
}

// setWriting sets the flag for which CLIENT PAUSE waits.
func (c *conn) setWriting(writing bool) {
	if c.writing.Load() != writing {
		c.writing.Store(writing)
	}
}
