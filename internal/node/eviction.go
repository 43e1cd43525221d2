package node

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// limited holds the sizes and eviction counts that this node's leaders report for databases with a size limit.
type limited struct {
	sizes   shardMap[atomic.Pointer[replica.DatabaseSizes]]
	evicted atomic.Uint64
}

// DatabaseSize is how much a database with a limit holds, in the shards that a node leads.
type DatabaseSize struct{ Bytes, Keys int64 }

// record stores the sizes that leaders report, and adds up their evictions.
func (l *limited) record(reports []replica.DatabaseSizes) {
	for i := range reports {
		l.evicted.Add(reports[i].Evicted)
		l.sizes.of(reports[i].Shard).Store(&reports[i])
	}
}

// databases returns the size of each database that has a size limit, summed over the shards that this node leads and
// indexed by internal database number. Databases without a limit are zero.
func (l *limited) databases() (sums [slot.Single + 1]DatabaseSize) {
	for _, of := range l.sizes.known() {
		report := of.Load()
		if report == nil {
			continue
		}
		for _, d := range report.Databases {
			sums[d.Database].Bytes += d.Bytes
			sums[d.Database].Keys += d.Keys
		}
	}
	return sums
}

// SharedBytes returns the total size of all databases, as it counts toward the limit that they share. counted is false
// until this node has a current report for every shard, which requires that it leads them all.
func (n *Node) SharedBytes() (bytes int64, counted bool) {
	for _, shard := range n.Topology().Map.Shards {
		if shard.Slots == nil {
			continue
		}
		report := n.limited.sizes.of(shard.ID).Load()
		// A report for other slots is from before a split, or is the empty report of a former leader.
		if report == nil || report.Usage.Slots != *shard.Slots {
			return 0, false
		}
		bytes += report.Usage.Bytes()
	}
	return bytes, true
}

// Only a shard's leader has the access statistics by which keys are evicted. A new leader fetches them from its
// predecessor, page by page. They are a hint, so lost messages are not repeated.

// accessStatsLife is how long a former leader keeps its access statistics. The successor asks once it has counted its
// keys.
const accessStatsLife = time.Minute

// shardAccessStats is the table of a shard that this node leads or recently led. The struct is immutable.
type shardAccessStats struct {
	table   *lrustats.Table
	retired bool
	// inherited marks the table of the shard from which this one is being split. It is retired, too.
	inherited bool
}

func (h *shardAccessStats) inUse() bool { return h != nil && !h.retired }

// accessStats has the access statistics by shard.
type accessStats struct {
	shardMap[atomic.Pointer[shardAccessStats]]
	group *group.Group
	peers interface {
		Send(to katakv.NodeID, m wire.Message) bool
		Broadcast(m wire.Message) int
	}
}

func (e *accessStats) get(shard katakv.ShardID) *shardAccessStats {
	if place := e.find(shard); place != nil {
		return place.Load()
	}
	return nil
}

// track follows leadership changes, so that the LRU and LFU statistics for eviction survive them. It stores the table
// that each local leader reports. A new leader's first report starts a fetch of its predecessor's table. A report
// without a table retires the stored one, which stays available to the successor for accessStatsLife.
func (e *accessStats) track(reports []replica.DatabaseSizes) {
	for _, r := range reports {
		place := e.of(r.Shard)
		switch h := place.Load(); {
		case r.AccessStats == nil && h.inUse():
			retired := &shardAccessStats{table: h.table, retired: true}
			place.Store(retired)
			// The swap fails if this node has become the leader again meanwhile.
			e.group.After(accessStatsLife, func() { place.CompareAndSwap(retired, nil) })
		case r.AccessStats == nil:
		case !h.inUse():
			place.Store(&shardAccessStats{table: r.AccessStats})
			if h != nil && h.inherited {
				e.group.Start(func() { r.AccessStats.MergeTable(h.table) })
			}
			// Ask every peer, because the former leader's replica may have been moved away.
			e.peers.Broadcast(&wire.AccessStatsRequest{Shard: r.Shard})
		case h.table != r.AccessStats:
			place.Store(&shardAccessStats{table: r.AccessStats})
		}
	}
}

// shareWithSplits makes this node the predecessor of the first leader of each shard that is being split from one that
// it leads. Otherwise the new shard could not tell its hot keys from the others.
func (e *accessStats) shareWithSplits(m *placement.Map) {
	for i := range m.Shards {
		s := &m.Shards[i]
		if parent := e.get(s.Parent); s.Splitting && parent.inUse() {
			place, shared := e.of(s.ID), &shardAccessStats{table: parent.table, retired: true, inherited: true}
			if place.CompareAndSwap(nil, shared) {
				e.group.After(accessStatsLife, func() { place.CompareAndSwap(shared, nil) })
			}
		}
	}
}

// receive handles the transfer of a shard's LRU and LFU statistics from a former leader to the new one. It answers a
// request with one page of the table. It merges a received page if this node still leads the shard, and requests the
// next page. Lost messages are not retried, because the statistics are only a hint for eviction.
func (e *accessStats) receive(from katakv.NodeID, message wire.Message) {
	switch m := message.(type) {
	case *wire.AccessStatsRequest:
		if h := e.get(m.Shard); h != nil {
			page, next := h.table.Page(m.Cursor)
			e.peers.Send(from, &wire.AccessStatsPage{Shard: m.Shard, Next: next, Page: page})
		}
	case *wire.AccessStatsPage:
		if h := e.get(m.Shard); h.inUse() {
			if h.table.Merge(m.Page); m.Next != 0 {
				e.peers.Send(from, &wire.AccessStatsRequest{Shard: m.Shard, Cursor: m.Next})
			}
		}
	}
}
