package tracking

import (
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// Silence is how long a leader may report nothing until all keys of its shard count as changed. Leaders report four
	// times as often, and some more.
	Silence = 1500 * time.Millisecond
	// Interval is how often a node with clients asks others for reports, and how often those say that they still lead.
	Interval = Silence / 5
	// patience is how long a node reports to another one that has asked.
	patience = 10 * Interval
)

// Reports are those that a node makes of the shards that it leads. The zero value is ready to use.
type Reports struct {
	// until says, for each node that has asked, when the reports to it end.
	until map[katakv.NodeID]time.Duration
	// last are the last reports of the shards.
	last map[katakv.ShardID]wire.Written
}

// Request records that a node wants reports for some seconds. It returns true if no node did: then the cores must
// begin to report what they write.
func (r *Reports) Request(node katakv.NodeID, now time.Duration) (begins bool) {
	begins = !r.Wanted()
	if begins {
		r.until, r.last = make(map[katakv.NodeID]time.Duration), make(map[katakv.ShardID]wire.Written)
	}
	r.until[node] = now + patience
	return begins
}

// Wanted reports whether any node wants reports.
func (r *Reports) Wanted() bool { return len(r.until) > 0 }

// Receivers returns the nodes that want reports, in order.
func (r *Reports) Receivers() []katakv.NodeID { return slices.Sorted(maps.Keys(r.until)) }

// Made records the reports of a pass, which go to all receivers.
func (r *Reports) Made(reports []wire.Written) {
	if r.last == nil {
		return
	}
	for i := range reports {
		r.last[reports[i].Shard] = wire.Written{Term: reports[i].Term, Index: reports[i].Index}
	}
}

// Repeat returns reports of the shards that this node still leads: nothing has changed since the last ones. It drops
// nodes that have not asked for long. If none is left, ends is true: then the cores must report no longer.
func (r *Reports) Repeat(leading []wire.Leading, now time.Duration) (reports []wire.Written, ends bool) {
	if !r.Wanted() {
		return nil, false
	}
	maps.DeleteFunc(r.until, func(_ katakv.NodeID, until time.Duration) bool { return now > until })
	if !r.Wanted() {
		return nil, true
	}
	for _, l := range leading {
		if last := r.last[l.Shard]; last.Term == l.Term && l.Term != 0 {
			reports = append(reports, wire.Written{Shard: l.Shard, Term: l.Term, After: last.Index, Index: last.Index})
		}
	}
	return reports, false
}
