package server

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
)

const (
	// maxPushedBytes is how many bytes of messages may wait for a subscriber that does not read. Beyond it the
	// connection is closed, like client-output-buffer-limit does in Redis.
	maxPushedBytes = 32 << 20
	// maxTotalPushedBytes is the same limit for all subscribers of a port together. A message counts once for each
	// subscriber, although they share its memory.
	maxTotalPushedBytes = 512 << 20
	// maxQueuedReplyBytes is how full the queue may be before the connection's own replies wait for room.
	maxQueuedReplyBytes = 1 << 20
	// maxPushWriteBytes is how much one write sends, unless a single message is larger.
	maxPushWriteBytes = 64 << 10
)

var errSubscriberGone = errors.New("the connection of a subscriber is closed")

// subscriber sends a connection its messages and its own replies, in the right order. It has a goroutine for writing,
// because the connection's goroutine waits for commands.
type subscriber struct {
	conn *conn
	// names are the subscriptions. They belong to the connection's goroutine.
	names [channels.KindCount]map[string]struct{}
	count [channels.KindCount]atomic.Int64 // of names
	// unannounced is set if names has changed since the last reply. It belongs to the connection's goroutine.
	unannounced bool

	mu      sync.Mutex
	changed *sync.Cond
	queue   [][]byte
	queued  int // bytes
	// held collects messages while holding is set: from SUBSCRIBE until its reply is in the queue.
	held    [][]byte
	holding bool
	// pinned keeps replies from releasing the held messages, while further replies to what was executed are to follow.
	pinned  bool
	closed  bool
	writing bool
	// protocol is that of the connection.
	protocol int
	// user is the connection's user as of the map with this epoch; nil: the user was removed.
	user  *access.User
	epoch katakv.Epoch
	// deleted distinguishes a removed user from a client that has signed out.
	deleted bool
}

// ensureSubscriber returns the connection's subscriber, and starts it if there is none.
func (c *conn) ensureSubscriber() *subscriber {
	if c.subscriber != nil {
		return c.subscriber
	}
	s := &subscriber{conn: c, protocol: c.protocol, user: c.identity.user}
	s.changed = sync.NewCond(&s.mu)
	for kind := range s.names {
		s.names[kind] = make(map[string]struct{})
	}
	c.server.group.Go(s.send)
	c.subscriber = s
	c.withInfo(func(info *connInfo) { info.subscriber = s })
	return s
}

// total returns the number of subscriptions: of shard channels, or of channels and patterns together.
func (s *subscriber) total(kind channels.Kind) int {
	if kind == channels.ShardChannel {
		return len(s.names[kind])
	}
	return len(s.names[channels.Channel]) + len(s.names[channels.Pattern])
}

// subscribed reports whether the connection has any subscription.
func (s *subscriber) subscribed() bool {
	return s != nil && s.total(channels.Channel)+s.total(channels.ShardChannel) > 0
}

// Push implements [channels.Subscriber].
func (s *subscriber) Push(m *channels.Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := m.Encoded(s.protocol, func(m *channels.Message) []byte { return encodeMessage(s.protocol, m) })
	if s.closed || !s.mayReceiveLocked(m) {
		return false
	}
	return s.pushLocked(data)
}

// pushLocked queues a message, or closes the connection if too many wait.
func (s *subscriber) pushLocked(data []byte) bool {
	if s.queued+len(data) > maxPushedBytes || s.conn.server.pushed.Load() > maxTotalPushedBytes {
		s.conn.server.config.Logger.Warn("closed a subscriber or monitor that does not read",
			"client", s.conn.net.RemoteAddr().String(), "bytes", s.queued)
		s.closeLocked()
		return false
	}
	if s.holding {
		s.held = append(s.held, data)
	} else {
		s.queue = append(s.queue, data)
	}
	s.accountLocked(len(data))
	s.changed.Broadcast()
	return true
}

// mayReceiveLocked checks whether the user may still subscribe to the message's channel or pattern, since permissions
// may have changed. If not, it closes the connection.
func (s *subscriber) mayReceiveLocked(message *channels.Message) bool {
	s.refreshUserLocked()
	name := message.Channel
	if message.Kind == channels.Pattern {
		name = message.Pattern
	}
	if s.user == nil ||
		!s.user.HasFullAccess() && !s.user.MaySubscribe([]byte(name), message.Kind == channels.Pattern) {
		s.closeLocked()
		return false
	}
	return true
}

// refreshUserLocked reads the user's current permissions. It returns false if the node has no cluster yet.
func (s *subscriber) refreshUserLocked() bool {
	m := s.conn.server.config.Backend.Topology().Map
	if m != nil && m.Epoch != s.epoch {
		s.epoch = m.Epoch
		if s.user != nil {
			s.user = s.conn.server.auth.Users(m).Current(s.user)
			s.deleted = s.user == nil
		}
	}
	return m != nil
}

