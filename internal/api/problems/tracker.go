package problems

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// warmUp is how long a node needs after its start to learn the state of the others. Problems that it finds within that
// time may be older.
const warmUp = 3 * time.Second

// Tracker remembers when problems were first observed. The zero value is ready to use.
type Tracker struct {
	started time.Time
	first   map[subject]time.Time
}

// subject is a kind of problem on one node, or on none in particular.
type subject struct {
	kind Kind
	node katakv.NodeID
}

// Observe takes the current result of [Find], and returns it with all start times set. It omits conditions that are
// still within their grace period.
func (t *Tracker) Observe(now time.Time, found []Problem) []Problem {
	t.started = earliest(t.started, now)
	first, reported := make(map[subject]time.Time, len(found)), make([]Problem, 0, len(found))
	for _, p := range found {
		began, nodes := now, p.Nodes
		// Start times are kept by kind and node. Node 0 stands for a problem that names no node.
		if len(nodes) == 0 {
			nodes = []katakv.NodeID{0}
		}
		for _, node := range nodes {
			s := subject{p.Kind, node}
			first[s] = earliest(t.first[s], now)
			began = earliest(began, first[s])
		}
		if p.Since.IsZero() || p.Since.After(began) { // the Since of a lagging archive or standby keeps advancing
			// A problem that is found while this node is still learning the cluster's state may have begun earlier.
			p.Since, p.OrEarlier = began.UTC().Truncate(time.Second), began.Sub(t.started) < warmUp
		}
		rule := slices.IndexFunc(Rules, func(r Rule) bool { return r.Kind == p.Kind })
		if now.Sub(began) >= Rules[rule].grace {
			reported = append(reported, p)
		}
	}
	// Resolved problems are forgotten, so that a recurrence gets a new start time.
	t.first = first
	return reported
}

// earliest returns the earlier time, ignoring a zero one.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
