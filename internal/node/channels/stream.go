package channels

import (
	"sync"

	"github.com/katakv/katakv/internal/raft/wire"
)

// stream receives the publications of one peer, and passes each to the hub once and in order. See links.go.
type stream struct {
	hub *Hub

	// mu is held during deliveries, since publications may arrive on two routes at once.
	mu sync.Mutex
	// expected is the position of the next publication to deliver; zero: none is known yet.
	expected wire.StreamPosition
}

// observe records a position of the peer, and returns the sequence number of the next publication to deliver.
func (s *stream) observe(position wire.StreamPosition) (expected uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observeLocked(position)
	return s.expected.Sequence
}

func (s *stream) observeLocked(position wire.StreamPosition) {
	switch {
	case s.expected.Sequence == 0:
		s.expected = position
	case position.Boot > s.expected.Boot:
		s.expected = wire.StreamPosition{Boot: position.Boot, Sequence: 1}
	}
}

// deliver passes a publication to the subscribers, unless it is a duplicate or follows a gap.
func (s *stream) deliver(m *wire.Publication) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isNumbered := m.Position.Sequence != 0; isNumbered {
		s.observeLocked(m.Position)
		if m.Position != s.expected {
			return
		}
		s.expected.Sequence++
	}
	kind, valid := subscribedKind(m.Kind)
	if valid {
		s.hub.publish(kind, string(m.Channel), m.Data, Kind(m.Kind) == keyEvent)
	}
}

// skip gives up on lost publications, and notifies the subscribers that have missed one.
func (s *stream) skip(m *wire.PublicationsLost) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observeLocked(m.Next)
	if m.Next.Boot != s.expected.Boot || m.Next.Sequence <= s.expected.Sequence {
		return
	}
	s.expected = m.Next
	if len(m.Channels) == 0 {
		s.hub.reportLossToAll()
	}
	for _, c := range m.Channels {
		kind, valid := subscribedKind(c.Kind)
		if valid {
			s.hub.reportLoss(kind, c.Name)
		}
	}
}
