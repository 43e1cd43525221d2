package server

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/store/command"
)

// kindOf returns what a command subscribes or publishes to, judging by the first letter of its name.
func kindOf(name string) channels.Kind {
	switch {
	case name[0] == 'p' && name != "publish":
		return channels.Pattern
	case name[0] == 's' && name != "subscribe":
		return channels.ShardChannel
	}
	return channels.Channel
}

// subscribe is SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. It writes one reply for each name.
func (r *request) subscribe() {
	if !r.CheckLevel() {
		return
	}
	defer r.sendDespiteReplyOff(r.W.Len())
	s, kind := r.ensureSubscriber(), kindOf(r.Spec.Name)
	s.hold()
	s.unannounced = true
	for _, name := range r.Args[1:] {
		if len(name) > katakv.MaxKeyBytes {
			r.Fail("the name of a channel is over the limit of 64 KiB")
			continue
		}
		if _, had := s.names[kind][string(name)]; !had {
			if !r.server.config.Backend.Channels().Subscribe(kind, string(name), s) {
				r.Fail("this node has too many subscriptions: unsubscribe from what is not needed, or use patterns")
				continue
			}
			s.names[kind][string(name)] = struct{}{}
			s.count[kind].Add(1)
		}
		r.confirm(r.Spec.Name, kind, name)
	}
}

// unsubscribe is UNSUBSCRIBE, PUNSUBSCRIBE and SUNSUBSCRIBE. Without names it ends all subscriptions of the kind.
func (r *request) unsubscribe() {
	defer r.sendDespiteReplyOff(r.W.Len())
	s, kind, names := r.subscriber, kindOf(r.Spec.Name), r.Args[1:]
	if len(names) == 0 && s != nil {
		for _, name := range slices.Sorted(maps.Keys(s.names[kind])) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		names = [][]byte{nil}
	}
	for _, name := range names {
		if s != nil {
			if _, had := s.names[kind][string(name)]; had {
				r.server.config.Backend.Channels().Unsubscribe(kind, string(name), s)
				delete(s.names[kind], string(name))
				s.count[kind].Add(-1)
				s.unannounced = true
			}
		}
		r.confirm(r.Spec.Name, kind, name)
	}
}

// sendDespiteReplyOff sends what was written since position from: CLIENT REPLY OFF does not suppress confirmations of
// subscriptions.
func (r *request) sendDespiteReplyOff(from int) {
	if r.replyMode.off {
		written := slices.Clone(r.W.Bytes()[from:])
		r.W.Reset()
		_ = r.deliver(written) // if it fails, so does the next read or write
	}
}

// confirm writes the reply for one name, with the number of subscriptions left.
func (r *request) confirm(what string, kind channels.Kind, name []byte) {
	r.W.PushHeader(3)
	r.W.BulkString(what)
	if name == nil {
		r.W.Null()
	} else {
		r.W.Bulk(name)
	}
	if r.subscriber == nil {
		r.W.Int(0)
		return
	}
	r.W.Int(int64(r.subscriber.total(kind)))
}

// publish is PUBLISH and SPUBLISH.
func (r *request) publish() {
	if !r.CheckLevel() {
		return
	}
	if r.Failed(r.limits.CheckKey(r.Args[1])) {
		return
	}
	backend, kind := r.server.config.Backend, kindOf(r.Spec.Name)
	remote := backend.Channels().Counts().Remote(kind, r.Args[1]) // first, since a receiver may unsubscribe at once
	r.W.Int(int64(remote + backend.Publish(kind, r.Args[1], r.Args[2])))
}

// subscriptions asks all nodes what their clients subscribe to.
func (r *request) subscriptions(kind channels.Kind, pattern []byte, names [][]byte) map[string]int {
	return r.server.config.Backend.Subscriptions(r.server.ctx, kind, pattern, names)
}

// pubsubKind returns whether a subcommand of PUBSUB is about channels or shard channels.
func (r *request) pubsubKind() channels.Kind {
	if r.Spec.Name[0] == 's' {
		return channels.ShardChannel
	}
	return channels.Channel
}

// pubsubChannels is PUBSUB CHANNELS and SHARDCHANNELS.
func (r *request) pubsubChannels() {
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
	names := channels.Sorted(r.subscriptions(r.pubsubKind(), pattern, nil))
	r.W.StringArray(names...)
}

// pubsubNumSub is PUBSUB NUMSUB and SHARDNUMSUB.
func (r *request) pubsubNumSub() {
	if !r.CheckLevel() {
		return
	}
	counts := map[string]int{}
	if len(r.Args) > 2 {
		counts = r.subscriptions(r.pubsubKind(), nil, r.Args[2:])
	}
	r.W.ArrayHeader(2 * len(r.Args[2:]))
	for _, name := range r.Args[2:] {
		r.W.Bulk(name)
		r.W.Int(int64(counts[string(name)]))
	}
}

// pubsubNumPat is PUBSUB NUMPAT.
func (r *request) pubsubNumPat() {
	if r.CheckLevel() {
		r.W.Int(int64(len(r.subscriptions(channels.Pattern, []byte("*"), nil))))
	}
}

// takesSubscriptionsOnly reports whether spec is refused because the connection has subscriptions. In RESP2 a client
// could not tell its reply from a message.
func (c *conn) takesSubscriptionsOnly(spec *command.Spec) bool {
	if c.protocol != resp.Protocol2 || !c.subscriber.subscribed() {
		return false
	}
	switch spec.Name {
	case "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe",
		"ping", "quit", "reset":
		return false
	}
	return true
}

// endSubscriptions ends all subscriptions, for RESET.
func (c *conn) endSubscriptions() {
	if c.subscriber == nil {
		return
	}
	for kind, names := range c.subscriber.names {
		for name := range names {
			c.server.config.Backend.Channels().Unsubscribe(channels.Kind(kind), name, c.subscriber)
		}
		clear(names)
		c.subscriber.count[kind].Store(0)
	}
}
