package sim

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/testbed/crashfs"
)

// ending is the way in which a node ends.
type ending uint8

const (
	// endProcess is kill -9: all writes survive, synced or not, because the operating system keeps them.
	endProcess ending = iota
	// endPower is a power failure: only a random part of the unsynced writes survives.
	endPower
)

// crashPoint is a moment in the disk's work at which a node can be made to lose power.
type crashPoint uint8

const (
	crashNowhere    crashPoint = iota
	crashBeforeSync            // written, but not synced
	crashAfterSync             // synced, but nothing depends on it yet
	crashInIndexer             // before or after the indexer writes a file
)

// String describes the point for the event log.
func (p crashPoint) String() string {
	return [...]string{"nowhere", "in the middle of a sync", "just after a sync", "in a job of its indexer"}[p]
}

// CrashAt makes the node lose power the next time the disk's work reaches the point.
func (n *Node) CrashAt(p crashPoint) { n.crashAt = p }

// crashIfAt ends the node if it is to lose power at this point, and reports whether it did.
func (n *Node) crashIfAt(p crashPoint) bool {
	if n.crashAt != p {
		return false
	}
	n.cluster.logf("%v loses its power %v", n.id, p)
	n.end(endPower)
	return true
}

// Kill ends the node like kill -9.
func (n *Node) Kill() {
	if n.up {
		n.cluster.logf("%v is killed", n.id)
		n.end(endProcess)
	}
}

// Crash ends the node like a power failure.
func (n *Node) Crash() {
	if n.up {
		n.cluster.logf("%v loses its power", n.id)
		n.end(endPower)
	}
}

// Terminate stops the node in an orderly way: it hands over its leaderships and then answers all pending requests.
func (n *Node) Terminate() {
	if !n.up || n.stopping {
		return
	}
	n.stopping = true
	n.cluster.logf("%v is asked to stop", n.id)
	n.reactor.Evacuate()
	n.after(evacuateTime, kindFault, func() {
		n.runPass()
		fx := n.core.Close()
		host{n}.Passed(fx)
		n.reactor.Answered(nil, fx.Completions)
		if n.up {
			n.end(endProcess)
		}
		if n.startAgain {
			n.Start()
		}
	})
}

// evacuateTime is how long a stopping node waits for other nodes to take over its leaderships.
const evacuateTime = 700 * time.Millisecond

// end ends the node's life. Writes of a running sync may have reached the disk in part.
func (n *Node) end(how ending) {
	c := n.cluster
	c.trace.add(&event{at: c.queue.now, kind: kindCrash, node: n.id, arg: uint64(how)})
	var left *crashfs.FS
	if n.writing && chance(c.rng, 0.5) {
		// The node learns no result of this write.
		left = n.disk.contentAfterDuring(how, func() { _ = n.log.Append(batchesOf(n.inflight)) })
	} else {
		left = n.disk.contentAfter(how)
	}
	n.up, n.stopping, n.writing, n.inflight, n.waiting = false, false, false, nil, nil
	n.life++
	n.disk.replaceBy(left, n.release)
	if how == endProcess {
		n.refuseConnections()
	}
}

// refuseConnections lets the nodes that can reach the machine of an ended process learn that connections are refused.
// After a power failure there is no such answer.
func (n *Node) refuseConnections() {
	c := n.cluster
	for _, other := range c.nodes {
		if other == n || c.network.link(n.id, other.id).cuts+c.network.link(other.id, n.id).cuts > 0 {
			continue
		}
		life := other.life
		c.after(between(c.rng, time.Millisecond, longestRedial), kindPulse, uint64(other.id)<<8|uint64(n.id), func() {
			if !n.up && other.up && other.life == life {
				other.admit(sourceOf(n.id), func() { other.refused(n.id) })
			}
		})
	}
}

// longestRedial is how long it takes until a broken connection is dialled again.
const longestRedial = 20 * time.Millisecond

// release drops half-received snapshots and closes the core and the log, once the disk's contents have been set aside.
func (n *Node) release() {
	if n.port != nil {
		n.port.end()
		n.port = nil
	}
	if n.search != nil {
		n.search.end()
	}
	for key := range n.staged { // the order does not matter
		n.dropStaged(key)
	}
	_ = n.core.Close() // its completions reach nobody
	_ = n.log.Close()  // everything acknowledged is on the disk already
}

// discard releases all resources at the end of a run. Leaked ones are a violation.
func (n *Node) discard() {
	if !n.up {
		return
	}
	n.up = false
	n.release()
	if err := n.disk.engine.Close(); err != nil {
		n.cluster.fail(fmt.Errorf("%v: %w", n.id, err))
	}
}
