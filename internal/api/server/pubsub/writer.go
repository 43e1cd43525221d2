package pubsub

import (
	"errors"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
)

const (
	// maxCombinedBytes is how much output is copied together for one write. A larger push is written without a copy.
	maxCombinedBytes = 64 << 10
	// maxTimedBytes is how much a client must accept within [Port.WriteTimeout], as on other connections.
	maxTimedBytes = 256 << 10
)

// combineBuffers spares idle connections a buffer of their own.
var combineBuffers = sync.Pool{New: func() any { return new([]byte) }}

// send writes the queued messages and replies to the socket until the subscriber is closed, and releases the lock while
// it writes. It runs on a goroutine of its own, so that a slow client delays no publisher. A failed write ends the
// output.
func (s *subscriber) send() {
	defer s.port.Budget.remove(s)
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		for len(s.queue) == 0 && !s.closed {
			s.changed.Wait()
		}
		if s.closed {
			return
		}
		batch := s.takeBatchLocked()
		s.mu.Unlock()
		err := s.writeBatch(batch)
		if failure, ok := errors.AsType[timeoutError](err); ok && failure.Timeout() {
			s.recordRefusal(errStalledSubscriber)
		}
		s.mu.Lock()
		s.releaseLocked(s.writing) // nil if the subscriber was closed meanwhile
		s.writing = nil
		clear(batch)
		s.changed.Broadcast()
		if socket.IsReset(err) { // the socket stays open, because it may still have commands
			s.reset = err
			s.discardLocked()
		} else if err != nil {
			s.closeLocked()
		}
	}
}

// takeBatchLocked moves the outputs for one write from the queue to s.writing.
func (s *subscriber) takeBatchLocked() []*output {
	n, size, most := 1, s.queue[0].size(), s.port.Budget.combinedBytes()
	for n < len(s.queue) && size+s.queue[n].size() <= most {
		size += s.queue[n].size()
		n++
	}
	s.writing, s.queue = s.queue[:n], s.queue[n:]
	if len(s.queue) == 0 {
		s.queue = nil
	}
	return s.writing
}

func (s *subscriber) writeBatch(batch []*output) error {
	first := batch[0]
	needsNoCopy := len(batch) == 1 && (first.tail == nil || first.size() > s.port.Budget.combinedBytes())
	if needsNoCopy {
		for part := first; part != nil; part = part.tail {
			if err := s.write(part.data); err != nil {
				return err
			}
		}
		return nil
	}
	buffer := combineBuffers.Get().(*[]byte)
	defer combineBuffers.Put(buffer)
	*buffer = (*buffer)[:0]
	for _, o := range batch {
		*buffer = o.appendTo(*buffer)
	}
	return s.write(*buffer)
}

// write writes all of data. It pays for a deadline only if the socket's buffer is full.
func (s *subscriber) write(data []byte) error {
	s.port.CountSent(len(data))
	for {
		data = data[s.net.WriteNow(data):]
		piece := data[:min(len(data), maxTimedBytes)]
		if len(piece) == 0 {
			return nil
		}
		s.setBlocked(true)
		_, err := s.net.Conn.Write(piece)
		s.setBlocked(false)
		if err != nil {
			return err
		}
		data = data[len(piece):]
	}
}

func (s *subscriber) setBlocked(blocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked = blocked
	s.updateDeadlineLocked()
}

// updateDeadlineLocked limits the time of a blocked write while replies wait, for whose memory no connection is closed.
// As in Redis, a client that only receives pushes may pause for as long as its backlog is within the limits.
func (s *subscriber) updateDeadlineLocked() {
	needed := s.blocked && (s.replyBytes > 0 || s.awaitsCapacity)
	if needed == s.hasDeadline {
		return
	}
	s.hasDeadline = needed
	var deadline time.Time
	if needed {
		deadline = clock.Wall().Add(s.port.WriteTimeout)
	}
	_ = s.net.SetWriteDeadline(deadline) // it fails only if the connection is closed, and then so does the write
}
