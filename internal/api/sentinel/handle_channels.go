package sentinel

import (
	"slices"

	"github.com/katakv/katakv/internal/store/syntax"
)

// These bound the memory of a subscriber. Redis Sentinel has some fifty channels, with names of up to 40 bytes.
const maxSubscriptions, maxChannelBytes = 128, 128

func (c *conn) subscribe(names []string)    { c.add(&c.channels, "subscribe", names) }
func (c *conn) psubscribe(names []string)   { c.add(&c.patterns, "psubscribe", names) }
func (c *conn) unsubscribe(names []string)  { c.remove(&c.channels, "unsubscribe", names) }
func (c *conn) punsubscribe(names []string) { c.remove(&c.patterns, "punsubscribe", names) }

func (c *conn) subscriptions() int { return len(c.channels) + len(c.patterns) }

// add answers SUBSCRIBE or PSUBSCRIBE. list holds the connection's channels or patterns, and kind is the word that
// confirms each name. Nothing is subscribed if the limits would be exceeded, or if this sentinel cannot name a master.
func (c *conn) add(list *[]string, kind string, names []string) {
	if c.currentView() == nil {
		return
	}
	if c.subscriptions()+len(names) > maxSubscriptions ||
		slices.ContainsFunc(names, func(name string) bool { return len(name) > maxChannelBytes }) {
		c.fail("a client of the Sentinel port may have %d subscriptions with names of up to %d bytes",
			maxSubscriptions, maxChannelBytes)
		return
	}
	for _, name := range names {
		if !slices.Contains(*list, name) {
			*list = append(*list, name)
		}
		c.confirm(kind, name)
	}
}

// remove answers UNSUBSCRIBE or PUNSUBSCRIBE. It ends the named subscriptions of a list, or all of them if there are no
// names. If there is nothing to confirm, the client still gets one reply with a null name, as in Redis.
func (c *conn) remove(list *[]string, kind string, names []string) {
	if len(names) == 0 {
		names = slices.Clone(*list)
	}
	if len(names) == 0 {
		c.w.PushHeader(3)
		c.w.Strings(kind)
		c.w.Null()
		c.w.Int(int64(c.subscriptions()))
	}
	for _, name := range names {
		*list = slices.DeleteFunc(*list, func(other string) bool { return other == name })
		c.confirm(kind, name)
	}
}

func (c *conn) confirm(kind, name string) {
	c.subscribed.Store(c.subscriptions() > 0)
	c.w.PushHeader(3)
	c.w.Strings(kind, name)
	c.w.Int(int64(c.subscriptions()))
}

// offer queues events without blocking, and reports whether the queue had capacity.
func (c *conn) offer(events []event) bool {
	select {
	case c.events <- events:
		return true
	default:
		return false
	}
}

// deliver writes the Sentinel events, such as +switch-master, that match the client's channels and patterns. It closes
// the connection instead if the client is no longer authorized.
func (c *conn) deliver(events []event) {
	if c.subscriptions() > 0 && !c.admitted() { // the user was deleted
		c.closing = true
		return
	}
	for _, e := range events {
		if slices.Contains(c.channels, e.channel) {
			c.w.PushHeader(3)
			c.w.Strings("message", e.channel, e.message)
		}
		for _, pattern := range c.patterns {
			if syntax.Matches([]byte(pattern), []byte(e.channel)) {
				c.w.PushHeader(4)
				c.w.Strings("pmessage", pattern, e.channel, e.message)
			}
		}
	}
}
