package tracking

import (
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// Silence is how long a leader may report nothing until all keys of its shard count as changed. It spans several
	// heartbeats.
	Silence = 1500 * time.Millisecond
	// Interval is how often a node with tracking clients renews its requests for reports, and how often leaders send
	// heartbeats.
	Interval = Silence / 5
	// patience is how long a node's request for reports stays in force unless it is renewed.
	patience = 10 * Interval
)

// Reports is the sending side of client-side caching: which nodes subscribe to the keys that this node's leaders write,
// and where each shard's last report ended. The zero value is ready to use.
type Reports struct {
	// until says, for each node that has asked, when the reports to it end.
	until map[katakv.NodeID]time.Duration
	// last are the last reports of the shards.
	last map[katakv.ShardID]wire.Written
}

// Request starts or renews a node's subscription to reports of written keys. It returns true if there was no subscriber
// before: then the cores must begin to report what they write.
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

// Record records the term and index at which each shard's latest report of written keys ends. Heartbeats repeat that
// position, so that a receiver notices a lost report.
func (r *Reports) Record(reports []wire.Written) {
	if r.last == nil {
		return
	}
	for i := range reports {
		r.last[reports[i].Shard] = wire.Written{Term: reports[i].Term, Index: reports[i].Index}
	}
}

// Heartbeats returns a heartbeat for each shard that this node still leads: a report without keys, which repeats the
// position of the shard's last report. A shard that has not reported in its current term has no such position, and gets
// none. Expired subscriptions are dropped first. If none is left, ends is true, and the cores must stop reporting.
func (r *Reports) Heartbeats(leading []wire.Leading, now time.Duration) (reports []wire.Written, ends bool) {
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
