package pubsub

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/store/command"
)

// kindOf returns whether a pub/sub command works on patterns (PSUBSCRIBE), shard channels (SSUBSCRIBE, SPUBLISH) or
// ordinary channels.
func kindOf(spec *command.Spec) channels.Kind {
	switch {
	case spec.Flags.Has(command.SpecPatterns):
		return channels.Pattern
	case spec.Flags.Has(command.SpecShardChannels):
		return channels.ShardChannel
	}
	return channels.Channel
}

// Subscribe answers SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. It registers the connection for each channel or pattern, and
// writes one confirmation or error for each. A name that is already subscribed is only confirmed.
func (c *Client) Subscribe(r *control.Request) {
	s, kind := c.ensureSubscriber(), kindOf(r.Spec)
	c.Hold()             // the confirmation must precede the first message
	s.unannounced = true // the reply waits until the other nodes know of the change
	for _, name := range r.Args[1:] {
		if len(name) > katakv.MaxKeyBytes {
			r.Error(errLongChannel)
			continue
		}
		if _, had := s.names[kind][string(name)]; !had {
			if !c.port.Backend.Channels().Subscribe(kind, string(name), s) {
				r.Error(errManySubscriptions)
				continue
			}
			s.setSubscribed(kind, string(name), true)
		}
		c.confirm(r, kind, name)
	}
}

// Unsubscribe answers UNSUBSCRIBE, PUNSUBSCRIBE and SUNSUBSCRIBE, with one confirmation for each name, subscribed or
// not. Without names it ends all subscriptions of the kind.
func (c *Client) Unsubscribe(r *control.Request) {
	s, kind, names := c.subscriber.Load(), kindOf(r.Spec), r.Args[1:]
	if len(names) == 0 && s != nil {
		for _, name := range slices.Sorted(maps.Keys(s.names[kind])) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		// The client expects a reply even if it had no subscription. As in Redis, that confirmation has a null name.
		names = [][]byte{nil}
	}
	for _, name := range names {
		if s != nil {
			if _, had := s.names[kind][string(name)]; had {
				c.port.Backend.Channels().Unsubscribe(kind, string(name), s)
				s.setSubscribed(kind, string(name), false)
				s.unannounced = true // the reply waits until the other nodes know of the change
			}
		}
		c.confirm(r, kind, name)
	}
}

// UnsubscribeAtClose makes Close send SUNSUBSCRIBE for each shard channel. Any goroutine may call it.
func (c *Client) UnsubscribeAtClose() { c.unsubscribesAtClose.Store(true) }

// UnsubscribesAtClose reports whether [Client.UnsubscribeAtClose] was called.
func (c *Client) UnsubscribesAtClose() bool { return c.unsubscribesAtClose.Load() }

// endShardChannels ends the subscriptions to shard channels, and notifies the client as Redis does when a slot moves.
func (c *Client) endShardChannels(s *subscriber) {
	const kind = channels.ShardChannel
	w := resp.NewWriter(nil, c.protocol)
	for _, name := range slices.Sorted(maps.Keys(s.names[kind])) {
		c.port.Backend.Channels().Unsubscribe(kind, name, s)
		s.setSubscribed(kind, name, false)
		w.PushHeader(3)
		w.Strings("sunsubscribe", name)
		w.Int(c.Subscriptions(kind))
	}
	_ = c.Reply(w.Bytes()) // it fails only if the client has gone
}

// confirm writes the confirmation of a subscribe or unsubscribe command for one channel or pattern, with the
// connection's number of subscriptions. A nil name is written as null. As in Redis, channels and patterns are counted
// together, and shard channels separately.
func (c *Client) confirm(r *control.Request, kind channels.Kind, name []byte) {
	r.W.PushHeader(3)
	r.W.BulkString(r.Spec.Name)
	if name == nil {
		r.W.Null()
	} else {
		r.W.Bulk(name)
	}
	if kind == channels.ShardChannel {
		r.W.Int(c.Subscriptions(kind))
	} else {
		r.W.Int(c.Subscriptions(channels.Channel) + c.Subscriptions(channels.Pattern))
	}
}

