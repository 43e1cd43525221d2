package channels

import (
	"hash/fnv"
	"maps"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// topicOf returns how nodes identify a subscription. A hash stands for a channel, to save memory.
func topicOf(kind Kind, name string) wire.Topic {
	if kind == Pattern {
		return wire.Topic{Pattern: name}
	}
	return wire.Topic{Channel: channelHash([]byte(name), kind == ShardChannel), Pattern: name}
}

// channelHash returns the hash by which nodes identify a channel in their subscriber counts. The two low bits
// distinguish shard channels from others, and keep the hash from being zero, which denotes a pattern. It is part of
// messages between nodes, so it must not change.
func channelHash(channel []byte, sharded bool) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(channel) // never fails
	if sharded {
		return h.Sum64()<<2 | 2
	}
	return h.Sum64()<<2 | 1
}

// table has the subscriber counts of one node.
type table struct {
	channels map[uint64]countedChannel
	patterns map[string]int
	index    patternIndex // of patterns
}

type countedChannel struct {
	name        string
	subscribers int
}

func newTable() *table {
	return &table{channels: map[uint64]countedChannel{}, patterns: map[string]int{}}
}

func (t *table) get(topic wire.Topic) int {
	if topic.Channel != 0 {
		return t.channels[topic.Channel].subscribers
	}
	return t.patterns[topic.Pattern]
}

// set stores the number of subscribers of a channel or pattern. A count of zero deletes the entry, so that the table
// holds only current subscriptions. topic.Channel is zero for a pattern.
func (t *table) set(topic wire.Topic, n int) {
	switch {
	case topic.Channel != 0 && n > 0:
		t.channels[topic.Channel] = countedChannel{topic.Pattern, n}
	case topic.Channel != 0:
		delete(t.channels, topic.Channel)
	case n > 0:
		t.patterns[topic.Pattern] = n
		t.index.add(topic.Pattern)
	default:
		delete(t.patterns, topic.Pattern)
		t.index.remove(topic.Pattern)
	}
}

// topics returns the set of all channels and patterns that have subscribers, which a peer must be sent after a reset.
func (t *table) topics() map[wire.Topic]struct{} {
	all := make(map[wire.Topic]struct{}, len(t.channels)+len(t.patterns))
	for hash, channel := range t.channels {
		all[wire.Topic{Channel: hash, Pattern: channel.name}] = struct{}{}
	}
	for pattern := range t.patterns {
		all[wire.Topic{Pattern: pattern}] = struct{}{}
	}
	return all
}

// thisNode is the key of the local table in Counts. No node has this id.
const thisNode katakv.NodeID = 0

// Counts has the subscriber counts of all reachable nodes. Cores read it, so it does not share the hub's lock, which is
// held during deliveries. Only the [Exchange] writes it.
type Counts struct {
	mu     sync.RWMutex
	tables map[katakv.NodeID]*table
}

// CountSubscribers implements [command.SubscriberCounter].
func (c *Counts) CountSubscribers(channel []byte, sharded bool, budget *command.MatchBudget) int {
	return c.count(channel, sharded, budget, nil)
}

// ChannelSubscribers implements [command.Subscriptions].
func (c *Counts) ChannelSubscribers(channel []byte, sharded bool) (n int) {
	hash := channelHash(channel, sharded)
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, t := range c.tables {
		n += t.channels[hash].subscribers
	}
	return n
}

// Channels implements [command.Subscriptions].
func (c *Counts) Channels(sharded bool) (names []string) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, t := range c.tables {
		for hash, channel := range t.channels {
			// The hash differs for the other kind of channel.
			if hash == channelHash([]byte(channel.name), sharded) {
				names = append(names, channel.name)
			}
		}
	}
	return names
}

// Patterns implements [command.Subscriptions].
func (c *Counts) Patterns() int {
	all := make(map[string]int)
	c.mu.RLock()
	defer c.mu.RUnlock()
	for _, t := range c.tables {
		maps.Copy(all, t.patterns)
	}
	return len(all)
}

// Remote returns how many subscribers on other nodes get the messages of a channel, and adds those nodes to audience.
func (c *Counts) Remote(kind Kind, channel []byte, audience *Audience) int {
	return c.count(channel, kind == ShardChannel, &command.MatchBudget{}, audience)
}

// count returns how many subscribers in the cluster get a message on a channel, for the reply of PUBLISH. Unless others
// is nil, it leaves this node out, and adds the nodes that may have subscribers to others. budget limits the pattern
// matching. If it runs out, the result is at least 1, so that it never wrongly says that there is no subscriber.
func (c *Counts) count(channel []byte, sharded bool, budget *command.MatchBudget, others *Audience) int {
	hash, total, least := channelHash(channel, sharded), 0, 0
	c.mu.RLock()
	defer c.mu.RUnlock()
	for node, t := range c.tables {
		if node == thisNode && others != nil {
			continue
		}
		n, exact := t.channels[hash].subscribers, true
		if !sharded {
			var matching int
			matching, exact = t.matching(channel, budget)
			n += matching
		}
		if !exact {
			least = 1 // one of the remaining patterns may match
		}
		mayHaveSubscribers := n > 0 || !exact
		if mayHaveSubscribers && others != nil {
			others.add(node)
		}
		total += n
	}
	return max(total, least)
}

// matching counts the subscribers of the patterns that match a channel. exact is false if budget has run out.
func (t *table) matching(channel []byte, budget *command.MatchBudget) (n int, exact bool) {
	if len(t.index.lists) > 0 && !budget.Spend(gramBytes, len(channel)) {
		return 0, false
	}
	for pattern := range t.index.candidates(channel) {
		if !budget.Spend(len(pattern), len(channel)) {
			return n, false
		}
		if syntax.Matches([]byte(pattern), channel) {
			n += t.patterns[pattern]
		}
	}
	return n, true
}

// set changes a table that readers may see.
func (c *Counts) set(t *table, topic wire.Topic, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.set(topic, n)
}

// replace sets the table of a node, or removes it if t is nil.
func (c *Counts) replace(node katakv.NodeID, t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t == nil {
		delete(c.tables, node)
	} else {
		c.tables[node] = t
	}
}
