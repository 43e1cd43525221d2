package spool

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// pageBytes is what a node sends for one request, and windowPages how many pages of all replies are under way from
	// it. Together they bound the memory of transfers, and the delay of other forwarded requests.
	pageBytes, windowPages = 256 << 10, 4
	// resendInterval is when a page is requested again, because a full queue drops messages.
	resendInterval = time.Second

	// suspicionInterval is how often a transfer checks whether the other node has failed. It adds to the failover time.
	suspicionInterval = resendInterval / 20
)

type pageName struct {
	node   katakv.NodeID
	id     command.SpoolID
	offset uint64
}

// fetch moves a reply from the spool of another node to this one. It returns nil if that fails. If the command is
// repeatable, it does not wait for a suspected node.
func (s *Spool) fetch(node katakv.NodeID, reply command.Spooled, repeatable bool) *buffer {
	defer s.cfg.Send(node, &wire.SpoolPage{ID: reply.ID, Offset: uint64(reply.Bytes)}) // releases the reply
	body := s.newBuffer()
	for body.size < reply.Bytes {
		if !s.fetchPage(pageName{node, reply.ID, uint64(body.size)}, body, repeatable) {
			body.release()
			return nil
		}
	}
	return body
}

// fetchPage appends a page to body, and reports whether it could.
func (s *Spool) fetchPage(name pageName, body *buffer, repeatable bool) bool {
	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.Timeout)
	defer cancel()
	page := make(chan []byte, 1)
	window := s.await(name, page)
	defer s.endAwait(name)
	select {
	case window <- struct{}{}:
		defer func() { <-window }()
	case <-ctx.Done():
		return false
	}
	for waited := time.Duration(0); !repeatable || !s.cfg.Suspected(name.node); waited += suspicionInterval {
		if waited%resendInterval == 0 {
			s.cfg.Send(name.node, &wire.SpoolPage{ID: name.id, Offset: name.offset})
		}
		select {
		case data := <-page:
			return body.write(data) == nil
		case <-clock.After(suspicionInterval):
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// await registers the channel for a page, and returns the window of its node.
func (s *Spool) await(name pageName, page chan<- []byte) (window chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.awaited[name] = page; s.mu.windows[name.node] == nil {
		s.mu.windows[name.node] = make(chan struct{}, windowPages)
	}
	return s.mu.windows[name.node]
}

// endAwait removes and returns the channel for a page, or nil.
func (s *Spool) endAwait(name pageName) chan<- []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	page := s.mu.awaited[name]
	delete(s.mu.awaited, name)
	return page
}

// Receive handles a message of another node. It does not block.
func (s *Spool) Receive(from katakv.NodeID, m *wire.SpoolPage) {
	if len(m.Data) == 0 {
		s.cfg.Go(func() { s.sendPage(from, m.ID, m.Offset) })
	} else if page := s.endAwait(pageName{from, m.ID, m.Offset}); page != nil {
		page <- m.Data
	}
}

// sendPage answers a request for a page. It withdraws the offer meanwhile, so that the reply cannot expire during the
// read. If the reply is gone or unreadable, the other node times out and repeats the command.
func (s *Spool) sendPage(to katakv.NodeID, id command.SpoolID, offset uint64) {
	body := s.take(id)
	if body == nil || offset >= uint64(body.size) {
		body.release()
		return
	}
	data, err := body.read(make([]byte, pageBytes), int(offset))
	if s.offer(id, body); err == nil {
		s.cfg.Send(to, &wire.SpoolPage{ID: id, Offset: offset, Data: data})
	}
}
