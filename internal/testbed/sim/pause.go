package sim

import (
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
)

// pauseState holds the events of a paused node. They wait as they would in the buffers of connections, or as expired
// timers.
type pauseState struct {
	paused bool
	// resuming means that the pause has ended and the waiting events are being processed. New events queue behind them.
	resuming bool
	pauses   int           // number of pauses so far, so that the processing after an earlier one stops
	caughtUp time.Duration // when the node had processed what came during the last pause
	deferred []deferredEvent
}

// deferredEvent is an event that waits for the end of a pause.
type deferredEvent struct {
	from source
	run  func()
}

// source is where an event comes from: a peer's connection, a client's, or the node's own timers and disk. Events of
// one source keep their order.
type source int

const ownSource source = 0

func sourceOf(peer katakv.NodeID) source { return source(peer) }
func sourceOfClient(number int) source   { return -1 - source(number) }

const (
	// resumeGapChance is how often a resuming node does something else between two waiting events.
	resumeGapChance = 0.1
	// maxResumeGap is the longest time that this takes.
	maxResumeGap = time.Millisecond
)

// admit runs an event from outside now, or later if the node is paused or resuming.
func (n *Node) admit(from source, run func()) {
	if n.paused || n.resuming {
		n.deferred = append(n.deferred, deferredEvent{from, run})
		return
	}
	run()
}

// admitOwn runs an event of a timer or the disk now, or after the pause.
func (n *Node) admitOwn(run func()) {
	if n.paused {
		n.deferred = append(n.deferred, deferredEvent{ownSource, run})
		return
	}
	run()
}

// Pause stops the node's processing. Its clock goes on.
func (n *Node) Pause() {
	n.paused, n.resuming = true, false
	n.pauses++
}

// Resume ends a pause. The node processes the waiting events in random order, except that events of one source keep
// theirs, and passes may run in between. So it may read its clients before it reads that another node leads.
func (n *Node) Resume() {
	if !n.paused {
		return
	}
	n.deferred = interleave(n.cluster.rng, n.deferred)
	n.paused, n.resuming = false, true
	n.runDeferred(n.pauses)
}

// runDeferred processes waiting events until none is left or another pause begins.
func (n *Node) runDeferred(pause int) {
	for n.up && n.resuming && n.pauses == pause {
		if len(n.deferred) == 0 {
			n.resuming, n.caughtUp = false, n.cluster.queue.now
			return
		}
		next := n.deferred[0]
		n.deferred = n.deferred[1:]
		next.run()
		if chance(n.cluster.rng, resumeGapChance) {
			n.after(between(n.cluster.rng, 0, maxResumeGap), kindFault, func() { n.runDeferred(pause) })
			return
		}
	}
}

// interleave merges the events of all sources in random order, keeping the order within each source. A real node may
// read its waiting events in any such order after a pause.
func interleave(rng *rand.Rand, list []deferredEvent) []deferredEvent {
	var sources []source
	bySource := make(map[source][]deferredEvent)
	for _, h := range list {
		if bySource[h.from] == nil {
			sources = append(sources, h.from)
		}
		bySource[h.from] = append(bySource[h.from], h)
	}
	merged := make([]deferredEvent, 0, len(list))
	for len(sources) > 0 {
		i := rng.IntN(len(sources))
		rest := bySource[sources[i]]
		merged = append(merged, rest[0])
		if bySource[sources[i]] = rest[1:]; len(rest) == 1 {
			sources = append(sources[:i], sources[i+1:]...)
		}
	}
	return merged
}
