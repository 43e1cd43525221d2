package liveness

import (
	"slices"
	"time"
)

const (
	// delayFactor is how many times its own recent delay a node waits for signs of life from others. It is about the
	// number of probes in the firm period of a lease grant, so that one late wake-up counts like one lost probe.
	delayFactor = 6
	// longestTimeout bounds the extended timeout: a node that hangs must be replaced even if others are delayed. On two
	// CPUs that thirty threads wanted, one value of 8 MiB kept a core busy for up to 8 s.
	longestTimeout = 10 * time.Second
	// delayMemory is for how long a delay counts at least; at most it is twice that.
	delayMemory = 10 * time.Second

	// recurrences is how many Ticks must have been late by some time before that delay counts as recurring. A pause,
	// as for the snapshot or live migration of a virtual machine, delays one Tick. CPU starvation delays most.
	recurrences = 6
	// starvedDelay is the recurring delay from which the process counts as starved. Even its longest delay is then
	// attributed to starvation.
	starvedDelay = DefaultTimeout / delayFactor
	// outlierFactor is how many times the recurring delay counts at most on a process that is only busy.
	outlierFactor = 3
)

// delays records how late this process was recently. If it keeps waiting for a CPU, its peers probably do so too,
// because they run on the same machine or do the same work. They are alive, and another leader that is just as slow
// would not help. An isolated pause says nothing about the peers.
type delays struct {
	due   time.Duration // when Tick should be called next; zero: not yet known
	since time.Duration // when the current period of delayMemory began
	// current has the longest delays of this period, and recent those of this period and the one before.
	current, recent longestDelays
}

// longestDelays holds the longest of some delays, in ascending order.
type longestDelays [recurrences]time.Duration

func (l *longestDelays) add(delay time.Duration) {
	if delay > l[0] {
		l[0] = delay
		slices.Sort(l[:])
	}
}

// record records how much later than scheduled a Tick runs, as a measure of CPU starvation. The longest delays are kept
// for the current and the previous period of delayMemory, so old ones age out.
func (s *delays) record(now time.Duration) {
	if now-s.since >= delayMemory {
		s.since, s.current, s.recent = now, longestDelays{}, s.current
	}
	if s.due != 0 {
		s.current.add(now - s.due)
		s.recent.add(now - s.due)
	}
}

// longest returns the longest recent delay, whatever its cause.
func (s *delays) longest() time.Duration { return s.recent[recurrences-1] }

// expected returns the longest recent delay that CPU starvation explains, by which timeouts are extended. Starvation
// delays many Ticks. An isolated pause delays only one and must not slow down failure detection, so outliers are capped
// unless the process is clearly starved.
func (s *delays) expected() time.Duration {
	// The shortest of the longest delays: that many Ticks were at least this late.
	recurring := s.recent[0]
	if recurring >= starvedDelay {
		return s.longest()
	}
	return min(s.longest(), outlierFactor*recurring)
}

// ExtendIfDelayed returns how long something may take before it counts as failed: limit, or longer if this process was
// delayed repeatedly in the recent past.
func (w *Watch) ExtendIfDelayed(limit time.Duration) time.Duration {
	return max(limit, min(delayFactor*w.delays.expected(), longestTimeout))
}

// ExcuseDelay declares that the Tick at now may be late by up to delay on purpose, because an idle node has slowed its
// timers. That lateness counts neither as CPU starvation nor as a pause.
func (w *Watch) ExcuseDelay(now, delay time.Duration) {
	w.delays.due = max(w.delays.due, min(now, w.delays.due+delay))
}

// Delay returns the longest recent delay of this process, including pauses.
func (w *Watch) Delay() time.Duration { return w.delays.longest() }

// timeout returns how long a node may be silent before it is suspected.
func (w *Watch) timeout() time.Duration { return w.ExtendIfDelayed(w.cfg.Timeout) }
