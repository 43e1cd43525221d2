package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// pause is the effect of a CLIENT PAUSE.
type pause struct {
	until time.Duration // by clock.Monotonic
	all   bool          // pauses reads too
	ended chan struct{} // closed when CLIENT PAUSE or UNPAUSE replaces this pause
}

// pauses holds the present pause of a port, if any.
type pauses struct {
	current atomic.Pointer[pause]
	change  sync.Mutex
}

// set replaces the present pause by the result of next; nil ends it.
func (p *pauses) set(next func(was *pause) *pause) {
	p.change.Lock()
	defer p.change.Unlock()
	was := p.current.Load()
	p.current.Store(next(was))
	if was != nil {
		close(was.ended)
	}
}

func (p *pauses) active() bool {
	current := p.current.Load()
	return current != nil && clock.Monotonic() < current.until
}

// awaitPause waits while CLIENT PAUSE holds back the connection's next command. writes says whether that command
// writes, because a pause of the kind WRITE lets reads pass. It returns false if the client disconnects meanwhile, or
// the server stops.
func (c *conn) awaitPause(writes bool) bool {
	for {
		// Before the check: either CLIENT PAUSE waits for the write, or it sees the pause.
		c.writing.Store(writes || c.shared != nil)
		p := c.server.pauses.current.Load()
		if p == nil || !p.all && !writes {
			return true
		}
		left := p.until - clock.Monotonic()
		if left <= 0 {
			c.server.pauses.current.CompareAndSwap(p, nil) // opens the fast path again
			return true
		}
		c.endSharedSync(nil)
		c.writing.Store(false)
		c.status.block(true)
		select {
		case <-clock.After(left):
		case <-p.ended:
		case <-c.server.ctx.Done():
		}
		c.status.block(false)
		// The pause does not count toward the command's duration.
		c.meter.Restart()
		if c.server.ctx.Err() != nil || c.net.Gone() {
			return false
		}
	}
}

// errClosedWhileWaiting is for a client that has closed only its sending side.
var errClosedWhileWaiting = katakv.Errorf(katakv.CodeClusterDown,
	"the connection was closed while this command waited: it and the following ones were not executed")

// awaitPauseFor is [conn.awaitPause] for data commands. As in Redis, scripts that declare no-writes count as reads.
func (c *conn) awaitPauseFor(calls ...router.Call) bool {
	writes := router.AnyWrites(calls)
	if writes && c.server.pauses.active() {
		writes = slices.ContainsFunc(calls, func(call router.Call) bool { return c.mayWrite(call.Operation) })
	}
	return c.awaitPause(writes)
}

// mayWrite is [command.Operation.Writes] with regard to the flags of scripts. It may have to fetch their source.
func (c *conn) mayWrite(op command.Operation) bool {
	if t := txn.Of(&op); t != nil {
		return slices.ContainsFunc(t.Commands, c.mayWrite)
	}
	return op.Writes() && !c.server.config.Backend.IsReadOnlyScript(c.server.ctx, op)
}

// clientPause is CLIENT PAUSE timeout [WRITE | ALL]. It replies once the port's running writes have ended, so that the
// caller sees no further change.
func (r *request) clientPause() {
	if !r.server.pauses.begin(&r.Request) {
		return
	}
	r.writing.Store(false)
	r.server.awaitConnections(maxPauseWait, func(c *conn) bool { return c.writing.Load() })
	r.OK()
}

// begin starts the pause that a CLIENT PAUSE asks for. If the arguments are wrong, it writes the error and returns
// false.
func (p *pauses) begin(r *control.Request) bool {
	all := len(r.Args) == 3 || control.EqualFold(r.Args[3], "all")
	if len(r.Args) > 4 || !all && !control.EqualFold(r.Args[3], "write") {
		r.Fail("syntax error")
		return false
	}
	millis, ok := parseTimeout(r, r.Args[2])
	if !ok {
		return false
	}
	if millis > maxPause.Milliseconds() {
		r.Fail("timeout is out of range: the maximum is 24 hours")
		return false
	}
	now := clock.Monotonic()
	p.set(func(was *pause) *pause {
		next := &pause{until: now + time.Duration(millis)*time.Millisecond, all: all, ended: make(chan struct{})}
		if was != nil && was.until > now { // as in Redis, the longer time and the stricter kind count
			next.until, next.all = max(next.until, was.until), next.all || was.all
		}
		return next
	})
	return true
}

const (
	// maxPause prevents overflows in sums of times.
	maxPause = 24 * time.Hour
	// maxPauseWait bounds how long CLIENT PAUSE waits for running writes. By then they have timed out.
	maxPauseWait = katakv.DefaultRequestTimeout
)

func (r *request) clientUnpause() {
	r.server.pauses.set(func(*pause) *pause { return nil })
	r.OK()
}
