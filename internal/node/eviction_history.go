package node

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/traces"
)

// Only a shard's leader knows how the keys of a cache are used. A new leader fetches that history from its predecessor,
// page by page. The history is a hint, so lost messages are not repeated.

// evictionHistoryLife is how long a former leader keeps its history. The successor asks once it has counted its keys.
const evictionHistoryLife = time.Minute

// evictionHistory is the table of a shard that this node leads or recently led. The struct is immutable.
type evictionHistory struct {
	table   *traces.Table
	retired bool
}

func (h *evictionHistory) inUse() bool { return h != nil && !h.retired }

// evictionHistories has the histories by shard.
type evictionHistories struct {
	places[atomic.Pointer[evictionHistory]]
}

func (e *evictionHistories) get(shard katakv.ShardID) *evictionHistory {
	if place := e.find(shard); place != nil {
		return place.Load()
	}
	return nil
}

// trackEvictionHistories records the tables that leaders report, and starts the fetch for each new leader.
func (n *Node) trackEvictionHistories(reports []replica.DatabaseSizes) {
	for _, r := range reports {
		place := n.limited.histories.of(r.Shard)
		switch h := place.Load(); {
		case r.Traces == nil && h.inUse():
			n.retireEvictionHistory(place)
		case r.Traces == nil:
		case !h.inUse():
			place.Store(&evictionHistory{table: r.Traces})
			n.requestEvictionHistory(r.Shard)
		case h.table != r.Traces:
			place.Store(&evictionHistory{table: r.Traces})
		}
	}
}

// retireEvictionHistory keeps a history for evictionHistoryLife.
func (n *Node) retireEvictionHistory(place *atomic.Pointer[evictionHistory]) {
	retired := &evictionHistory{table: place.Load().table, retired: true}
	place.Store(retired)
	n.group.Start(func() {
		if clock.Sleep(n.ctx, evictionHistoryLife) == nil {
			place.CompareAndSwap(retired, nil)
		}
	})
}

// requestEvictionHistory asks every peer, because the former leader's replica may have been moved away.
func (n *Node) requestEvictionHistory(shard katakv.ShardID) {
	t := n.Topology()
	if t.Map.FeatureLevel < feature.Level11 {
		return
	}
	for i := range t.Map.Nodes {
		if id := t.Map.Nodes[i].ID; id != t.Self {
			n.transport.Send(id, &wire.TracesRequest{Shard: shard})
		}
	}
}

// receiveEvictionHistory handles the messages of a fetch. It returns false for any other message.
func (n *Node) receiveEvictionHistory(from katakv.NodeID, message wire.Message) bool {
	switch m := message.(type) {
	case *wire.TracesRequest:
		if h := n.limited.histories.get(m.Shard); h != nil {
			page, next := h.table.Page(m.Cursor)
			n.transport.Send(from, &wire.TracesPage{Shard: m.Shard, Next: next, Page: page})
		}
	case *wire.TracesPage:
		if h := n.limited.histories.get(m.Shard); h.inUse() {
			if h.table.Merge(m.Page); m.Next != 0 {
				n.transport.Send(from, &wire.TracesRequest{Shard: m.Shard, Cursor: m.Next})
			}
		}
	default:
		return false
	}
	return true
}
