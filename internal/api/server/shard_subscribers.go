package server

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/channels"
)

// Shard channels work through any node, so their subscribers stay while leaders move. They must move only when their
// node ceases to be a master. Some cluster clients then wait for an unsolicited SUNSUBSCRIBE, as Redis sends it, and
// others resubscribe only after a disconnect. So they get both.

const (
	// maxHandoverWait bounds how long a stopping node waits for its leaders to move. That usually takes milliseconds.
	maxHandoverWait = 2 * time.Second
	// resubscribeGrace is how long the port stays open afterwards, since clients ask it for the new owners of slots.
	resubscribeGrace = 500 * time.Millisecond
)

// MoveShardSubscribers makes the cluster port's subscribers of shard channels subscribe on other nodes. Call it when
// the node is drained or stops. It has no effect if the node remains a master.
func (s *Server) MoveShardSubscribers() {
	hasNoShardChannel := func(c *conn) bool { return c.push.Subscriptions(channels.ShardChannel) == 0 }
	subscribers := func() []*conn { return slices.DeleteFunc(s.connections(), hasNoShardChannel) }
	if !s.clustered() || len(s.config.Activity.Others()) == 0 || len(subscribers()) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, maxHandoverWait)
	defer cancel()
	const poll = 10 * time.Millisecond
	hasHandedOver := clock.Poll(ctx, poll, func() bool { return !s.cluster.IsMaster(s.config.Backend.Topology()) })
	if !hasHandedOver {
		return
	}
	for _, c := range subscribers() {
		c.push.UnsubscribeAtClose()
		c.link.dismiss()
	}
	clock.SleepUnless(s.ctx.Done(), resubscribeGrace)
}
