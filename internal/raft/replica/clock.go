package replica

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Time holds what a node's clocks show at one moment.
type Time struct {
	// Monotonic counts from a fixed moment and never goes back. It includes the time for which the machine was
	// suspended.
	Monotonic time.Duration
	// Wall is the wall clock in milliseconds since 1970. It can jump, and be wrong.
	Wall int64
	// Agreement says how far Wall can be trusted.
	Agreement ClockAgreement
	// Latest is set if the nodes' wall clocks differ: it is the highest time among those that may be right, in
	// milliseconds. Zero means the same as Wall.
	Latest int64
	// Holding is set while some node's wall clock has leapt ahead, and that node keeps its earlier time for now.
	Holding bool
	// JustBooted is set while the machine has run so briefly that NTP may not have set its wall clock yet.
	JustBooted bool
	// LoadTime is set on a node that loads Redis's files: it is when the load began. The cores then pass on zero as
	// Wall, so the clocks of the shards do not start, and nothing expires.
	LoadTime int64
}

// WallAhead returns by how much the wall clock is ahead of the monotonic clock. It changes when the wall clock is set.
func (t Time) WallAhead() time.Duration {
	return time.Duration(t.Wall)*time.Millisecond - t.Monotonic
}

// WallStep is by how much the wall clock may be set before earlier comparisons with other nodes are void.
const WallStep = time.Second

// ClockAgreement is the result of comparing the wall clocks of a majority of nodes.
type ClockAgreement uint8

// Results of the comparison.
const (
	ClocksUnknown ClockAgreement = iota // this node does not know the clocks of a majority yet
	ClocksAgree                         // a majority shows the same time
	ClocksDiffer                        // no majority shows the same time
	ClocksAlone                         // no other node has answered for a while: this node's own clock counts
)

// trusted reports whether shards may set their time to the chosen clock.
func (w ClockAgreement) trusted() bool { return w == ClocksAgree || w == ClocksAlone }

// Judged returns t corrected by the comparison of the nodes' wall clocks, so that one node's wrong clock does not
// expire keys. ahead is the offset of the chosen wall clock from this node's monotonic clock. If the agreement is
// trusted, and this node's clock is off by more than WallStep, Wall becomes the chosen time. If no majority agrees,
// ahead belongs to the latest of the clocks, and only Latest is set from it.
func (t Time) Judged(agreement ClockAgreement, ahead time.Duration) Time {
	t.Agreement, t.Latest = agreement, 0
	wrong := (t.WallAhead() - ahead).Abs() > WallStep
	switch {
	case agreement == ClocksDiffer:
		t.Latest = (t.Monotonic + ahead).Milliseconds()
	case wrong && agreement.trusted():
		t.Wall = (t.Monotonic + ahead).Milliseconds()
	}
	return t
}

const (
	// clockRate bounds how much faster or slower than its leader's monotonic clock a shard's clock may run, while it
	// differs from the leader's wall clock.
	clockRate = 2
	// clockAlarm is how far the shard's clock and the wall clock may differ before the leader warns, in milliseconds.
	clockAlarm = 60_000
	// maxDisputedIdle is how much of the time between two entries a shard's expiry time may spend approaching a distant
	// wall clock that other nodes dispute.
	maxDisputedIdle = time.Second
)

// clocks compute the stamps for the two clocks of a shard.
type clocks struct {
	requests stampClock // the clock by which request ids are forgotten
	keys     stampClock // the clock by which keys expire
	// heldFrom is the first index that was applied while a leap of the wall clock was held back; zero if there is none.
	heldFrom katakv.Index
	// stepIndex is the index of the shard's latest clock step at the last call of record.
	stepIndex katakv.Index
	// stepped is a clock step that this replica has yet to report, or nil.
	stepped *layout.ClockStep
}

