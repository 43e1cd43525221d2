package channels

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Host is the local node.
type Host interface {
	Network
	// Broadcast sends to all other nodes, and returns to how many.
	Broadcast(m wire.Message) int
}

// Broker connects the subscriptions of this node's clients with those of the other nodes.
type Broker struct {
	host    Host
	hub     Hub
	links   *links
	streams sync.Map // by node, the *stream of its publications
	// Exchange must be run by the broker's owner.
	Exchange *Exchange

	lastQuery atomic.Uint64
	queries   sync.Map // by id, the chan answer of each query that waits
}

// answer is a node's response to a query.
type answer struct {
	from katakv.NodeID
	*wire.Subscriptions
}

// NewBroker returns a broker without subscriptions. boot counts the node's starts. retainedBytes bounds the
// publications that are kept for retransmission.
func NewBroker(host Host, boot katakv.BootID, retainedBytes int) *Broker {
	b := &Broker{host: host, links: newLinks(host, boot, retainedBytes)}
	b.Exchange = NewExchange(&b.hub, b.links, boot)
	return b
}

// Channels returns the subscriptions of this node's clients.
func (b *Broker) Channels() *Hub { return &b.hub }

// Publish sends a message to the subscribers on all nodes. It returns how many subscribers of this node get it.
func (b *Broker) Publish(kind Kind, channel, data []byte) int {
	b.links.publish(&wire.Publication{Kind: byte(kind), Channel: channel, Data: data})
	return b.hub.Publish(kind, string(channel), data)
}

// PublishEvent is Publish for a keyspace event. Other nodes deliver it with [Message.IsPeerEvent], if the cluster's
// level allows that.
func (b *Broker) PublishEvent(level katakv.FeatureLevel, channel, data []byte) {
	kind := keyEvent
	if level < feature.MarkedKeyEvents {
		kind = Channel
	}
	b.links.publish(&wire.Publication{Kind: byte(kind), Channel: channel, Data: data})
	b.hub.Publish(Channel, string(channel), data)
}

// Maintain retransmits lost publications and finds relays, until stop is closed. It needs a goroutine of its own.
func (b *Broker) Maintain(stop <-chan struct{}, gate *doze.Gate) {
	ticks := gate.NewTicker(tickInterval)
	defer ticks.Stop()
	for {
		all, suspects := b.host.Peers()
		for _, p := range b.links.tick(clock.Monotonic(), all, suspects) {
			b.links.sendThrough(p.relay, p.to, p.probe)
		}
		select {
		case <-stop:
			return
		case <-ticks.Next():
		}
	}
}

// Receive handles a pub/sub message from another node. It passes a relayed one on, or unpacks it.
func (b *Broker) Receive(from katakv.NodeID, message wire.Message) {
	m, isRelayed := message.(*wire.Relayed)
	switch {
	case !isRelayed:
		b.receive(direct, from, message)
	case m.To != thisNode:
		b.host.Send(m.To, &wire.Relayed{From: from, Payload: m.Payload})
	default:
		if inner, err := wire.Decode(m.Payload); err == nil {
			b.receive(from, m.From, inner)
		}
	}
}

// streamOf returns the stream of a peer's publications.
func (b *Broker) streamOf(node katakv.NodeID) *stream {
	s, known := b.streams.Load(node)
	if !known {
		s, _ = b.streams.LoadOrStore(node, &stream{hub: &b.hub})
	}
	return s.(*stream)
}

// receive handles a message that has arrived through a relay, or directly. Messages with an invalid kind are dropped,
// and so are late answers.
func (b *Broker) receive(relay, from katakv.NodeID, message wire.Message) {
	switch m := message.(type) {
	case *wire.Publication:
		b.streamOf(from).deliver(m)
	case *wire.PublicationsLost:
		b.streamOf(from).skip(m)
	case *wire.PublicationProbe:
		expected := b.streamOf(from).observe(m.Next)
		b.links.sendThrough(relay, from, &wire.PublicationAck{Probe: *m, Expected: expected, Next: b.links.next()})
	case *wire.PublicationAck:
		b.streamOf(from).observe(m.Next)
		b.links.acknowledge(relay, from, m)
	case *wire.SubscriptionsRequest:
		if m.Kind < byte(KindCount) {
			b.links.sendThrough(relay, from, b.answerSubscriptions(m))
		}
	case *wire.Subscriptions:
		waiting, _ := b.queries.Load(m.ID)
		answers, _ := waiting.(chan answer)
		select {
		case answers <- answer{from, m}:
		default: // the query has ended
		}
	case *wire.SubscriberCounts, *wire.SubscriberCountsAck:
		b.Exchange.Receive(from, m)
	}
}

// answerSubscriptions answers another node's PUBSUB query with the local subscriptions and their subscriber counts,
// sorted by name. The list is truncated at wire.MaxSubscriptionBytes, with 8 bytes of overhead for each name.
func (b *Broker) answerSubscriptions(m *wire.SubscriptionsRequest) *wire.Subscriptions {
	answer, bytes := &wire.Subscriptions{ID: m.ID}, 0
	counts := b.subscriptions(Kind(m.Kind), m.Pattern, m.Names)
	for _, name := range Sorted(counts) {
		if bytes += len(name) + 8; bytes > wire.MaxSubscriptionBytes {
			break
		}
		answer.Names, answer.Counts = append(answer.Names, []byte(name)), append(answer.Counts, uint64(counts[name]))
	}
	return answer
}

// subscriptions returns the subscribed names of this node's clients with the number of subscribers: those of names or,
// if there are none, all that match the pattern.
func (b *Broker) subscriptions(kind Kind, pattern []byte, names [][]byte) map[string]int {
	if len(names) == 0 {
		return b.hub.Names(kind, pattern)
	}
	counts := make(map[string]int, len(names))
	for _, name := range names {
		if count := b.hub.Count(kind, string(name)); count > 0 {
			counts[string(name)] = count
		}
	}
	return counts
}

// Subscriptions answers PUBSUB for the whole cluster. It returns the number of subscribers of each of names or, if
// there are none, of each subscribed name that matches pattern. It queries all other nodes, and leaves out those that
// do not answer within ackTimeout.
func (b *Broker) Subscriptions(ctx context.Context, kind Kind, pattern []byte, names [][]byte) map[string]int {
	query := &wire.SubscriptionsRequest{Kind: byte(kind), Pattern: pattern, Names: names}
	answers := b.openQuery(query, katakv.MaxNodes)
	defer b.queries.Delete(query.ID)
	asked := b.links.query(query)
	all := b.subscriptions(kind, pattern, names)
	collect(ctx, answers, asked, func(a answer) {
		for i, name := range a.Names {
			all[string(name)] += int(a.Counts[i])
		}
	})
	return all
}

// openQuery gives a query its id, and returns the channel for the answers of so many nodes. The caller must delete the
// id from b.queries.
func (b *Broker) openQuery(query *wire.SubscriptionsRequest, nodes int) <-chan answer {
	answers := make(chan answer, nodes)
	query.ID = b.lastQuery.Add(1)
	b.queries.Store(query.ID, answers)
	return answers
}

// collect passes the answers of so many nodes to take. It gives up after ackTimeout, or when ctx ends.
func collect(ctx context.Context, answers <-chan answer, nodes int, take func(answer)) {
	timeout := clock.NewTimer(ackTimeout)
	defer timeout.Stop()
	for range nodes {
		select {
		case a := <-answers:
			take(a)
		case <-timeout.C:
			return
		case <-ctx.Done():
			return
		}
	}
}
