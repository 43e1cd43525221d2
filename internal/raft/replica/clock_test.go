package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// at is a moment: seconds of monotonic time, and of a wall clock that began at 1,000,000 ms.
func at(monotonic, wall float64) Time {
	return Time{
		Monotonic: time.Duration(monotonic * float64(time.Second)),
		Wall:      1_000_000 + int64(wall*1000),
	}
}

func TestPace(t *testing.T) {
	tests := []struct {
		name  string
		now   Time
		stamp float64 // seconds, as the wall clock
	}{
		{"the first stamp is the wall clock", at(1, 0), 0},
		{"it follows", at(2, 1), 1},
		{"a jump ahead is followed at twice the speed", at(3, 3600), 3},
		{"and again", at(4, 3601), 5},
		{"half the speed once the clock is mended", at(6, 4), 6},
		{"until the clock is there", at(16, 11), 11},
		{"a jump back never goes back", at(17, -3600), 11.5},
		{"even when no time passes", at(17, -3600), 11.5},
		{"an idle hour may be one", at(3617, 3612), 3612},
	}
	var p stampClock
	for _, tt := range tests {
		if got, want := p.stamp(tt.now), 1_000_000+int64(tt.stamp*1000); got != want {
			t.Errorf("%s: got %d, want %d", tt.name, got, want)
		}
	}
}

// A new shard whose leader's wall clock is behind another one, and nobody knows which is right, begins with the later:
// else what is written now expires too early once a majority agrees on that.
func TestPaceBeginsWithTheLatestClock(t *testing.T) {
	p := stampClock{leaps: true}
	first := p.stamp(at(1, -2400).Judged(ClocksDiffer, at(1, 0).WallAhead()))
	later := p.stamp(at(11, -2390).Judged(ClocksAgree, at(11, 10).WallAhead()))
	if first != 1_000_000 || later != 1_010_000 {
		t.Errorf("got %d, and %d ten seconds later", first, later)
	}
}

// Stamps that come faster than a millisecond must not keep the clock from moving.
func TestPaceOfManyStamps(t *testing.T) {
	var p stampClock
	p.stamp(at(0, 0))
	for i := range 100_000 { // ten seconds
		p.stamp(at(float64(i)/10_000, -50))
	}
	if got := p.last.clock - 1_000_000; got < 4900 || got > 5000 {
		t.Errorf("slowed down: the clock moved by %d ms in 10 s, want half of that", got)
	}
	p = stampClock{}
	p.stamp(at(0, 0))
	for i := range 100_000 {
		p.stamp(at(float64(i)/10_000, 3600))
	}
	if got := p.last.clock - 1_000_000; got < 19_000 || got > 20_000 {
		t.Errorf("sped up: the clock moved by %d ms in 10 s, want twice of that", got)
	}
}

// A leader goes on from where it saw the clock, however long ago that was, and not from its own wall clock.
func TestPaceOfNewLeader(t *testing.T) {
	var p stampClock
	p.record(1_000_000, at(10, 0))
	if got := p.stamp(at(15, 7200)); got != 1_010_000 {
		t.Errorf("after 5 s with a clock 2 hours ahead: got %d, want 10 s on", got)
	}
	alarm := func(wall float64, agreement ClockAgreement) bool {
		now := at(15, wall)
		now.Agreement = agreement
		return p.alarm(now) != ""
	}
	if alarm(7200, ClocksAgree) || alarm(7200, ClocksUnknown) {
		t.Error("a shard that has rested for 2 hours is told of as a wrong clock")
	}
	if !alarm(7200, ClocksDiffer) || alarm(7200, ClocksDiffer) {
		t.Error("a clock 2 hours ahead is not told of once")
	}
	if alarm(10, ClocksDiffer) || !alarm(-7200, ClocksDiffer) {
		t.Error("a clock 2 hours behind is not told of after it was right")
	}
}

// What a leader stamped and nobody committed is no time that has passed: whoever leads anew goes on from what others
// committed meanwhile. Seed 925352011016681650, where a shard forgot a request at once.
func TestPaceAfterLostStamps(t *testing.T) {
	var p stampClock
	p.record(1_000_000, at(0, 0))
	p.beginTerm()
	if got := p.stamp(at(5, 3600)); got != 1_010_000 {
		t.Fatalf("got %d, want twice the speed for 5 s", got)
	}
	p.record(1_010_000-1, at(20, 3600)) // by another leader, at half the speed
	p.beginTerm()
	if got := p.stamp(at(21, 3600)); got != 1_011_999 {
		t.Errorf("got %d, want 2 s after what was seen a second ago", got)
	}
}

