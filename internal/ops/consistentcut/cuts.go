package consistentcut

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Interval is the time between the beginnings of two attempts. It is the precision with which a moment can be restored.
const Interval = time.Second

// Cut is a moment at which all shards can be restored together.
type Cut struct {
	// Time is the time of day: what the cut has was written before it, by the clock of the node that found the cut. A
	// coordinator's cuts have ascending times, unless that clock was set back by more than maxStep.
	Time   time.Time  `json:"time"`
	Shards []Position `json:"shards"`
}

// Locate returns, for each shard, the query for the timeline of its last entry in the cut.
func (c *Cut) Locate() []command.Operation {
	queries := make([]command.Operation, len(c.Shards))
	for i, p := range c.Shards {
		queries[i] = (&cdc.Query{Shard: p.Shard, From: p.Index, Timelines: true, Locate: true}).Operation()
	}
	return queries
}

// Position is the last entry of a shard that belongs to a cut. The entry may be one that changes no key.
type Position struct {
	Shard katakv.ShardID `json:"shard"`
	Index katakv.Index   `json:"index"`
	Slots slot.Range     `json:"slots"`
}

// Answer is what a shard's leader has answered to an operation. Index is the applied index that comes with the reply.
type Answer struct {
	Index katakv.Index
	Node  katakv.NodeID // that has answered; only snapshots need it
	Reply command.Reply
}

// maxAttempts is how many attempts may be unfinished. With two, the next attempt can begin in time if the answer of one
// shard is lost. With no more than two, a shard without a leader does not make the others pause their writes in vain
// every Interval.
const maxAttempts = 2

// maxStep is how far a clock may go back while the times of cuts still ascend. If it goes back further, it was wrong
// before: to go on from there would give wrong times to all cuts until the clock has caught up.
const maxStep = 5 * time.Second

// Coordinator makes cuts. See the package comment.
type Coordinator struct {
	next       time.Duration // when the next attempt is due
	unfinished int
	// held is the time of the last attempt that came to the second round, and round its number.
	held  time.Time
	round int
	found int // the number of the attempt that has found the last cut
}

// Attempt is an attempt to find a cut.
type Attempt struct {
	coordinator *Coordinator
	cut         Cut // first with the slots that the map says, and then also the indexes of the first round
	round       int // counts the attempts that came to the second round
	failed      bool
}

// Begin starts an attempt to find a cut, a consistent restore point of all data shards in the map. It returns nil if
// none is due, or too many are unfinished. now is monotonic.
func (c *Coordinator) Begin(now time.Duration, m *placement.Map) *Attempt {
	if c.unfinished == maxAttempts || now < c.next {
		return nil
	}
	// Keep a steady rate, but do not catch up in a burst after a delay: each attempt pauses writes.
	c.next = max(c.next+Interval, now+Interval/2)
	c.unfinished++
	a := &Attempt{coordinator: c}
	for i := range m.Shards {
		if s := &m.Shards[i]; s.Slots != nil {
			a.cut.Shards = append(a.cut.Shards, Position{Shard: s.ID, Slots: *s.Slots})
		}
	}
	return a
}

// Hold returns the operations of the first round: each shard's leader pauses writes, and reports its log index.
func (a *Attempt) Hold() []command.Operation { return a.operations(internode.HoldWrites) }

// Resume ends the first round of an attempt at a cut (a consistent restore point), in which each shard's leader has
// paused writes and reported its log index. answers are in the order of that round's operations, and wall, the
// wall-clock time, becomes the cut's time.
//
// It returns the operations of the second round, in which leaders report their index again and resume writes. Send them
// even if the first round has failed, so that writes resume at once.
func (a *Attempt) Resume(answers []Answer, wall time.Time) []command.Operation {
	for i := range answers {
		a.cut.Shards[i].Index = answers[i].Index
		a.failed = a.failed || answers[i].Reply.Err != nil || answers[i].Index == 0
	}
	c := a.coordinator
	// A restore selects a cut by its time, so a small step back of the clock must not reorder cuts.
	if earliest := c.held.Add(time.Millisecond); wall.Before(earliest) && earliest.Sub(wall) <= maxStep {
		wall = earliest
	}
	c.held, a.cut.Time = wall, wall
	c.round++
	a.round = c.round
	return a.operations(internode.ResumeWrites)
}

// Cut takes the answers to the second round, ends the attempt, and returns the cut: a log index of each shard, which
// together form a consistent restore point. It returns false if a shard did not answer, has changed since the first
// round, or has other slots than the map says, or if a later attempt has finished first.
func (a *Attempt) Cut(answers []Answer) (Cut, bool) {
	c := a.coordinator
	c.unfinished--
	// Attempts overlap. One that finishes after a later one is discarded, so that cuts are reported in order.
	ok := !a.failed && a.round > c.found
	for i := range answers {
		// Round two began after all answers to round one, and indexes only grow. So if every shard reports the same
		// index twice, all shards were at these indexes at one instant between the rounds. Holding writes only makes
		// that likely: a hold that ends early costs the cut, not its consistency.
		//
		// The slots must match too. After a split that the map does not show yet, the cut would lack the new shard.
		slots, err := answers[i].Reply.SlotRange()
		ok = ok && err == nil && slots == a.cut.Shards[i].Slots && answers[i].Index == a.cut.Shards[i].Index
	}
	if ok {
		c.found = a.round
	} else {
		// Shift the schedule: the cause may recur every second too, such as a log entry that expires keys.
		c.next -= Interval / 8
	}
	return a.cut, ok
}

// operations returns an operation for each shard.
func (a *Attempt) operations(of func(katakv.ShardID) command.Operation) []command.Operation {
	ops := make([]command.Operation, len(a.cut.Shards))
	for i := range ops {
		ops[i] = of(a.cut.Shards[i].Shard)
	}
	return ops
}
