package reactor

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Nodes ask for the cluster map when the gossip of another one names a later epoch. They get what has changed since
// their own, or the whole map if the other node no longer knows that.

// maxHistoryBytes bounds the differences that a node keeps for others. Most take some hundred bytes.
const maxHistoryBytes = 256 << 10

// mapHistory has the latest differences between successive maps of this node, oldest first.
type mapHistory struct {
	differences []pastDifference
	bytes       int
}

type pastDifference struct {
	from, to katakv.Epoch
	encoded  []byte
}

// recordChange adds the difference between two successive cluster maps to a bounded history, and evicts the oldest
// entries. A peer that is a few epochs behind can then fetch those differences instead of the whole map.
func (m *Reactor) recordChange(before, after *placement.Map) {
	if before == nil || before.Epoch >= after.Epoch {
		return
	}
	d := pastDifference{before.Epoch, after.Epoch, placement.NewDifference(before, after).Encode()}
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	h := &m.history
	h.differences, h.bytes = append(h.differences, d), h.bytes+len(d.encoded)
	for h.bytes > maxHistoryBytes || len(h.differences) > wire.MaxDifferences {
		h.bytes -= len(h.differences[0].encoded)
		h.differences[0] = pastDifference{}
		h.differences = h.differences[1:]
	}
}

// since returns the encoded differences that update a peer's cluster map from one epoch to another. It returns nil if
// the history does not reach back to the first epoch or does not end at the second. The peer then needs the whole map.
func (h *mapHistory) since(from, to katakv.Epoch) (encoded [][]byte) {
	if n := len(h.differences); n == 0 || h.differences[0].from > from || h.differences[n-1].to != to {
		return nil
	}
	for _, d := range h.differences {
		if d.to > from {
			encoded = append(encoded, d.encoded)
		}
	}
	return encoded
}

// answerMapRequest sends a peer this node's newer cluster map: as differences from the peer's epoch if the peer accepts
// those and they are still known, and otherwise whole. If the answer is lost, the next gossip makes the peer request it
// again.
func (m *Reactor) answerMapRequest(from katakv.NodeID, request *wire.MapRequest) {
	t := m.host.Topology()
	if t.Map.Epoch <= request.Epoch {
		return
	}
	answer := &wire.MapReply{}
	if request.Differences {
		m.locks.Router.Lock()
		answer.Differences = m.history.since(request.Epoch, t.Map.Epoch)
		m.locks.Router.Unlock()
	}
	if answer.Differences == nil {
		answer.Map = t.Map.Encode()
	}
	m.host.Send(from, answer)
}

// receiveMap adopts the cluster map that a peer has sent on request, whole or as differences. If the differences do not
// apply to this node's map, it requests the whole map instead.
func (m *Reactor) receiveMap(from katakv.NodeID, reply *wire.MapReply) {
	if len(reply.Differences) == 0 {
		m.host.Adopt(reply.Map)
		return
	}
	mine := m.host.Topology().Map
	if next, err := mine.ApplyDifferences(reply.Differences); err == nil {
		m.host.AdoptMap(next)
	} else {
		m.host.Send(from, &wire.MapRequest{Epoch: mine.Epoch})
	}
}
