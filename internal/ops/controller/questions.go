package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// watched is a shard with a move under way, or one that is being split from its parent.
type watched struct {
	configured katakv.Epoch          // [placement.Shard.Configured] in the newest map
	status     internode.ShardStatus // the leader's last answer
	asked      bool                  // a question has no answer yet
	nextAsk    time.Duration         // not before this time
	progress   copyProgress
}

// Question asks a shard's leader for its status. The leader answers once its Raft group follows the map's change of
// replicas at epoch Configured, or after a short wait.
type Question struct {
	Shard      katakv.ShardID
	Configured katakv.Epoch
}

// Operation returns the operation that asks the question.
func (q Question) Operation() command.Operation {
	return internode.AwaitShardStatus(q.Shard, q.Configured)
}

// watch updates, after a new cluster map, the set of shards whose leaders the controller polls: those with a replica
// move or a split under way. If a shard's membership has changed in the map, its next poll is due at once.
func (c *Controller) watch() {
	for i := range c.m.Shards {
		s := &c.m.Shards[i]
		if s.Move == nil && !s.Splitting {
			delete(c.watched, s.ID)
			continue
		}
		w := c.watched[s.ID]
		if w == nil {
			w = &watched{}
			c.watched[s.ID] = w
		}
		if w.configured != s.Configured {
			w.configured, w.nextAsk = s.Configured, c.now
		}
	}
}

// askLeaders queues a status request (a long poll) to the leader of each shard with a move or split under way, unless
// one is in flight or was sent within askInterval. The requests are sorted, so that the order of map iteration does not
// make the simulator nondeterministic.
func (c *Controller) askLeaders() {
	for id, w := range c.watched {
		if w.asked || c.now < w.nextAsk {
			continue
		}
		w.asked = true
		w.nextAsk = c.now + askInterval
		c.out.Ask = append(c.out.Ask, Question{id, w.configured})
	}
	slices.SortFunc(c.out.Ask, func(a, b Question) int { return cmp.Compare(a.Shard, b.Shard) })
}