// A leader makes its first stamp after it has applied what others committed: it goes on from there.
func TestPaceAfterWhatOthersCommitted(t *testing.T) {
	var p stampClock
	p.record(1_000_000, at(0, 0))
	p.beginTerm()
	p.record(1_010_000, at(20, 3600)) // others went on, at half the speed
	if got := p.stamp(at(21, 3600)); got != 1_012_000 {
		t.Errorf("got %d, want 2 s after what was seen a second ago", got)
	}
}

// An entry that did not move the clock remembers things from when it was applied all the same. Seed 604, where nobody
// led for a while.
func TestPaceCountsFromTheLastEntry(t *testing.T) {
	var p stampClock
	p.record(1_000_000, at(0, 0))
	p.record(1_000_000, at(20, 3600))
	p.beginTerm()
	if got := p.stamp(at(21, 3600)); got != 1_002_000 {
		t.Errorf("got %d, want 2 s after the last entry", got)
	}
	p.beginTerm()
	p.record(1_000_000, at(25, 3600)) // what the leader before had left
	if got := p.stamp(at(26, 3600)); got != 1_002_000 {
		t.Errorf("got %d, want 2 s after the last entry", got)
	}
}

func TestPaceOfIdleShardWhileClocksDiffer(t *testing.T) {
	for wall, want := range map[float64]int64{3660: 1_061_000, -3540: 1_059_500} {
		p := stampClock{leaps: true}
		p.stamp(at(0, 0))
		if got := p.stamp(at(60, wall).Judged(ClocksDiffer, at(60, wall).WallAhead())); got != want {
			t.Errorf("after an idle minute with the wall clock at %v s: got %d, want %d", wall, got, want)
		}
	}
}

// TestExpiryTimeAfterALateEntry applies an entry of term 1 ten seconds after the one before.
func TestExpiryTimeAfterALateEntry(t *testing.T) {
	const start = 1_000_000
	for _, test := range []struct {
		name          string
		term          katakv.Term
		step          katakv.Index
		advance, want int64
	}{
		{"of an earlier term", 2, 0, 99, 9_899},
		{"that was stamped late enough", 2, 0, 6_000, 6_000},
		{"of the current term", 1, 0, 99, 99},
		{"after a clock step", 2, 7, 99, 99},
	} {
		c := clocks{keys: stampClock{leaps: true}}
		meta := layout.Meta{AppliedTerm: 1}
		meta.Time = start
		c.record(&meta, 1, at(0, 0))
		meta.Time, meta.Step.Index = start+test.advance, test.step
		c.record(&meta, test.term, at(10, 10))
		if got := c.keys.current(at(10, 10)) - start; got != test.want {
			t.Errorf("an entry %s: the shard's time has advanced by %d ms, want %d", test.name, got, test.want)
		}
	}
}

func TestExpiryTimeRunsEvenlyUntilAStep(t *testing.T) {
	for _, wall := range []float64{3660, -3540} {
		p := stampClock{leaps: true}
		p.stamp(at(0, 0))
		if got := p.stamp(at(60, wall).Judged(ClocksAgree, at(60, wall).WallAhead())); got != 1_060_000 {
			t.Errorf("after an idle minute with the wall clock at %v s: got %d, want a minute more", wall, got)
		}
	}
}

// A follower gets a shard's first entries in one batch, while the nodes hold back a leap. All of them must be shifted.
func TestHeldLeapCoversTheFirstEntriesOfAShard(t *testing.T) {
	c, now := clocks{keys: stampClock{leaps: true}}, at(0, 0)
	now.Holding = true
	c.recordHold(3, now)
	meta := layout.Meta{Applied: 9, AppliedTerm: 1}
	meta.Time = now.Wall
	if c.record(&meta, 1, now); c.heldFrom != 3 {
		t.Errorf("records are shifted from index %d on, want 3", c.heldFrom)
	}
}
