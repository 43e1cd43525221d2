package server

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Commands wait while a port is paused by CLIENT PAUSE, or suspended by [Server.Suspend]. Both publish their state, and
// then wait for the connections that have a flag set. A connection sets its flag, and then reads that state. So at
// least one side sees the other. In the opposite order, a write could start after a pause had been acknowledged.
// CLIENT KILL stops the commands of one connection in the same way.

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

// gate holds the commands of a connection back while its port is paused or suspended. Other goroutines may read its
// flags.
type gate struct {
	server    *Server
	sequencer interface{ SharesSync() bool }
	link      *link
	stats     *statistics

	// candidate is what must pass next.
	candidate candidate
	// answering is set from the first admission of a turn until its end.
	answering atomic.Bool
	// writing is set from the admission of a write until the next admission, or until replies are sent.
	writing atomic.Bool
}

// hasPause reports whether the node is paused. [gate.exemptScripts] may then block.
func (g *gate) hasPause() bool { return g.server.pauses.Active() }

// admit reports whether the candidate may run now. It does not block.
func (g *gate) admit() bool { return g.beginAnswering() && g.beginWriting() && !g.link.killed.Load() }

// endTurn lets Suspend continue.
func (g *gate) endTurn() {
	g.candidate = candidate{}
	g.answering.Store(false)
}

// setWriting sets the flag for which CLIENT PAUSE waits.
func (g *gate) setWriting(writing bool) {
	if g.writing.Load() != writing {
		g.writing.Store(writing)
	}
}

// beginAnswering sets the flag for which Suspend waits. It returns false, and leaves the flag unset, if the port is
// suspended already and the turn does not only read. A turn that has begun before is finished.
func (g *gate) beginAnswering() bool {
	if g.answering.Load() {
		return true
	}
	g.answering.Store(true)
	if g.server.suspended.Load() == nil || g.candidate.passesSuspension {
		return true
	}
	g.answering.Store(false)
	return false
}

// beginWriting sets the flag for which CLIENT PAUSE waits, if the candidate writes. It returns false if a pause holds
// the candidate back. A pause of the kind WRITE lets reads pass.
func (g *gate) beginWriting() bool {
	next := &g.candidate
	if next.passesPause {
		return true
	}
	g.setWriting(next.writes || g.sequencer.SharesSync())
	return !g.server.pauses.Current().Holds(next.writes)
}

// exemptScripts lets calls count as reads if their only writes are scripts that declare no-writes, as in Redis. It may
// have to fetch their source.
func (g *gate) exemptScripts() {
	next := &g.candidate
	if next.writes && next.calls != nil && g.server.pauses.Active() {
		next.writes = slices.ContainsFunc(next.calls, func(call router.Call) bool { return g.mayWrite(call.Operation) })
	}
}

func (g *gate) mayWrite(op command.Operation) bool {
	if t := txn.Of(&op); t != nil {
		return slices.ContainsFunc(t.Commands, g.mayWrite)
	}
	return op.Writes() && !g.server.config.Backend.IsReadOnlyScript(g.server.ctx, op)
}

// wait waits until the suspension or pause may have ended, and reports whether the connection continues. If not, it may
// write a last error to w.
func (g *gate) wait(w *resp.Writer) (connected bool) {
	if g.link.killed.Load() {
		return false
	}
	heldBySuspension := !g.answering.Load() // only a pause holds back a turn that has begun
	began, running := g.server.config.Monotonic(), true
	if heldBySuspension {
		g.awaitResume()
	} else {
		running = g.awaitUnpause()
	}
	g.stats.meter.Restart() // the wait does not count toward the command's duration
	g.candidate.waited += g.server.config.Monotonic() - began
	// A suspension makes Sentinel clients close their connections, and send their writes again, however short it is.
	mayHaveRetried := heldBySuspension || g.candidate.waited >= router.StaleTime
	gaveUp := mayHaveRetried && g.link.transport.Gone()
	connected = running && g.server.ctx.Err() == nil && !gaveUp
	if !connected && g.candidate.reportsClose {
		w.Error(errClosedWhileWaiting.Error())
	}
	return connected
}

func (g *gate) awaitResume() {
	if resumed := g.server.suspended.Load(); resumed != nil {
		<-*resumed
	}
}

// awaitUnpause returns false if the server is stopping.
func (g *gate) awaitUnpause() (running bool) {
	p := g.server.pauses.Current()
	if p == nil {
		return true
	}
	g.link.status.block(true)
	defer g.link.status.block(false)
	return g.link.transport.Sleep(p.Until-g.server.pauses.Now(), p.Ended)
}
