package node

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command/scripting"
)

// A publication is sent to every other node at most once, without acknowledgement. It is lost where a connection is
// broken or its queue is full. So a subscriber gets what is published after its subscription, through any node.

// subscriptionsTimeout is how long Subscriptions waits for other nodes. Those that do not answer in time are left out.
const subscriptionsTimeout = time.Second

// subscriptionQueries are the calls of Subscriptions that wait for other nodes.
type subscriptionQueries struct {
	mu   sync.Mutex
	last uint64
	open map[uint64]chan *wire.Subscriptions
}

// subscriberNetwork implements [channels.Network].
type subscriberNetwork struct{ node *Node }

func (s subscriberNetwork) Peers() (all, suspects []katakv.NodeID) {
	t := s.node.Topology()
	if t.Map == nil || t.Map.FeatureLevel < feature.Level12 {
		return nil, nil
	}
	suspects, _ = s.node.machine.PeerStates()
	return t.Map.Others(t.Self), suspects
}

func (s subscriberNetwork) Send(to katakv.NodeID, m wire.Message) bool {
	return s.node.transport.Send(to, m)
}

// Channels returns the subscriptions of this node's clients.
func (n *Node) Channels() *channels.Hub { return &n.channels }

// Publish sends a message to the subscribers on all nodes. It returns how many subscribers of this node get it.
func (n *Node) Publish(kind channels.Kind, channel, data []byte) int {
	n.broadcast(&wire.Publication{Kind: byte(kind), Channel: channel, Data: data})
	return n.channels.Publish(kind, string(channel), data)
}

// publishKeyEvents publishes the keyspace events of shards that this node leads.
func (n *Node) publishKeyEvents(events []keyevent.Event) {
	if len(events) == 0 {
		return
	}
	wanted := n.Topology().Map.Settings.KeyspaceEvents
	for i := range events {
		events[i].Publish(wanted, func(channel, message []byte) { n.Publish(channels.Channel, channel, message) })
	}
}

// broadcast sends a message to all other nodes. It returns to how many it was sent.
func (n *Node) broadcast(m wire.Message) (others int) {
	t := n.Topology()
	if t.Map == nil || t.Map.FeatureLevel < feature.Level4 {
		return 0
	}
	for i := range t.Map.Nodes {
		if id := t.Map.Nodes[i].ID; id != t.Self && n.transport.Send(id, m) {
			others++
		}
	}
	return others
}

// receivePublished handles messages for clients, about publications, tracked keys and activity; false: the message
// is another one.
func (n *Node) receivePublished(from katakv.NodeID, message wire.Message) bool {
	switch m := message.(type) {
	case *wire.Publication:
		if m.Kind <= byte(channels.ShardChannel) {
			n.channels.Publish(channels.Kind(m.Kind), string(m.Channel), m.Data)
		}
	case *wire.SubscriptionsRequest:
		if m.Kind < byte(channels.KindCount) {
			n.transport.Send(from, n.answerSubscriptions(m))
		}
	case *wire.Subscriptions:
		n.subscriptionQueries.mu.Lock()
		answers := n.subscriptionQueries.open[m.ID]
		n.subscriptionQueries.mu.Unlock()
		select {
		case answers <- m:
		default: // the query has ended
		}
	case *wire.SubscriberCounts, *wire.SubscriberCountsAck:
		n.subscriberExchange.Receive(from, m)
	case *wire.Activity:
		n.activity.Receive(from, m)
	case *wire.WrittenRequest:
		n.reportTo(from, m.Now)
	case *wire.WrittenReports:
		n.tracking.Report(from, m.Reports, clock.Boot())
	default:
		return false
	}
	return true
}

func (n *Node) answerSubscriptions(m *wire.SubscriptionsRequest) *wire.Subscriptions {
	answer, bytes := &wire.Subscriptions{ID: m.ID}, 0
	counts := n.subscriptions(channels.Kind(m.Kind), m.Pattern, m.Names)
	for _, name := range channels.Sorted(counts) {
		if bytes += len(name) + 8; bytes > wire.MaxSubscriptionBytes {
			break
		}
		answer.Names, answer.Counts = append(answer.Names, []byte(name)), append(answer.Counts, uint64(counts[name]))
	}
	return answer
}

// subscriptions returns the subscribed names of this node's clients with the number of subscribers: those of names or,
// if there are none, all that match the pattern.
func (n *Node) subscriptions(kind channels.Kind, pattern []byte, names [][]byte) map[string]int {
	if len(names) == 0 {
		return n.channels.Names(kind, pattern)
	}
	counts := make(map[string]int, len(names))
	for _, name := range names {
		if count := n.channels.Count(kind, string(name)); count > 0 {
			counts[string(name)] = count
		}
	}
	return counts
}

// Subscriptions returns the subscribed names of all nodes' clients with the number of subscribers.
func (n *Node) Subscriptions(ctx context.Context, kind channels.Kind, pattern []byte, names [][]byte) map[string]int {
	e, answers := &n.subscriptionQueries, make(chan *wire.Subscriptions, katakv.MaxNodes)
	e.mu.Lock()
	e.last++
	id := e.last
	if e.open == nil {
		e.open = make(map[uint64]chan *wire.Subscriptions)
	}
	e.open[id] = answers
	e.mu.Unlock()
	defer func() {
		e.mu.Lock()
		delete(e.open, id)
		e.mu.Unlock()
	}()
	missing := n.broadcast(&wire.SubscriptionsRequest{ID: id, Kind: byte(kind), Pattern: pattern, Names: names})
	all, late := n.subscriptions(kind, pattern, names), clock.After(subscriptionsTimeout)
	for ; missing > 0; missing-- {
		select {
		case answer := <-answers:
			for i, name := range answer.Names {
				all[string(name)] += int(answer.Counts[i])
			}
		case <-late:
			return all
		case <-ctx.Done():
			return all
		}
	}
	return all
}

// publishScripts publishes what scripts have published, now that they have taken effect. It moves the keys that
// they have read from the replies to the calls.
func (n *Node) publishScripts(calls []router.Call) {
	for i := range calls {
		calls[i].ScriptReads = scripting.ReadsOf(&calls[i].Reply)
		if !calls[i].KeepsMessages {
			calls[i].Reply.TakePublished(func(channel, data []byte, sharded bool) {
				n.Publish(channels.ChannelKind(sharded), channel, data)
			})
		}
	}
}