// record stores the shard's two clocks (for request ids and for key expiry) after an entry was applied, with the
// monotonic time. The timestamps of later entries are measured from there. term is the replica's current one.
func (c *clocks) record(meta *layout.Meta, term katakv.Term, now Time) {
	c.requests.record(meta.Clock, now)
	stamped := now
	// An entry of an earlier term may have waited long for a majority. Counted from now, the expiry time would seem to
	// be behind by that delay, and a clock step would add the delay to every TTL.
	if meta.AppliedTerm < term && meta.Step.Index == c.stepIndex {
		stamped.Monotonic = c.keys.stampedBy(meta.Time, now.Monotonic)
	}
	c.stepIndex = meta.Step.Index
	if meta.Time != c.keys.seen.clock { // else the time since it last moved would look like a leap of the wall clock
		c.keys.record(meta.Time, stamped)
	}
	c.recordHold(meta.Applied, now)
}

// recordHold maintains heldFrom: the first index that was written while nodes kept their earlier time after a forward
// leap of the wall clock (see [Time.Holding]). If the shard later follows the leap, the expiry times written from that
// index on move with it, which preserves their TTLs. index is that of the entry that is being applied, or of the next
// one.
func (c *clocks) recordHold(index katakv.Index, now Time) {
	switch {
	// The entry is old, or the leap has just been followed. A clock that has not started shows neither.
	case c.keys.last.clock != 0 && isStep(now.Wall-c.keys.current(now)):
	case !now.Holding:
		c.heldFrom = 0
	case c.heldFrom == 0:
		c.heldFrom = index
	}
}

// beginTerm must be called when a leadership begins.
func (c *clocks) beginTerm() {
	c.requests.beginTerm()
	c.keys.beginTerm()
}

// stamp returns the stamps of an entry that is proposed now.
func (c *clocks) stamp(now Time) layout.Stamp {
	return layout.Stamp{Clock: c.requests.stamp(now), Time: c.keys.stamp(now)}
}

// stampClock computes the stamps of a leader's entries. Stamps set the shard's clock, and move it towards the leader's
// wall clock. However wrong the wall clock is, the shard's clock runs at half to twice the speed of the leader's
// monotonic clock, from where the leader last saw it. So a shard with a wrong wall clock forgets requests after half
// the time at the earliest, a later leader with a right one corrects the error, and the clock never stands still.
//
// Each stamp is measured from the last entry, whether that moved the clock or not. The request ids in an entry are
// forgotten a fixed time after the shard's clock at which it was applied. So no stamp may be further ahead of an
// earlier entry than twice the time since that entry.
//
// The clock by which keys expire may leap, if the wall clocks of a majority of nodes agree: they are right then, and a
// cluster that was down for a weekend must not keep its keys for two days more. A leap
// beyond [StepTolerance] takes an entry of its own: see clock_step.go. The clock by which request ids are forgotten
// never leaps.
//
// The first stamp of a shard is the wall clock itself. If the nodes' clocks differ, it is the latest that may be right:
// from an earlier one the shard's clock would leap once a majority agrees, and what was written meanwhile would expire
// too early. A leader makes stamps only after it has applied an entry of its own term, and with it everything that
// other leaders may have committed. Measured from an earlier entry, its stamps could leap ahead of a clock that others
// have moved slowly since.
type stampClock struct {
	// leaps lets the clock follow the wall clock at once where a majority agrees, up to StepTolerance.
	leaps bool
	// seen is the shard's clock after the last entry that was applied.
	seen clockReading
	// last is what the next stamp is measured from: seen or, if own is set, the last stamp of this leadership. Stamps
	// of an earlier leadership do not count, as they may never take effect.
	last clockReading
	own  bool
	// alarmed is set while the clocks are too far apart.
	alarmed bool
}

// clockReading is a time that a shard's clock showed, in milliseconds, and the monotonic time at which it did.
type clockReading struct {
	clock int64
	since time.Duration
}

// record stores the shard's clock after an entry was applied.
func (p *stampClock) record(clock int64, now Time) {
	p.seen = clockReading{clock, now.Monotonic}
	if !p.own || clock > p.last.clock {
		p.last, p.own = p.seen, false
	}
}

