package sim

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// transferPatience is how long a request of an index transfer waits for its response.
const transferPatience = 500 * time.Millisecond

// Sources implements [indexer.Peers].
func (s *searchNode) Sources(shard katakv.ShardID) []katakv.NodeID {
	if s.ended {
		return nil
	}
	return s.node.reactor.IndexSources(shard)
}

// Ask implements [indexer.Peers].
func (s *searchNode) Ask(node katakv.NodeID, request []byte) (response []byte) {
	s.lastRequest++
	id := s.lastRequest
	s.wait(func(resume func()) {
		s.awaited[id] = func(body []byte) { response = body; resume() }
		s.node.cluster.network.send(s.node.id, node, &wire.IndexTransfer{ID: id, Body: request})
		s.node.after(transferPatience, kindTask, func() { s.complete(id, nil) })
	})
	return response
}

func (s *searchNode) complete(id uint64, response []byte) {
	if take := s.awaited[id]; take != nil {
		delete(s.awaited, id)
		take(response)
	}
}

func (s *searchNode) receiveTransfer(from katakv.NodeID, m *wire.IndexTransfer) {
	c := s.node.cluster
	if m.Response {
		c.searchCounts.Chunks++
		s.node.after(0, kindTask, func() { s.complete(m.ID, m.Body) })
		return
	}
	s.start(s.delay(), func() {
		if body := s.indexer.Serve(m.Body, s.preempt); !s.ended {
			c.network.send(s.node.id, from, &wire.IndexTransfer{ID: m.ID, Response: true, Body: body})
		}
	})
}
