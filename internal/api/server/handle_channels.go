package server

import (
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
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

// checkLevel refuses commands about channels until all nodes of the cluster support them.
func (r *request) checkLevel() bool {
	if r.topology.Map == nil {
		r.failed(router.ErrNoCluster)
		return false
	}
	if level := r.topology.Map.FeatureLevel; level < r.spec.FeatureLevel {
		writeError(r.w, r.topology, command.FeatureLevelError(r.spec.FullName(), r.spec.FeatureLevel, level))
		return false
	}
	return true
}

// subscribe is SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE. It writes one reply for each name.
func (r *request) subscribe() {
	if !r.checkLevel() {
		return
	}
	defer r.sendDespiteReplyOff(r.w.Len())
	s, kind := r.ensureSubscriber(), kindOf(r.spec.Name)
	s.hold()
	s.unannounced = true
	for _, name := range r.args[1:] {
		if len(name) > katakv.MaxKeyBytes {
			r.fail("the name of a channel is over the limit of 64 KiB")
			continue
		}
		if _, had := s.names[kind][string(name)]; !had {
			if !r.server.config.Backend.Channels().Subscribe(kind, string(name), s) {
				r.fail("this node has too many subscriptions: unsubscribe from what is not needed, or use patterns")
				continue
			}
			s.names[kind][string(name)] = struct{}{}
			s.count[kind].Add(1)
		}
		r.confirm(r.spec.Name, kind, name)
	}
}

// unsubscribe is UNSUBSCRIBE, PUNSUBSCRIBE and SUNSUBSCRIBE. Without names it ends all subscriptions of the kind.
func (r *request) unsubscribe() {
	defer r.sendDespiteReplyOff(r.w.Len())
	s, kind, names := r.subscriber, kindOf(r.spec.Name), r.args[1:]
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
		r.confirm(r.spec.Name, kind, name)
	}
}

// sendDespiteReplyOff sends what was written since position from: CLIENT REPLY OFF does not suppress confirmations of
// subscriptions.
func (r *request) sendDespiteReplyOff(from int) {
	if r.replyMode.off {
		written := slices.Clone(r.w.Bytes()[from:])
		r.w.Reset()
		_ = r.deliver(written) // if it fails, so does the next read or write
	}
}

// confirm writes the reply for one name, with the number of subscriptions left.
func (r *request) confirm(what string, kind channels.Kind, name []byte) {
	r.w.PushHeader(3)
	r.w.BulkString(what)
	if name == nil {
		r.w.Null()
	} else {
		r.w.Bulk(name)
	}
	if r.subscriber == nil {
		r.w.Int(0)
		return
	}
	r.w.Int(int64(r.subscriber.total(kind)))
}

// publish is PUBLISH and SPUBLISH.
func (r *request) publish() {
	if !r.checkLevel() {
		return
	}
	if err := r.limits.CheckKey(r.args[1]); err != nil {
		writeError(r.w, r.topology, err)
		return
	}
	backend, kind := r.server.config.Backend, kindOf(r.spec.Name)
	remote := backend.Channels().Counts().Remote(kind, r.args[1]) // first, since a receiver may unsubscribe at once
	r.w.Int(int64(remote + backend.Publish(kind, r.args[1], r.args[2])))
}

// subscriptions asks all nodes what their clients subscribe to.
func (r *request) subscriptions(kind channels.Kind, pattern []byte, names [][]byte) map[string]int {
	return r.server.config.Backend.Subscriptions(r.server.ctx, kind, pattern, names)
}

// pubsubKind returns whether a subcommand of PUBSUB is about channels or shard channels.
func (r *request) pubsubKind() channels.Kind {
	if r.spec.Name[0] == 's' {
		return channels.ShardChannel
	}
	return channels.Channel
}

// pubsubChannels is PUBSUB CHANNELS and SHARDCHANNELS.
func (r *request) pubsubChannels() {
	if !r.checkLevel() {
		return
	}
	if len(r.args) > 3 {
		r.fail("wrong number of arguments for '" + r.spec.FullName() + "' command")
		return
	}
	pattern := []byte("*")
	if len(r.args) == 3 {
		pattern = r.args[2]
	}
	names := channels.Sorted(r.subscriptions(r.pubsubKind(), pattern, nil))
	r.w.ArrayHeader(len(names))
	for _, name := range names {
		r.w.BulkString(name)
	}
}

// pubsubNumSub is PUBSUB NUMSUB and SHARDNUMSUB.
func (r *request) pubsubNumSub() {
	if !r.checkLevel() {
		return
	}
	counts := map[string]int{}
	if len(r.args) > 2 {
		counts = r.subscriptions(r.pubsubKind(), nil, r.args[2:])
	}
	r.w.ArrayHeader(2 * len(r.args[2:]))
	for _, name := range r.args[2:] {
		r.w.Bulk(name)
		r.w.Int(int64(counts[string(name)]))
	}
}

// pubsubNumPat is PUBSUB NUMPAT.
func (r *request) pubsubNumPat() {
	if r.checkLevel() {
		r.w.Int(int64(len(r.subscriptions(channels.Pattern, []byte("*"), nil))))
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