// stampedBy returns the latest monotonic time, up to now, at which a leader can have made a stamp. Between clock steps
// a shard's clock runs at half speed at least, so its advance since the last applied entry bounds that time.
func (p *stampClock) stampedBy(stamp int64, now time.Duration) time.Duration {
	longest := (stamp - p.seen.clock + 1) * clockRate // in milliseconds; stamps are rounded down
	if p.seen.clock == 0 || longest <= 0 || longest >= (now-p.seen.since).Milliseconds() {
		return now
	}
	return p.seen.since + time.Duration(longest)*time.Millisecond
}

// beginTerm must be called when a leadership begins.
func (p *stampClock) beginTerm() { p.last, p.own = p.seen, false }

// stamp returns the timestamp of an entry that is proposed now, and makes it the reference for the next one. Stamps of
// one leadership never decrease.
func (p *stampClock) stamp(now Time) int64 {
	if next := p.next(now); next > p.last.clock { // otherwise keep last, until a full millisecond has passed since
		p.last, p.own = clockReading{next, now.Monotonic}, true
	}
	return p.last.clock
}

// next returns the timestamp, in milliseconds, that an entry would get if it were proposed now. That is the wall clock,
// limited so that the shard's clock runs at half to twice the speed of the monotonic clock: a wrong wall clock then
// neither stops it nor expires everything at once. Only the clock for key expiry may jump ahead, and only to a trusted
// time: one that a majority of nodes agrees on, or that of a node that is alone.
func (p *stampClock) next(now Time) int64 {
	// The shard's first stamp has nothing to be measured from.
	if p.last.clock == 0 {
		return max(now.Wall, now.Latest)
	}
	elapsed := max(now.Monotonic-p.last.since, 0)
	slowest := p.last.clock + (elapsed / clockRate).Milliseconds()
	fastest := p.last.clock + (elapsed * clockRate).Milliseconds()
	switch current := p.current(now); {
	case p.leaps && !now.Agreement.trusted() && isStep(now.Wall-current):
		// Nodes follow a step of their clocks at slightly different moments. If an entry in between counted all the
		// time for which the shard has been idle, keys would lose that much of their TTLs.
		adjustable := min(elapsed, maxDisputedIdle).Milliseconds()
		return min(max(now.Wall, current-adjustable+adjustable/clockRate), current+adjustable*(clockRate-1))
	case !p.leaps || !now.Agreement.trusted():
		return min(max(now.Wall, slowest), fastest)
	case isStep(now.Wall - current):
		// A large jump is left to a clock step, an entry of its own that can preserve TTLs. Until then the time runs at
		// normal speed: slowing down towards a wall clock that has stepped back would make keys expire late.
		return current
	}
	return max(now.Wall, slowest)
}

// current returns the shard's clock if it has run at normal speed since the last stamp.
func (p *stampClock) current(now Time) int64 {
	return p.last.clock + max(now.Monotonic-p.last.since, 0).Milliseconds()
}

// restart makes later stamps continue from a clock step that this leader has proposed and applied.
func (p *stampClock) restart(at clockReading) { p.seen, p.last, p.own = at, at, true }

// highest returns the highest stamp that an entry could get now, whatever becomes known of other wall clocks.
func (p *stampClock) highest(now Time) int64 {
	now.Agreement = ClocksAgree
	return max(p.next(now), now.Wall)
}

// alarm returns a warning when this node's wall clock begins to differ from the shard's last timestamp by more than
// clockAlarm, otherwise "". It warns only while the nodes' clocks disagree. If a majority shows the same time, the
// difference only means that the shard had no entries for that long.
func (p *stampClock) alarm(now Time) string {
	apart := now.Wall - p.last.clock
	was := p.alarmed
	p.alarmed = now.Agreement == ClocksDiffer && (apart > clockAlarm || apart < -clockAlarm)
	if !p.alarmed || was {
		return ""
	}
	return fmt.Sprintf(
		"this node's wall clock is %v from the shard's clock, which converges at no more than %d times and no less "+
			"than 1/%d of normal speed: check the clocks of all nodes",
		time.Duration(apart)*time.Millisecond, clockRate, clockRate)
}
