package replica

import (
	"time"

	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/eviction"
)

// evictionPause is the time between two rounds of eviction for disk space. Within it, the replicas flush the deletions
// of the last round and withdraw their request until they have compacted them.
const evictionPause = 5 * time.Second

// throttle limits what a leader logs while its shard is short of disk space.
type throttle struct {
	shortage *kv.Shortage // nil while the disks have space
	// credit is how many bytes may be logged now. An entry may overdraw it; later ones then wait.
	credit    int64
	updatedAt time.Duration
	// evictAt is the earliest time for the next round of eviction.
	evictAt time.Duration
}

// SetShortage sets the restrictions on a shard that is short of disk space; nil lifts them. During a shortage, call it
// with each tick. It refills the token bucket that limits how many bytes the leader logs, and starts a round of
// eviction (shedding) if s asks for one.
func (r *Replica) SetShortage(s *kv.Shortage) {
	t, now := &r.writes.throttle, r.cfg.now().Monotonic
	var e *eviction.Evictor
	if r.writes.evaluator != nil {
		e = r.writes.evaluator.Limits().Evictor()
	}
	if s == nil {
		*t = throttle{}
		e.StopShedding()
		return
	}
	earned := s.BytesPerSecond * int64(min(now-t.updatedAt, time.Second)/time.Millisecond) / 1000
	if earned > 0 { // calls in quick succession must not lose their fractions of a byte
		t.credit, t.updatedAt = min(t.credit+earned, s.BytesPerSecond/4), now
	}
	// Rounds of eviction are evictionPause apart, counted from the end of the last one, so that compaction can free the
	// space before more keys are evicted.
	t.shortage = s
	switch {
	case e.Shedding():
		t.evictAt = now + evictionPause
	case s.EvictPercent > 0 && now >= t.evictAt && e.Shed(s.EvictPercent):
		t.evictAt = now + evictionPause
	}
}

// exhausted reports whether new writes must wait for more credit.
func (t *throttle) exhausted() bool { return t.credit < 0 }

// charge accounts for a proposed entry.
func (t *throttle) charge(entry []byte) {
	if t.shortage != nil {
		t.credit -= int64(len(entry) + loggedOverheadBytes)
	}
}

// loggedOverheadBytes is roughly what the log adds to a small entry: record headers, the hard state and alignment.
const loggedOverheadBytes = 128
