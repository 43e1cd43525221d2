package pubsub

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/socket"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/refusals"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
)

// Backend is the node as this package uses it.
type Backend interface {
	Run(ctx context.Context, batch router.Batch)
	// Topology returns the node's present view of the cluster. It is never nil.
	Topology() *router.Topology
	// Channels returns the subscriptions of this node's clients, on all its ports.
	Channels() *channels.Hub
	// Publish sends a message to the subscribers on all nodes, and returns how many this node has. It keeps the slices.
	Publish(kind channels.Kind, channel, data []byte) int
	// AwaitDelivery waits briefly until other nodes have passed the published messages to their subscribers.
	AwaitDelivery(ctx context.Context, audience channels.Audience)
	// Subscriptions returns what clients of all nodes subscribe to, and how many do: for the given names, or for all
	// names that match the pattern.
	Subscriptions(ctx context.Context, kind channels.Kind, pattern []byte, names [][]byte) map[string]int
	// Tracking returns the table of keys that clients may have in their caches. StartTracking makes the leaders of all
	// shards report the keys that they write to that table.
	Tracking() *tracking.Table
	StartTracking(ctx context.Context)
}

// Port is what the clients of one Redis port share.
type Port struct {
	Context      context.Context // ends when the port stops
	Group        *sync.WaitGroup // runs the goroutines that write
	Backend      Backend
	Auth         *auth.Authenticator
	Activity     *activity.Hub
	Scope        activity.Scope
	Refusals     *refusals.Recorder
	Budget       *Budget
	WriteTimeout time.Duration
	// Clustered is set on the cluster port, whose clients subscribe to the keyspace events of each node.
	Clustered bool
	CountSent func(bytes int)
	// CountOverLimit counts a connection that is closed for its backlog.
	CountOverLimit func()
	// QueuedReplyBytes is how full a client's queue may be before its own replies wait for capacity.
	QueuedReplyBytes int
	// Find returns this node's client with an id, or nil. Locate asks the other nodes, and returns the one that has the
	// client, or zero.
	Find   func(id uint64) *Client
	Locate func(id uint64) katakv.NodeID

	relays relays
}

// Client is the state of pub/sub, CLIENT TRACKING and MONITOR of one connection.
type Client struct {
	port     *Port
	net      *socket.Conn
	user     *access.User
	protocol int
	// audience has the other nodes with subscribers for what the connection has published since its last reply.
	audience channels.Audience
	// Each of these is nil until a command needs it. Only the connection's goroutine stores them.
	subscriber atomic.Pointer[subscriber]
	tracking   atomic.Pointer[tracker]
	monitor    atomic.Pointer[monitor]

	// isTarget is set once a REDIRECT has named this client, and missed if an invalidation has found no subscriber.
	isTarget, missed atomic.Bool
	wake             func()
	// unsubscribesAtClose is set by [Client.UnsubscribeAtClose].
	unsubscribesAtClose atomic.Bool
}

// Handlers has the commands that need nothing else of the connection.
var Handlers = control.Handlers[*Client]{
	"pubsub|channels":      (*Client).pubsubChannels,
	"pubsub|shardchannels": (*Client).pubsubChannels,
	"pubsub|numsub":        (*Client).pubsubNumSub,
	"pubsub|shardnumsub":   (*Client).pubsubNumSub,
	"pubsub|numpat":        (*Client).pubsubNumPat,
	"client|getredir":      (*Client).clientGetRedir,
	"client|trackinginfo":  (*Client).clientTrackingInfo,
	"client|tracking":      (*Client).clientTracking,
	"client|caching":       (*Client).clientCaching,
	"monitor":              (*Client).startMonitor,
}

// NewClient returns the state of a new connection. wake asks its goroutine to call [Client.AcceptRedirects].
func (p *Port) NewClient(conn *socket.Conn, wake func()) *Client {
	return &Client{port: p, net: conn, protocol: resp.Protocol2, wake: wake}
}

// AcceptRedirects creates the message queue if another client redirects its invalidations to this one. The connection's
// goroutine calls it between replies, which a message must not interrupt.
func (c *Client) AcceptRedirects() {
	if c.isTarget.Load() {
		c.ensureSubscriber()
	}
}

