package core

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/raft/replica"
)

// wallAlarm is the error of the node's wall clock from which the core warns.
const wallAlarm = time.Minute

// wallClocks is what the node knows of the wall clocks of a majority of nodes.
type wallClocks struct {
	judged replica.ClockAgreement
	// ahead is how far the accepted wall clock is ahead of this node's monotonic clock.
	ahead time.Duration
	// holding is [replica.Time.Holding].
	holding bool
	// alarmed is set while this node's wall clock differs from the accepted one by more than wallAlarm.
	alarmed bool
}

// SetTime sets the core's current time, since a core reads no clock itself. Call it before AddReplicas, and then
// between the events of a pass and the pass itself: entries are stamped with this time, and the ages of replies are
// measured by it. It does not advance Raft's timers; see [Core.Tick].
func (c *Core) SetTime(now replica.Time) {
	if now.Monotonic < c.now.Monotonic {
		invariant.Check(false, "monotonic time goes back from %v to %v", c.now.Monotonic, now.Monotonic)
	}
	// Keys expire by the wall clock that a majority of nodes agrees on, which replaces a wrong local one.
	c.now = now.Judged(c.clocks.judged, c.clocks.ahead)
	c.now.Holding = c.clocks.holding
	c.alarm(now.WallAhead() - c.now.WallAhead())
	// While the node loads Redis's files, a zero wall clock keeps the shards' clocks from starting, so no key expires.
	if now.LoadTime != 0 {
		c.now.Wall, c.now.Latest = 0, 0
	}
}

// SetClockAgreement sets what this node knows of the wall clocks of a majority, and how far the accepted wall clock is
// ahead of this node's monotonic clock. Both take effect at the next SetTime. Leaders may wait for this call; see
// Config.AwaitClocks.
func (c *Core) SetClockAgreement(judged replica.ClockAgreement, ahead time.Duration) {
	c.clocks.judged, c.clocks.ahead = judged, ahead
	for _, m := range c.ordered {
		// A read lease has its own copy of the agreement, by which its readers decide whether keys may have expired.
		m.Lease.ResetReadLease()
		c.markDirty(m)
	}
}

// SetHolding sets whether some node's wall clock has leapt ahead, and that node keeps using its earlier time for now
// (see [replica.Time.Holding]). Each replica records from which index its entries are written under that earlier time,
// so that a later clock step can preserve their TTLs.
func (c *Core) SetHolding(holding bool) {
	c.clocks.holding, c.now.Holding = holding, holding
	if holding {
		for _, m := range c.ordered {
			m.RecordHeldLeap()
		}
	}
}

// alarm logs a warning when the node's wall clock begins to differ from the cluster's time by more than wallAlarm.
// wrong is the difference, positive if the node is ahead. It warns again only after the clock was right in between.
func (c *Core) alarm(wrong time.Duration) {
	was := c.clocks.alarmed
	c.clocks.alarmed = wrong.Abs() > wallAlarm
	if !c.clocks.alarmed || was || c.cfg.Warn == nil {
		return
	}
	where := "ahead of"
	if wrong < 0 {
		where = "behind"
	}
	c.cfg.Warn(fmt.Sprintf(
		"this node's wall clock is %v %s the time by which the cluster expires keys: check NTP on this node",
		wrong.Abs().Round(time.Second), where))
}
