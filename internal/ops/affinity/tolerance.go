package affinity

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// ToleranceInterval is the time between two steps of [Tolerance].
	ToleranceInterval = 500 * time.Millisecond
	// steadyTime outlasts a false suspicion, and the delay with which gossip reports a lagging replica.
	steadyTime = time.Second
)

// Tolerance tracks whether a cluster can survive the failure of any one node. The zero value has no verdict yet.
type Tolerance struct {
	// Survives is the latest verdict.
	Survives bool

	decided bool
	// For how long the cluster has had a spare voter, has had none, and has had none that is known to be current.
	sound, short, unsound time.Duration
}

// Step must be called in each [ToleranceInterval], and reports whether there is a new verdict. Elections, and the
// lag after a burst of writes delay a positive verdict, but revoke one only if they last.
func (t *Tolerance) Step(v *View) (changed bool) {
	if v.Map == nil || find(v.Reports, v.Self).Leaving {
		return false
	}
	short := !v.allDispensable(nil)
	lags := short || len(v.Leaderless) > 0 || len(v.Lagging) > 0 && !v.allDispensable(v.Lagging)
	t.short = extend(t.short, ToleranceInterval, short)
	t.unsound = extend(t.unsound, ToleranceInterval, lags)
	t.sound = extend(t.sound, ToleranceInterval, !lags && !slices.ContainsFunc(v.Map.Shards, promoting))
	survives := t.sound > steadyTime
	if !survives && t.short <= steadyTime && t.unsound <= electionGrace {
		return false
	}
	changed = !t.decided || survives != t.Survives
	t.decided, t.Survives = true, survives
	return changed
}

// promoting reports whether the map may count voters of a shard that Raft does not count yet.
func promoting(s placement.Shard) bool { return s.Move != nil && len(s.Learners()) == 0 }

// allDispensable reports whether each node is [Dispensable], if no quorum can count on the nodes that are behind.
func (v *View) allDispensable(behind []katakv.NodeID) bool {
	reports := slices.Clone(v.Reports)
	for _, id := range behind {
		find(reports, id).Leaving = true
	}
	return !slices.ContainsFunc(reports, func(r Report) bool { return !Dispensable(v.Map, reports, r.Node) })
}

// Unreachable returns the members that this node does not hear.
func (v *View) Unreachable() (nodes []katakv.NodeID) {
	for i := range v.Reports {
		if !v.Reports[i].Heard {
			nodes = append(nodes, v.Reports[i].Node)
		}
	}
	return nodes
}
