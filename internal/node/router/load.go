package router

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
)

const (
	// longWait is how long the requests under way at a node may take on average before further ones are held.
	longWait = 150 * time.Millisecond
	// fewAtNode is how much may be under way at a node in addition, even if it finishes little. So slow requests of one
	// client leave capacity for others. It also keeps several nodes that ask the same one equal: without it, a node
	// with fewer requests there would also see fewer finished, and get an ever lower limit.
	fewAtNode = 256
	// sampleInterval is how often the router measures how much the nodes finish, and rateSamples over how many
	// measurements it averages.
	sampleInterval = 100 * time.Millisecond
	rateSamples    = 5
	// overloadSamples is how many measurements in a row must find too much under way before the nodes get limits, so
	// that a short burst is not enough. Measurements of a node that has finished nothing do not count: it waits for its
	// disk, or the shard changes its leader.
	overloadSamples = 5
	// recoverySamples is how many measurements in a row must find no held batch before the limits end.
	recoverySamples = 10
)

// load counts the groups that clients of this node have under way at one other node, or at this one.
type load struct {
	inFlight int
	finished int      // since the last measurement
	pace     float64  // recent average of groups finished per second
	most     int      // the limit for inFlight, when there are limits
	held     []*Batch // batches that wait until fewer are under way, the oldest first
}

// hold inserts a batch by the time since when it is held: it may have waited for another node before.
func (l *load) hold(b *Batch) {
	at, _ := slices.BinarySearchFunc(l.held, b.held+1, func(other *Batch, held time.Duration) int {
		return cmp.Compare(other.held, held)
	})
	l.held = slices.Insert(l.held, at, b)
}

// next removes and returns the batch that has been held longest.
func (l *load) next() *Batch {
	b := l.held[0]
	l.held[0] = nil
	l.held = l.held[1:]
	return b
}

// measure updates a node's throughput, as a moving average, and its limit of requests in flight, from the requests that
// finished in the last interval. It reports whether any did. By Little's law, requests in flight divided by throughput
// is their latency, wherever they wait: for a CPU, in a queue, for a disk, or for other nodes. So the limit keeps
// latency at about longWait.
func (l *load) measure(took time.Duration) (moves bool) {
	moves = l.finished > 0
	l.pace += (float64(l.finished)/took.Seconds() - l.pace) / rateSamples
	l.finished = 0
	l.most = int(l.pace*longWait.Seconds()) + fewAtNode
	return moves
}

// full reports whether the node has reached its limit.
func (l *load) full() bool { return l.inFlight >= l.most }

// loads has the load of every node.
type loads struct {
	byNode  map[katakv.NodeID]*load
	ordered []*load // in order of first use, so that nothing depends on map order
	looked  time.Duration
	// limited is set while the nodes have limits. All get and lose them together: what is held for one node would soon
	// be too much at another.
	limited bool
	used    bool // a batch was held since the last measurement
	looks   int  // measurements in a row that speak for a change of limited
}

// full returns the load of a node that has reached its limit, else nil.
func (s *loads) full(node katakv.NodeID) *load {
	if l := s.byNode[node]; s.limited && l != nil && l.full() {
		return l
	}
	return nil
}

// update samples the load of all nodes each sampleInterval, and turns admission control on or off, with hysteresis.
// Limits begin after overloadSamples samples in a row with an overloaded node, and end after recoverySamples samples in
// a row without a held batch. It is called with every tick.
func (s *loads) update(now time.Duration) {
	took := now - s.looked
	if took < sampleInterval {
		return
	}
	s.looked = now
	held, tooMany, stands := s.used, false, false
	for _, l := range s.ordered {
		moves := l.measure(took)
		held = held || len(l.held) > 0
		tooMany = tooMany || l.full() && moves
		// A node that finishes nothing waits for its disk or a leader change. That neither counts as overload nor
		// resets the count.
		stands = stands || l.full() && !moves
	}
	s.used = false
	switch {
	case s.limited && held, !s.limited && !tooMany && !stands:
		s.looks = 0
	case s.limited || tooMany:
		s.looks++
	}
	if s.limited && s.looks == recoverySamples || !s.limited && s.looks == overloadSamples {
		s.looks, s.limited = 0, !s.limited
	}
}

// begin counts a request to a shard as in flight at a node, for admission control. It does not count a peer's forward,
// which the peer's router counts, or a blocking command, which costs nothing while it waits.
func (s *loads) begin(g *group, node katakv.NodeID) {
	if g.batch == nil || g.waits() { // a peer's forward, or a blocking command
		return
	}
	l := s.byNode[node]
	if l == nil {
		l = &load{}
		s.byNode[node], s.ordered = l, append(s.ordered, l)
	}
	l.inFlight++
	g.load = l
}

// end records for admission control that a request is no longer in flight at its node. finished is set if the request
// is answered, and counts towards the node's throughput. It is unset for one that was refused or parked.
func (s *loads) end(g *group, finished bool) {
	if g.load == nil {
		return
	}
	g.load.inFlight--
	if finished {
		g.load.finished++
	}
	g.load = nil
}
