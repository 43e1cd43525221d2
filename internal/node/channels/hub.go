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
	// encoded has the results of [Message.Encoded], by protocol.
	encoded [2][]byte
}

// Encoded returns the message in the format of a protocol version. encode is called once for all subscribers with that
// version. Callers must not change the result.
func (m *Message) Encoded(protocol int, encode func(m *Message) []byte) []byte {
	at := protocol & 1
	if m.encoded[at] == nil {
		m.encoded[at] = encode(m)
	}
	return m.encoded[at]
}

// Subscriber is a client. It must be comparable.
type Subscriber interface {
	// Push accepts a message without blocking. It reports whether the message will be sent.
	Push(m *Message) bool
}

// Hub holds the subscriptions of a node's clients.
type Hub struct {
	mu    sync.RWMutex
	bytes int
	// subscribers are by kind and name.
	subscribers [KindCount]map[string]map[Subscriber]struct{}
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
	}
}

// Publish delivers a message to this node's subscribers of the channel and of matching patterns, and returns how many
// will get it. Patterns do not match shard channels. The subscribers of one name share a [Message], so that it is
// encoded only once for each protocol version.
func (h *Hub) Publish(kind Kind, channel string, data []byte) (receivers int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	give := func(m *Message, subscribers map[Subscriber]struct{}) {
		for s := range subscribers {
			if s.Push(m) {
				receivers++
			}
		}
	}
	if subscribers := h.subscribers[kind][channel]; len(subscribers) > 0 {
		give(&Message{Kind: kind, Channel: channel, Data: data}, subscribers)
	}
	if kind != Channel {
		return receivers
	}
	for pattern, subscribers := range h.subscribers[Pattern] {
		if syntax.Matches([]byte(pattern), []byte(channel)) {
			give(&Message{Kind: Pattern, Pattern: pattern, Channel: channel, Data: data}, subscribers)
		}
	}
	return receivers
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
