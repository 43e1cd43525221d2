package sim

import (
	"time"

	"github.com/katakv/katakv/internal/node/reactor"
)

// SetDozing slows the node's timers down, or runs those that were slowed.
func (h host) SetDozing(dozing bool) {
	h.dozing = dozing
	for _, timer := range h.slowedTimers {
		h.after(0, timer.kind, timer.fire)
	}
	h.slowedTimers = nil
}

// slowedTimer is a timer that was set while its node dozed.
type slowedTimer struct {
	kind kind
	run  func() // nil once it has fired
}

func (t *slowedTimer) fire() {
	if run := t.run; run != nil {
		t.run = nil
		run()
	}
}

// afterPeriodic schedules the next run of periodic work, after d. While the node dozes that is at the next multiple of
// [reactor.DozeInterval], or when the dozing ends.
func (n *Node) afterPeriodic(d time.Duration, k kind, run func()) {
	if !n.dozing || d >= reactor.DozeInterval {
		n.after(d, k, run)
		return
	}
	timer := &slowedTimer{k, run}
	n.slowedTimers = append(n.slowedTimers, timer)
	n.after(n.clock.takes(reactor.DozeInterval-n.now()%reactor.DozeInterval)+time.Microsecond, k, timer.fire)
}

// Ticks returns how often the node's timer for ticks has fired.
func (n *Node) Ticks() int { return n.ticks }
