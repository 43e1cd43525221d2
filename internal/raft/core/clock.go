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

// SetTime sets the time that the clocks show. Call it before AddReplicas, and then between the events of a pass and the
// pass itself: entries are stamped with this time, and the ages of replies are measured by it. It does not advance
// Raft's timers; see [Core.Tick].
func (c *Core) SetTime(now replica.Time) {
	if now.Monotonic < c.now.Monotonic {
		invariant.Check(false, "monotonic time goes back from %v to %v", c.now.Monotonic, now.Monotonic)
	}
	c.now = now.Judged(c.clocks.judged, c.clocks.ahead)
	c.now.Holding = c.clocks.holding
	c.alarm(now.WallAhead() - c.now.WallAhead())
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
		m.Lease.ResetReadLease()
		c.markDirty(m)
	}
}

// SetHolding sets [replica.Time.Holding].
func (c *Core) SetHolding(holding bool) {
	c.clocks.holding, c.now.Holding = holding, holding
	if holding {
		for _, m := range c.ordered {
			m.RecordHeldLeap()
		}
	}
}

// alarm warns once when the node's wall clock becomes wrong by more than wallAlarm.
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