// awaitAnnounced waits until the subscriber counts include the connection's own changes.
func (c *Client) awaitAnnounced() {
	if s := c.subscriber.Load(); s != nil && s.unannounced {
		s.unannounced = false
		c.port.Backend.Channels().AwaitAnnounced()
	}
}

// PublishLater is Publish for a message that queue keeps back. As in a script, the reply counts the present
// subscribers.
func (c *Client) PublishLater(r *control.Request, queue func(channel, data []byte, sharded bool)) {
	c.awaitAnnounced()
	sharded := kindOf(r.Spec) == channels.ShardChannel
	r.W.Int(int64(c.port.Backend.Channels().Counts().CountSubscribers(r.Args[1], sharded, &command.MatchBudget{})))
	queue(r.Args[1], r.Args[2], sharded)
}

// Publish is PUBLISH and SPUBLISH.
func (c *Client) Publish(r *control.Request) {
	r.W.Int(int64(c.PublishMessage(kindOf(r.Spec), r.Args[1], r.Args[2])))
}

// PublishMessage sends a message to the subscribers on all nodes, and returns their number.
func (c *Client) PublishMessage(kind channels.Kind, channel, data []byte) int {
	c.holdOwnMessages()
	backend := c.port.Backend
	// The count comes first, since a receiver may unsubscribe at once.
	remote := backend.Channels().Counts().Remote(kind, channel, &c.audience)
	return remote + backend.Publish(kind, channel, data)
}

// AwaitDelivery must precede replies. It keeps the client's next message, on any connection, behind those that this
// connection has published.
func (c *Client) AwaitDelivery() {
	if len(c.audience) > 0 {
		c.port.Backend.AwaitDelivery(c.port.Context, c.audience)
		c.audience = c.audience[:0]
	}
}

// pubsubKind returns whether a subcommand of PUBSUB is about channels or shard channels.
func pubsubKind(r *control.Request) channels.Kind {
	return channels.ChannelKind(r.Spec.Name[0] == 's')
}

// pubsubChannels answers PUBSUB CHANNELS [pattern] and PUBSUB SHARDCHANNELS with the sorted names of the matching
// channels that have a subscriber on any node of the cluster.
func (c *Client) pubsubChannels(r *control.Request) {
	if !r.CheckLevel() {
		return
	}
	if len(r.Args) > 3 {
		r.Fail("wrong number of arguments for '" + r.Spec.FullName() + "' command")
		return
	}
	pattern := []byte("*")
	if len(r.Args) == 3 {
		pattern = r.Args[2]
	}
	names := channels.Sorted(c.port.Backend.Subscriptions(c.port.Context, pubsubKind(r), pattern, nil))
	r.W.StringArray(names...)
}

// pubsubNumSub answers PUBSUB NUMSUB [channel ...] and PUBSUB SHARDNUMSUB with each named channel and its number of
// subscribers on all nodes of the cluster.
func (c *Client) pubsubNumSub(r *control.Request) {
	if !r.CheckLevel() {
		return
	}
	counts := map[string]int{}
	if len(r.Args) > 2 {
		counts = c.port.Backend.Subscriptions(c.port.Context, pubsubKind(r), nil, r.Args[2:])
	}
	r.W.ArrayHeader(2 * len(r.Args[2:]))
	for _, name := range r.Args[2:] {
		r.W.Bulk(name)
		r.W.Int(int64(counts[string(name)]))
	}
}

// pubsubNumPat is PUBSUB NUMPAT.
func (c *Client) pubsubNumPat(r *control.Request) {
	if r.CheckLevel() {
		r.W.Int(int64(len(c.port.Backend.Subscriptions(c.port.Context, channels.Pattern, []byte("*"), nil))))
	}
}

// Refuses reports whether a command must be rejected because the connection is a RESP2 subscriber. In RESP2 a client
// cannot distinguish a reply from a pub/sub message, so Redis allows only a few commands in that state.
func (c *Client) Refuses(spec *command.Spec) bool {
	return c.protocol == resp.Protocol2 && c.Subscribed() && !spec.Flags.Has(command.SpecWhileSubscribed)
}
