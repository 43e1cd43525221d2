package sim

import "time"

// million is the rate of a correct clock, in parts per million.
const million = 1_000_000

// nodeClock is a node's monotonic clock. It runs at its own rate and may jump forward, like a clock that counts the
// time in which the machine sleeps.
type nodeClock struct {
	rate  int64         // parts per million of true time
	since time.Duration // true time at which the rate was set
	base  time.Duration // what the clock showed at that time
	// wallOff is the error of the wall clock.
	wallOff time.Duration
	// bootingUntil is what this clock shows when the machine no longer counts as just booted.
	bootingUntil time.Duration
}

// epoch is what correct wall clocks show at the start of a run, since 1970: a day in 2026.
const epoch = 20_545 * 24 * time.Hour

// WallTime returns what correct wall clocks show now.
func (c *Cluster) WallTime() time.Time { return time.Unix(0, 0).Add(epoch + c.queue.now) }

// read returns what the clock shows at the true time now.
func (c *nodeClock) read(now time.Duration) time.Duration {
	return c.base + time.Duration(int64(now-c.since)*c.rate/million)
}

// set changes the rate and makes the clock jump forward.
func (c *nodeClock) set(now time.Duration, rate int64, jump time.Duration) {
	c.base = c.read(now) + jump
	c.since, c.rate = now, rate
}

// takes returns how much true time passes while the clock advances by d.
func (c *nodeClock) takes(d time.Duration) time.Duration {
	return time.Duration(int64(d) * million / c.rate)
}
