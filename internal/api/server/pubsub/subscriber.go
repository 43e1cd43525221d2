package pubsub

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/channels"
)

const (
	// maxPushedBytes is how many bytes of messages may wait for a subscriber that does not read. Beyond it the
	// connection is closed, like client-output-buffer-limit does in Redis.
	maxPushedBytes = 32 << 20
	// maxTotalPushedBytes is the same limit for all subscribers of a port together. A message counts once for each
	// subscriber, although they share its memory.
	maxTotalPushedBytes = 512 << 20
	// maxPushWriteBytes is how much one write sends, unless a single message is larger.
	maxPushWriteBytes = 64 << 10
)

var errSubscriberGone = errors.New("the connection of a subscriber is closed")

// subscriber sends a connection its messages and its own replies, in the right order. It has a goroutine for writing,
// because the connection's goroutine waits for commands.
type subscriber struct {
	port *Port
	net  *socket.Conn
	// names are the subscriptions. Only the connection's goroutine changes them, and holds mu meanwhile.
	names [channels.KindCount]map[string]struct{}
	count [channels.KindCount]atomic.Int64 // of names
	// unannounced is set if names has changed since the last reply, which makes the next reply wait until the other
	// nodes know of the change. It belongs to the connection's goroutine.
	unannounced bool

	mu      sync.Mutex
	changed *sync.Cond
	queue   [][]byte
	queued  int // bytes
	// held collects messages while holding is set: from SUBSCRIBE until its reply is in the queue.
	held    [][]byte
	holding bool
	// publishing is like holding, for a command that may publish to its own connection; see [Client.MessagesDue].
	publishing bool
	// pinned keeps Reply from releasing the held messages, because more replies of the same batch will follow.
	pinned  bool
	closed  bool
	writing bool
	// reset is the error of the write that has found the connection reset by the client.
	reset error
	// protocol is that of the connection.
	protocol int
	// user is the connection's user as of the map with this epoch; nil: the user was removed.
	user  *access.User
	epoch katakv.Epoch
	// deleted distinguishes a removed user from a client that is not authenticated.
	deleted bool
}

// Push queues a published message for this connection without blocking, and reports whether it will be sent. The
// encoding is cached in the message, and shared by all subscribers with the same RESP version. Push implements
// [channels.Subscriber].
func (s *subscriber) Push(m *channels.Message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	data := m.Encoded(s.protocol, func(m *channels.Message) []byte { return encodeMessage(s.protocol, m) })
	if s.closed || !s.mayReceiveLocked(m) {
		return false
	}
	return s.pushLocked(data)
}

// pushLocked queues an encoded message for the connection's writer goroutine, and reports whether it did. Publishers
// must never block. So if too many bytes wait, for this connection or for the whole port, it closes the connection
// instead. While holding or publishing is set, the message is kept aside, because it must follow a reply that is not
// queued yet.
func (s *subscriber) pushLocked(data []byte) bool {
	if s.queued+len(data) > maxPushedBytes || s.port.pushed.Load() > maxTotalPushedBytes {
		s.recordRefusal(errSlowSubscriber)
		s.closeLocked()
		return false
	}
	if s.holding || s.publishing {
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

// refreshUserLocked reloads the connection's user if the cluster map has changed, so that ACL changes also apply to a
// connection that only receives messages. s.user becomes nil if the user was deleted. It returns false if the node has
// no cluster map yet.
func (s *subscriber) refreshUserLocked() bool {
	m := s.port.Backend.Topology().Map
	if m != nil && m.Epoch != s.epoch {
		s.epoch = m.Epoch
		if s.user != nil {
			s.user = s.port.Auth.Users(m).Current(s.user)
			s.deleted = s.user == nil
		}
	}
	return m != nil
}

// setSubscribed adds a name to the subscriptions, or removes it.
func (s *subscriber) setSubscribed(kind channels.Kind, name string, subscribed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if subscribed {
		s.names[kind][name] = struct{}{}
	} else {
		delete(s.names[kind], name)
	}
	s.count[kind].Store(int64(len(s.names[kind])))
}

// hasForbiddenNameLocked reports whether the user has lost the permission for one of the subscriptions.
func (s *subscriber) hasForbiddenNameLocked() bool {
	if s.user == nil || s.user.HasFullAccess() {
		return false
	}
	for kind, names := range s.names {
		for name := range names {
			if !s.user.MaySubscribe([]byte(name), channels.Kind(kind) == channels.Pattern) {
				return true
			}
		}
	}
	return false
}

// accountLocked adds to the number of waiting bytes, or subtracts from it.
func (s *subscriber) accountLocked(bytes int) {
	s.queued += bytes
	s.port.pushed.Add(int64(bytes))
}

// IsFull reports whether the connection must call AwaitCapacity before Reply. The client must be active.
func (c *Client) IsFull() bool {
	s := c.subscriber.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isFullLocked()
}

// AwaitCapacity waits until the client has read enough of its queue, or the connection is closed.
func (c *Client) AwaitCapacity() {
	s := c.subscriber.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.isFullLocked() {
		s.changed.Wait()
	}
}

func (s *subscriber) isFullLocked() bool {
	// s.queued includes the held messages, which only a reply can release. So waiting with an empty queue could
	// deadlock.
	return s.queued > s.port.QueuedReplyBytes && len(s.queue) > 0 && !s.closed
}

// Reply queues a copy of encoded command replies on a connection that also receives push messages, so that both reach
// the client in order. Messages that Hold has kept back are queued after the replies, unless Pin is in force. Reply
// fails if the connection is closed. The client must be active.
func (c *Client) Reply(replies []byte) error {
	s := c.subscriber.Load()
	// Once a subscription is confirmed, PUBLISH on every node must count it. Waiting for the other nodes here, and not
	// in each SUBSCRIBE, costs a pipeline only one round trip.
	c.awaitAnnounced()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return cmp.Or(s.reset, errSubscriberGone)
	}
	if len(replies) > 0 {
		s.queue = append(s.queue, append([]byte(nil), replies...))
		s.accountLocked(len(replies))
	}
	if !s.pinned {
		s.queue = append(s.queue, s.held...)
		s.held, s.holding, s.publishing = nil, false, false
	}
	s.changed.Broadcast()
	return nil
}

// Hold keeps further push messages back until the next reply is queued, so that they cannot overtake it. The client
// must be active.
func (c *Client) Hold() {
	s := c.subscriber.Load()
	s.mu.Lock()
	s.holding = true
	s.mu.Unlock()
}

// holdOwnMessages must precede anything that publishes for this connection. As in Redis, the messages that a client
// receives from itself follow the reply to the command that has published them, which may be EXEC or a script.
func (c *Client) holdOwnMessages() {
	if !c.Subscribed() {
		return
	}
	s := c.subscriber.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publishing = true
}

// MessagesDue reports whether the client has published, and messages now wait for its replies. The connection must then
// pass its replies so far to Reply, or those of later commands would overtake the messages.
//
// The connection asks after each complete reply, and before each command that may change its subscriptions or protocol.
// While Pin is in force, no messages are due.
func (c *Client) MessagesDue() bool { return c.Active() && c.messagesDue() }

func (c *Client) messagesDue() bool {
	s := c.subscriber.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.held) == 0 {
		s.publishing = false // it has published only to others, so later messages need not wait
	}
	return s.publishing && !s.pinned
}

