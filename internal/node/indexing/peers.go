package indexing

import (
	"context"
	"runtime/debug"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// serveTimeout bounds the indexing of recent writes before a transfer. The next request continues it.
	serveTimeout = 2 * time.Second
	// responseTimeout also allows for a slow disk, and for the rate limit.
	responseTimeout = 10 * time.Second
)

// Cluster is the node's access to other nodes.
type Cluster interface {
	// IndexSources is [indexer.Peers.Sources].
	IndexSources(katakv.ShardID) []katakv.NodeID
	// Send does not block. It returns false if the message was dropped.
	Send(to katakv.NodeID, m wire.Message) bool
	// ReserveBandwidth returns how long to wait before sending so many bytes of a replica's copy.
	ReserveBandwidth(bytes int) time.Duration
}

// peers implements [indexer.Peers].
type peers struct {
	Cluster
	stopped chan struct{}

	mu      sync.Mutex
	lastID  uint64
	waiting map[uint64]request
}

type request struct {
	to       katakv.NodeID
	response chan []byte // buffers one response
}

// Sources implements [indexer.Peers].
func (p *peers) Sources(shard katakv.ShardID) []katakv.NodeID { return p.IndexSources(shard) }

// Ask implements [indexer.Peers]: it sends a request for search index data to another node, and waits for the response.
// It returns nil if the message is dropped, the node's connection breaks, the request times out, or the service stops.
func (p *peers) Ask(node katakv.NodeID, body []byte) []byte {
	response := make(chan []byte, 1)
	p.mu.Lock()
	p.lastID++
	id := p.lastID
	p.waiting[id] = request{node, response}
	p.mu.Unlock()
	// This unregisters the request if no response arrives.
	defer p.complete(node, id, nil)
	if !p.Send(node, &wire.IndexTransfer{ID: id, Body: body}) {
		return nil
	}
	select {
	case body := <-response:
		return body
	case <-clock.After(responseTimeout):
	case <-p.stopped:
	}
	return nil
}

// complete unregisters a pending request for search index data, and passes body to the call of Ask that waits for it.
// It ignores a response that is late, or comes from another node than the one that was asked.
func (p *peers) complete(from katakv.NodeID, id uint64, body []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, found := p.waiting[id]; found && r.to == from {
		delete(p.waiting, id)
		r.response <- body
	}
}

// PeerDown fails the pending index transfer requests to a node whose connection has broken, so that they do not wait
// for their timeout.
func (s *Service) PeerDown(node katakv.NodeID) {
	p := s.peers
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, r := range p.waiting {
		if r.to == node {
			delete(p.waiting, id)
			close(r.response)
		}
	}
}

// Receive handles a message by which nodes copy search indexes instead of rebuilding them. A response goes to the
// request that waits for it. A request is served from the local index, and answered within the bandwidth limit. Only a
// request blocks, until ctx ends at the latest.
func (s *Service) Receive(ctx context.Context, from katakv.NodeID, m *wire.IndexTransfer) {
	if m.Response {
		s.peers.complete(from, m.ID, m.Body)
		return
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // segments are mapped files
	defer panics.Recover("search index transfer", nil)
	deadline := clock.Monotonic() + serveTimeout
	body := s.Serve(m.Body, func() bool { return ctx.Err() == nil && clock.Monotonic() < deadline })
	if clock.SleepUnless(ctx.Done(), s.peers.ReserveBandwidth(len(body))) {
		s.peers.Send(from, &wire.IndexTransfer{ID: m.ID, Response: true, Body: body}) // or the target asks again
	}
}
