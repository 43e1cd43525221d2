package reactor

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/backpressure"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/engine"
)

// PeerPressure returns the highest pressure that the writes of any shard meet on other nodes, by their gossip.
func (m *Reactor) PeerPressure() (highest engine.Pressure) {
	t := m.host.Topology()
	live := m.reportedPressures(t)
	if live == nil {
		return 0
	}
	for i := range t.Map.Shards {
		s := &t.Map.Shards[i]
		if s.Slots != nil {
			_, leader := t.ShardAt(s.Slots.First)
			highest = max(highest, backpressure.OfShard(s, leader, live))
		}
	}
	return highest
}

// reportedPressures returns the pressure of each live node, with zero for this one, or nil if none reports any.
func (m *Reactor) reportedPressures(t *router.Topology) map[katakv.NodeID]engine.Pressure {
	if t.Map == nil || !m.anyPeerPressed() {
		return nil
	}
	suspects, _ := m.PeerStates()
	live := map[katakv.NodeID]engine.Pressure{t.Self: 0}
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	for id, g := range m.lastGossip {
		if !slices.Contains(suspects, id) {
			live[id] = g.Pressure
		}
	}
	return live
}

func (m *Reactor) anyPeerPressed() bool {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	for _, g := range m.lastGossip {
		if g.Pressure > 0 {
			return true
		}
	}
	return false
}
