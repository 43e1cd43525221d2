package server

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
)

// pause is the effect of a CLIENT PAUSE.
type pause struct {
	until time.Duration // by [Config.Monotonic]
	all   bool          // pauses reads too
	ended chan struct{} // closed when CLIENT PAUSE or UNPAUSE replaces this pause
}

// pauses holds the present pause of a port, if any.
type pauses struct {
	current atomic.Pointer[pause]
	change  sync.Mutex
	now     func() time.Duration // [Config.Monotonic]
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
	return current != nil && p.now() < current.until
}

// clientPause is CLIENT PAUSE timeout [WRITE | ALL]. It replies once the port's running writes have ended, so that the
// caller sees no further change.
func (r *request) clientPause() {
	if !r.server.pauses.begin(&r.Request) {
		return
	}
	r.obligations.endWrites()
	isWriting := func(c *conn) bool { return c.gate.writing.Load() && !c.isBlocked() }
	r.server.awaitConnections(maxPauseWait, r.link.transport.Sleep, isWriting)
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
	now := p.now()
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
