package pubsub

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/channels"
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
	// writing has the outputs that the writer goroutine has taken from queue.
	queue, writing []*output
	// pushBytes and replyBytes are the sizes of the outputs in queue, writing and held. The budget reads the
	// first without the lock.
	pushBytes  atomic.Int64
	replyBytes int
	// softDeadline is when a backlog that stays above the soft limit closes the connection; zero: it is not above.
	softDeadline time.Duration
	// held collects messages while holding is set: from SUBSCRIBE until its reply is in the queue.
	held    []*output
	holding bool
	// publishing is like holding, for a command that may publish to its own connection; see [Client.MessagesDue].
	publishing bool
	// pinned keeps Reply from releasing the held messages, because more replies of the same batch will follow.
	pinned bool
	closed bool
	// blocked is set while a write waits for the client, and awaitsCapacity while a reply waits to be queued.
	blocked, awaitsCapacity, hasDeadline bool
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

// Push queues a published message for this connection without blocking, and reports whether it will be sent. It
// implements [channels.Subscriber].
func (s *subscriber) Push(m *channels.Message) bool {
	if m.IsPeerEvent && s.port.Clustered {
		return false
	}
	defer s.port.Budget.enforce()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || !s.mayReceiveLocked(m) {
		return false
	}
	push := pushOf(m, s.protocol)
	admitted := s.admitLocked(push.size())
	if admitted {
		s.enqueueLocked(push)
	}
	return admitted
}

// Lost closes the connection, so that the client knows that it has missed messages. It implements
// [channels.Subscriber].
func (s *subscriber) Lost() { s.closeFor(errLostMessages) }

// pushLocked is Push for an encoded invalidation or line of MONITOR. The caller must enforce the budget after it has
// released the lock.
func (s *subscriber) pushLocked(data []byte) bool {
	admitted := s.admitLocked(len(data))
	if admitted {
		s.enqueueLocked(s.port.Budget.intern(data))
	}
	return admitted
}

// admitLocked reports whether client-output-buffer-limit allows a further push of this size. Publishers must never
// block, so otherwise it closes the connection.
func (s *subscriber) admitLocked(size int) bool {
	class := parameters.NormalClients
	if s.subscriptions() > 0 {
		class = parameters.PubSubClients
	}
	limit, before := &s.port.Budget.limits.Load()[class], s.pushBytes.Load()
	backlog := before + int64(size)
	exceeded := limit.HardBytes > 0 && backlog > limit.HardBytes
	switch {
	case limit.SoftBytes == 0 || backlog <= limit.SoftBytes:
		s.softDeadline = 0
	case s.softDeadline == 0 || before <= limit.SoftBytes:
		s.softDeadline = clock.Monotonic() + time.Duration(limit.SoftSeconds)*time.Second
	case clock.Monotonic() > s.softDeadline:
		exceeded = true
	}
	if exceeded {
		s.closeForLocked(errOutputLimit)
	}
	return !exceeded
}

// enqueueLocked queues a push for the connection's writer goroutine. While holding or publishing is set, the push is
// kept aside, because it must follow a reply that is not queued yet.
func (s *subscriber) enqueueLocked(push *output) {
	if s.holding || s.publishing {
		s.held = append(s.held, push)
	} else {
		s.queue = append(s.queue, push)
	}
	s.pushBytes.Add(int64(push.size()))
	s.port.Budget.hold(push)
	s.changed.Broadcast()
}

// subscriptions returns the number of subscriptions of all kinds.
func (s *subscriber) subscriptions() int64 {
	return s.count[channels.Channel].Load() + s.count[channels.Pattern].Load() + s.count[channels.ShardChannel].Load()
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

// releaseLocked stops counting outputs that were written or discarded.
func (s *subscriber) releaseLocked(outputs []*output) {
	for _, o := range outputs {
		if o.isReply {
			s.replyBytes -= o.size()
			s.port.Budget.replyBytes.Add(-int64(o.size()))
		} else {
			s.pushBytes.Add(-int64(o.size()))
			s.port.Budget.release(o)
		}
	}
}

// queuedLocked returns the bytes of all pushes and replies that are not written yet.
func (s *subscriber) queuedLocked() int64 { return s.pushBytes.Load() + int64(s.replyBytes) }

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
	s.awaitsCapacity = true
	s.updateDeadlineLocked()
	for s.isFullLocked() {
		s.changed.Wait()
	}
	s.awaitsCapacity = false
}

func (s *subscriber) isFullLocked() bool {
	// The bytes include the held messages, which only a reply can release. So waiting with an empty queue could
	// deadlock.
	holdsMuch := s.queuedLocked() > int64(s.port.QueuedReplyBytes) || s.replyBytes > 0 && s.port.Budget.hasManyReplies()
	return holdsMuch && len(s.queue) > 0 && !s.closed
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
		s.queue = append(s.queue, &output{data: bytes.Clone(replies), isReply: true})
		s.replyBytes += len(replies)
		s.port.Budget.replyBytes.Add(int64(len(replies)))
		s.updateDeadlineLocked()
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

// closeLocked discards the queue and closes the connection.
func (s *subscriber) closeLocked() {
	if !s.closed {
		s.discardLocked()
		// Close waits for the connection's socket callback, which may need a lock that the caller holds.
		s.port.Group.Go(func() { _ = s.net.Close() })
	}
}

// discardLocked discards the queue and all further output.
func (s *subscriber) discardLocked() {
	if !s.closed {
		s.closed = true
		s.releaseLocked(s.writing)
		s.releaseLocked(s.queue)
		s.releaseLocked(s.held)
		s.writing, s.queue, s.held = nil, nil, nil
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
	for !s.closed && (len(s.queue) > 0 || len(s.writing) > 0) {
		s.changed.Wait()
	}
	s.discardLocked()
}

// userDeletedLocked reports whether the subscriber's user was deleted.
func (s *subscriber) userDeletedLocked() bool {
	s.refreshUserLocked()
	return s.deleted
}