// update records a new user or protocol of the connection.
func (s *subscriber) update(user *access.User, protocol int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.user, s.protocol = user, protocol
	s.epoch, s.deleted = 0, false // user may be from an older map than the last one seen here
}

// accountLocked adds to the number of waiting bytes, or subtracts from it.
func (s *subscriber) accountLocked(bytes int) {
	s.queued += bytes
	s.conn.server.pushed.Add(int64(bytes))
}

// reply queues replies, followed by the messages held since the first of them was written. It waits while the queue is
// full.
func (s *subscriber) reply(replies []byte) error {
	if s.unannounced { // a confirmed subscription counts on every node; waiting here costs a pipeline one round trip
		s.unannounced = false
		s.conn.server.config.Backend.Channels().AwaitAnnounced()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.queued > maxQueuedReplyBytes && len(s.queue) > 0 && !s.closed { // held messages wait for this reply
		s.changed.Wait()
	}
	if s.closed {
		return errSubscriberGone
	}
	if len(replies) > 0 {
		s.queue = append(s.queue, append([]byte(nil), replies...))
		s.accountLocked(len(replies))
	}
	if !s.pinned {
		s.queue, s.held, s.holding = append(s.queue, s.held...), nil, false
	}
	s.changed.Broadcast()
	return nil
}

// hold keeps further messages back until after the next reply.
func (s *subscriber) hold() {
	s.mu.Lock()
	s.holding = true
	s.mu.Unlock()
}

// pin keeps further messages back until after the next reply that follows pin(false).
func (s *subscriber) pin(on bool) {
	s.mu.Lock()
	s.holding, s.pinned = true, on
	s.mu.Unlock()
}

// send writes the queue until the subscriber is closed. It has a goroutine of its own, so that a slow client delays no
// publisher.
func (s *subscriber) send() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var piece []byte
	for {
		for len(s.queue) == 0 && !s.closed {
			s.changed.Wait()
		}
		if s.closed {
			return
		}
		piece = append(piece[:0], s.queue[0]...)
		n := 1
		for n < len(s.queue) && len(piece)+len(s.queue[n]) <= maxPushWriteBytes {
			piece = append(piece, s.queue[n]...)
			n++
		}
		clear(s.queue[:n])
		if s.queue = s.queue[n:]; len(s.queue) == 0 {
			s.queue = nil
		}
		s.writing = true
		s.mu.Unlock()
		err := s.conn.net.WriteWithin(s.conn.server.config.WriteTimeout, piece)
		s.conn.server.recorder.CountSent(len(piece))
		s.mu.Lock()
		s.writing = false
		if !s.closed { // closing has released all bytes
			s.accountLocked(-len(piece))
		}
		s.changed.Broadcast()
		if err != nil {
			s.closeLocked()
			return
		}
		if cap(piece) > maxPushWriteBytes {
			piece = nil
		}
	}
}

// closeLocked discards the queue and closes the connection.
func (s *subscriber) closeLocked() {
	if !s.closed {
		s.closed = true
		s.accountLocked(-s.queued)
		s.queue, s.held = nil, nil
		s.changed.Broadcast()
		s.conn.abort()
	}
}

// finish ends all subscriptions, and waits up to lingerTimeout until the queue is sent.
func (s *subscriber) finish() {
	for kind := range s.names {
		for name := range s.names[kind] {
			s.conn.server.config.Backend.Channels().Unsubscribe(channels.Kind(kind), name, s)
		}
		s.names[kind] = nil
	}
	patience, settled := context.WithTimeout(context.Background(), lingerTimeout)
	defer settled()
	defer context.AfterFunc(patience, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.closeLocked()
	})()
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.closed && (len(s.queue) > 0 || s.writing) {
		s.changed.Wait()
	}
	if !s.closed {
		s.closed = true
		s.accountLocked(-s.queued)
		s.changed.Broadcast()
	}
}

// encodeMessage encodes a message for subscribers with this protocol.
func encodeMessage(protocol int, m *channels.Message) []byte {
	w := resp.NewWriter(nil, protocol)
	parts := 3
	if m.Kind == channels.Pattern {
		parts++
	}
	w.PushHeader(parts)
	w.BulkString([...]string{"message", "smessage", "pmessage"}[m.Kind])
	if m.Kind == channels.Pattern {
		w.BulkString(m.Pattern)
	}
	w.BulkString(m.Channel)
	w.Bulk(m.Data)
	return w.Bytes()
}
