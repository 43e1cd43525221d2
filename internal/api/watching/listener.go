package watching

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/raft/wire"
)

// listener receives the leaders' reports of written keys while the hub has topics. It is a [tracking.Listener].
type listener struct {
	hub *Hub
	// ready is closed once the leaders report, or have had time for that. An earlier refresh would be repeated.
	ready chan struct{}
}

func (h *Hub) startListenerLocked() {
	if h.mu.listener == nil {
		h.mu.listener = &listener{hub: h, ready: make(chan struct{})}
		h.group.Start(h.mu.listener.run)
	}
}

// run also polls the shards whose leaders do not report. So a node that is cut off from them ends its watches.
func (l *listener) run() {
	h := l.hub
	table := h.cfg.Reports.Tracking()
	table.AddListener(l)
	defer table.RemoveListener(l)
	h.cfg.Reports.StartTracking(h.ctx)
	close(l.ready)
	for clock.SleepUnless(h.ctx.Done(), tracking.Silence) && l.isNeeded() {
		for _, shard := range h.cfg.Topology().Map.DataShards() {
			if !table.Covers([]katakv.ShardID{shard}) {
				l.Lost(shard)
			}
		}
	}
}

// isNeeded reports whether there are topics. If not, the next one gets a new listener.
func (l *listener) isNeeded() bool {
	h := l.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.mu.topics) == 0 {
		h.mu.listener = nil
	}
	return h.mu.listener != nil
}

// Written queues the watched ones among the keys of a report. Reports do not name the database.
func (l *listener) Written(w *wire.Written) {
	h := l.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	w.EachKey(func(key []byte) {
		for t := range h.mu.index.containing(key) {
			at := laneOf(t.query.Database, key)
			if h.mu.lanes[at].isFull() {
				h.markStaleLocked(t, slotsOfLane(at))
			} else {
				h.queueLocked(name{t.query.Database, string(key)})
			}
		}
	})
}

// Lost refreshes the topics that have keys in a shard.
func (l *listener) Lost(id katakv.ShardID) {
	h, slots := l.hub, slot.All // a new shard may report before this node has its map
	shard := h.cfg.Topology().Map.Shard(id)
	if shard != nil && shard.Slots != nil { // the meta shard has none
		slots = *shard.Slots
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.mu.topics {
		h.markStaleLocked(t, slots)
	}
}