// Pin is like Hold for a batch whose replies are queued in several steps. It keeps further push messages back until the
// first reply after Pin(false) is queued. It returns the previous setting. The client must be active.
func (c *Client) Pin(on bool) (before bool) {
	s := c.subscriber.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	before, s.holding, s.pinned = s.pinned, true, on
	return before
}

// send writes the queued messages and replies to the socket until the subscriber is closed. It combines small ones into
// one write, and releases the lock while it writes. It runs on a goroutine of its own, so that a slow client delays no
// publisher. A failed write ends the output.
func (s *subscriber) send() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var chunk []byte
	for {
		for len(s.queue) == 0 && !s.closed {
			s.changed.Wait()
		}
		if s.closed {
			return
		}
		chunk = append(chunk[:0], s.queue[0]...)
		n := 1
		for n < len(s.queue) && len(chunk)+len(s.queue[n]) <= maxPushWriteBytes {
			chunk = append(chunk, s.queue[n]...)
			n++
		}
		clear(s.queue[:n])
		if s.queue = s.queue[n:]; len(s.queue) == 0 {
			s.queue = nil
		}
		s.writing = true
		s.mu.Unlock()
		err := s.net.WriteWithin(s.port.WriteTimeout, chunk)
		s.port.CountSent(len(chunk))
		if failure, ok := errors.AsType[timeoutError](err); ok && failure.Timeout() {
			s.recordRefusal(errSlowSubscriber)
		}
		s.mu.Lock()
		s.writing = false
		if !s.closed { // closing has released all bytes
			s.accountLocked(-len(chunk))
		}
		s.changed.Broadcast()
		if socket.IsReset(err) { // the socket stays open, because it may still have commands
			s.reset = err
			s.discardLocked()
			return
		}
		if err != nil {
			s.closeLocked()
			return
		}
		// An idle connection must not retain the buffer of a large message.
		if cap(chunk) > maxPushWriteBytes {
			chunk = nil
		}
	}
}

// closeLocked discards the queue and closes the connection.
func (s *subscriber) closeLocked() {
	if !s.closed {
		s.discardLocked()
		_ = s.net.Close()
	}
}

// discardLocked discards the queue and all further output.
func (s *subscriber) discardLocked() {
	if !s.closed {
		s.closed = true
		s.accountLocked(-s.queued)
		s.queue, s.held = nil, nil
		s.changed.Broadcast()
	}
}

// finish shuts the subscriber down when its connection ends. It waits until the queue is written to the socket, and
// then marks the subscriber as closed, which ends the writer goroutine.
func (s *subscriber) finish(timeout time.Duration) {
	// A sync.Cond cannot wait with a timeout. So a callback closes the connection when the timeout passes, which
	// discards the queue and ends the wait below.
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.closeLocked()
	})()
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.closed && (len(s.queue) > 0 || s.writing) {
		s.changed.Wait()
	}
	s.discardLocked()
}

// encodeMessage encodes a published message as subscribers with this RESP version receive it: its type, the matching
// pattern for a pattern subscription, the channel and the payload.
func encodeMessage(protocol int, m *channels.Message) []byte {
	w := resp.NewWriter(nil, protocol)
	elements := 3
	if m.Kind == channels.Pattern {
		elements++
	}
	w.PushHeader(elements)
	w.BulkString([...]string{"message", "smessage", "pmessage"}[m.Kind])
	if m.Kind == channels.Pattern {
		w.BulkString(m.Pattern)
	}
	w.BulkString(m.Channel)
	w.Bulk(m.Data)
	return w.Bytes()
}

// userDeletedLocked reports whether the subscriber's user was deleted.
func (s *subscriber) userDeletedLocked() bool {
	s.refreshUserLocked()
	return s.deleted
}