// becomeTarget prepares the client for the invalidations that another one redirects to it.
func (c *Client) becomeTarget() {
	if c.Active() {
		return
	}
	wasTarget := c.isTarget.Swap(true)
	if !wasTarget {
		c.wake()
	}
}

// pushRedirected passes an invalidation to the target of a REDIRECT, and reports whether that is still connected. A
// target without a queue gets an invalidation of all keys once it has one.
func (c *Client) pushRedirected(keys []string) bool {
	if !c.Active() {
		c.missed.Store(true) // before the load below, in case the queue appears meanwhile
	}
	s := c.subscriber.Load()
	return s == nil || s.pushInvalidation(keys, true)
}

// ensureSubscriber returns the connection's subscriber: the output queue that orders its replies with pub/sub messages,
// invalidations and MONITOR lines. The first call creates the queue and starts the goroutine that writes it to the
// socket, so ordinary connections pay for neither.
func (c *Client) ensureSubscriber() *subscriber {
	if s := c.subscriber.Load(); s != nil {
		return s
	}
	s := &subscriber{port: c.port, net: c.net, protocol: c.protocol, user: c.user}
	s.changed = sync.NewCond(&s.mu)
	for kind := range s.names {
		s.names[kind] = make(map[string]struct{})
	}
	c.port.Budget.add(s)
	c.port.Group.Go(s.send)
	if c.subscriber.Store(s); c.missed.Load() {
		s.pushInvalidation(nil, true)
	}
	return s
}

// Update records the connection's user and RESP version after either has changed. The subscriber has its own copy of
// both, because other goroutines use them to authorize and encode messages.
func (c *Client) Update(user *access.User, protocol int) {
	c.user, c.protocol = user, protocol
	if s := c.subscriber.Load(); s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.user = user
		s.setProtocolLocked(protocol)
		s.epoch, s.deleted = 0, false // forces a refresh, since user may be from an older cluster map
	}
}

// Active reports whether the connection has a queue for messages. From then on, it must send replies with Reply.
func (c *Client) Active() bool { return c.subscriber.Load() != nil }

// Monitoring reports whether MONITOR is on.
func (c *Client) Monitoring() bool { return c.monitor.Load() != nil }

// Subscriptions returns the number of subscriptions of a kind.
func (c *Client) Subscriptions(kind channels.Kind) int64 {
	if s := c.subscriber.Load(); s != nil {
		return s.count[kind].Load()
	}
	return 0
}

// Subscribed reports whether the connection has any subscription.
func (c *Client) Subscribed() bool {
	return c.Active() && c.subscriber.Load().subscriptions() > 0
}

// Queued returns how many messages and replies wait to be sent to the connection, and their bytes. It includes the
// messages that are held back until the next reply.
func (c *Client) Queued() (number int, bytes int64) {
	s := c.subscriber.Load()
	if s == nil {
		return 0, 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.queue) + len(s.held), s.queuedLocked()
}

// Revoked reports whether the connection has a message queue, and its ACL user was deleted or has lost the permission
// for a subscription. Such a connection may never send another command, so the server cannot rely on checking then.
func (c *Client) Revoked() bool {
	s := c.subscriber.Load()
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.userDeletedLocked() || s.hasForbiddenNameLocked()
}

// Reset ends MONITOR, CLIENT TRACKING and all subscriptions of the connection, for RESET and when it closes. The
// message queue and its goroutine remain until Close.
func (c *Client) Reset() {
	s := c.subscriber.Load()
	if s == nil {
		return
	}
	c.stopMonitor()
	c.stopTracking()
	for kind, names := range s.names {
		for name := range names {
			c.port.Backend.Channels().Unsubscribe(channels.Kind(kind), name, s)
			s.setSubscribed(channels.Kind(kind), name, false)
			s.unannounced = true // as for UNSUBSCRIBE
		}
	}
}

// Close resets the client, and waits up to timeout until its queue is sent. It may be called twice.
func (c *Client) Close(timeout time.Duration) {
	// The target cannot tell whether this node is stopping, which in Redis would disconnect it too.
	if t := c.tracking.Load(); t != nil && t.relay != nil {
		t.relay.push(t, nil)
	}
	if s := c.subscriber.Load(); s != nil {
		if c.unsubscribesAtClose.Load() {
			c.endShardChannels(s)
		}
		c.Reset()
		s.finish(timeout)
	}
}
