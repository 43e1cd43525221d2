package simcheck

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Liveness checks that a cluster recovers once faults have stopped: every shard must accept a write within one time
// limit, and once clients have stopped too, its replicas must be equal within another. It has no clock; callers pass
// the time.
type Liveness struct {
	write, converge time.Duration
	healed, quiet   time.Duration // when faults and clients stopped; Never before that
	waits           []wait        // sorted by shard
}

// wait is what a shard has yet to achieve.
type wait struct {
	shard               katakv.ShardID
	accepted, converged bool
}

// NewLiveness returns a checker with time limits for the first write and for convergence.
func NewLiveness(write, converge time.Duration) *Liveness {
	return &Liveness{write: write, converge: converge, healed: check.Never, quiet: check.Never}
}

// Healed records that faults have stopped, and which shards there are. All time limits start again.
func (l *Liveness) Healed(now time.Duration, shards []katakv.ShardID) {
	l.healed, l.quiet, l.waits = now, check.Never, nil
	for _, shard := range slices.Sorted(slices.Values(shards)) {
		l.waits = append(l.waits, wait{shard: shard})
	}
}

// Quiet records that clients have stopped writing, so that replicas can become equal.
func (l *Liveness) Quiet(now time.Duration) { l.quiet = now }

// Accepted records that a shard acknowledged a write that was sent after faults had stopped.
func (l *Liveness) Accepted(now time.Duration, shard katakv.ShardID) error {
	w := l.wait(shard)
	if w == nil || w.accepted {
		return nil
	}
	w.accepted = true
	return l.late(now, l.healed, l.write, shard, "acknowledged a write")
}

// Converged records that all replicas of a shard have applied the same index. It has no effect before Quiet.
func (l *Liveness) Converged(now time.Duration, shard katakv.ShardID) error {
	w := l.wait(shard)
	if w == nil || w.converged || l.quiet == check.Never {
		return nil
	}
	w.converged = true
	return l.late(now, l.quiet, l.converge, shard, "has equal replicas")
}

func (l *Liveness) late(now, since, limit time.Duration, shard katakv.ShardID, what string) error {
	if took := now - since; took > limit {
		return fmt.Errorf("at %v: %v %s after %v, limit %v", now, shard, what, took, limit)
	}
	return nil
}

// Check returns an error for every shard that has exceeded a time limit.
func (l *Liveness) Check(now time.Duration) error {
	var errs []error
	for _, w := range l.waits {
		if !w.accepted && now-l.healed > l.write {
			errs = append(errs, fmt.Errorf("at %v: %v acknowledged no write since faults stopped at %v, limit %v",
				now, w.shard, l.healed, l.write))
		}
		if !w.converged && l.quiet != check.Never && now-l.quiet > l.converge {
			errs = append(errs, fmt.Errorf("at %v: the replicas of %v differ since clients stopped at %v, limit %v",
				now, w.shard, l.quiet, l.converge))
		}
	}
	return errors.Join(errs...)
}

// Done reports whether every shard has accepted a write and converged.
func (l *Liveness) Done() bool {
	return l.quiet != check.Never &&
		!slices.ContainsFunc(l.waits, func(w wait) bool { return !w.accepted || !w.converged })
}

func (l *Liveness) wait(shard katakv.ShardID) *wait {
	for i := range l.waits {
		if l.waits[i].shard == shard {
			return &l.waits[i]
		}
	}
	return nil
}
