package channels

import (
	"maps"
	"slices"
	"sync"

	"github.com/katakv/katakv/internal/store/syntax"
)

// Kind is the kind of a subscription.
type Kind uint8

// The kinds. They are part of messages between nodes, so their values never change.
const (
	Channel Kind = iota
	ShardChannel
	Pattern // matches channels, but not shard channels
	KindCount
)

// keyEvent takes the place of Channel in the publication of a keyspace event. No subscription has this kind.
const keyEvent Kind = 0x80

// subscribedKind returns the kind of the subscriptions that get a publication of another node, if that is valid.
func subscribedKind(published byte) (kind Kind, valid bool) {
	if Kind(published) == keyEvent {
		return Channel, true
	}
	return Kind(published), Kind(published) <= ShardChannel
}

// ChannelKind returns ShardChannel or Channel.
func ChannelKind(sharded bool) Kind {
	if sharded {
		return ShardChannel
	}
	return Channel
}

// Message is what a subscriber gets.
type Message struct {
	Kind Kind
	// Pattern is the subscribed pattern that the channel matches, if Kind is Pattern.
	Pattern, Channel string
	Data             []byte
	// IsPeerEvent marks a keyspace event that another node has published.
	IsPeerEvent bool
	// Cache lets the subscribers share their encodings. It lasts for all patterns that the channel matches.
	Cache any
}

// Subscriber is a client. It must be comparable.
type Subscriber interface {
	// Push accepts a message without blocking. It reports whether the message will be sent. It must not keep m.
	Push(m *Message) bool
	// Lost reports, without blocking, that a message for the subscriber will never arrive.
	Lost()
}

// Hub holds the subscriptions of a node's clients.
type Hub struct {
	mu    sync.RWMutex
	bytes int
	// subscribers are by kind and name.
	subscribers [KindCount]map[string]map[Subscriber]struct{}
	patterns    patternIndex
	// changes are those that the exchange has not taken yet.
	changes batch

	exchange *Exchange // nil: other nodes are not told
	counts   Counts
}

const (
	// maxBytes limits the memory for the subscriptions of all clients: enough for some two million.
	maxBytes = 256 << 20
	// subscriptionBytes is the memory for a subscription besides its name, here and at its client.
	subscriptionBytes = 128
)

// Subscribe adds a client's subscription to a channel or pattern, and queues the new count for the other nodes. A
// repeated subscription changes nothing. It returns false if the node's subscriptions exceed the memory limit maxBytes.
func (h *Hub) Subscribe(kind Kind, name string, s Subscriber) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.bytes > maxBytes {
		return false
	}
	names := h.subscribers[kind]
	if names == nil {
		names = make(map[string]map[Subscriber]struct{})
		h.subscribers[kind] = names
	}
	if names[name] == nil {
		names[name] = make(map[Subscriber]struct{}, 1)
		if kind == Pattern {
			h.patterns.add(name)
		}
	}
	if _, had := names[name][s]; !had {
		names[name][s] = struct{}{}
		h.bytes += subscriptionBytes + len(name)
		h.recordChangeLocked(kind, name, 1)
	}
	return true
}

// Unsubscribe removes a subscription.
func (h *Hub) Unsubscribe(kind Kind, name string, s Subscriber) {
	h.mu.Lock()
	defer h.mu.Unlock()
	subscribers := h.subscribers[kind][name]
	if _, had := subscribers[s]; had {
		h.bytes -= subscriptionBytes + len(name)
		h.recordChangeLocked(kind, name, -1)
	}
	if delete(subscribers, s); len(subscribers) == 0 {
		delete(h.subscribers[kind], name)
		if kind == Pattern {
			h.patterns.remove(name)
		}
	}
}

// Publish delivers a message to this node's subscribers of the channel and of matching patterns, and returns how many
// will get it. Patterns do not match shard channels. All subscribers share one [Message.Cache].
func (h *Hub) Publish(kind Kind, channel string, data []byte) (receivers int) {
	return h.publish(kind, channel, data, false)
}

func (h *Hub) publish(kind Kind, channel string, data []byte, isPeerEvent bool) (receivers int) {
	var m *Message // allocated only for a subscriber
	h.eachSubscription(kind, channel, func(kind Kind, pattern string, subscribers map[Subscriber]struct{}) {
		if m == nil {
			m = &Message{Channel: channel, Data: data, IsPeerEvent: isPeerEvent}
		}
		m.Kind, m.Pattern = kind, pattern
		for s := range subscribers {
			if s.Push(m) {
				receivers++
			}
		}
	})
	return receivers
}

// eachSubscription visits the subscribers of a channel, and then those of each matching pattern.
func (h *Hub) eachSubscription(
	kind Kind, channel string, visit func(kind Kind, pattern string, subscribers map[Subscriber]struct{}),
) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if subscribers := h.subscribers[kind][channel]; len(subscribers) > 0 {
		visit(kind, "", subscribers)
	}
	if kind != Channel {
		return
	}
	name := []byte(channel)
	for pattern := range h.patterns.candidates(name) {
		if syntax.Matches([]byte(pattern), name) {
			visit(Pattern, pattern, h.subscribers[Pattern][pattern])
		}
	}
}

// reportLoss notifies the subscribers that a message on a channel is lost.
func (h *Hub) reportLoss(kind Kind, channel string) {
	h.eachSubscription(kind, channel, func(_ Kind, _ string, subscribers map[Subscriber]struct{}) {
		for s := range subscribers {
			s.Lost()
		}
	})
}

// reportLossToAll notifies all subscribers that messages on unknown channels are lost.
func (h *Hub) reportLossToAll() {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for _, names := range h.subscribers {
		for _, subscribers := range names {
			for s := range subscribers {
				s.Lost()
			}
		}
	}
}

// Names returns the subscribed names of a kind that match the pattern, or all if it is nil, with the number of
// subscribers.
func (h *Hub) Names(kind Kind, pattern []byte) map[string]int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	names := make(map[string]int)
	for name, subscribers := range h.subscribers[kind] {
		if pattern == nil || syntax.Matches(pattern, []byte(name)) {
			names[name] = len(subscribers)
		}
	}
	return names
}

// Number returns how many names of a kind have subscribers.
func (h *Hub) Number(kind Kind) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.subscribers[kind])
}

// Count returns the number of subscribers of a name.
func (h *Hub) Count(kind Kind, name string) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.subscribers[kind][name])
}

// Sorted returns the keys of Names in order.
func Sorted(names map[string]int) []string { return slices.Sorted(maps.Keys(names)) }
