package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// newHolding returns a leader with a write in its log that waits for the disk, and one that has come after a request to
// hold back writes.
func newHolding(t *testing.T) (a *alone, now *Time, hold, late *Request) {
	t.Helper()
	a, now = newAlone(t), &Time{Monotonic: time.Hour}
	a.cfg.Now = now
	a.submit(do("incr", "n"))
	hold = a.submit(internode.HoldWrites(1))
	late = a.submit(do("incr", "n"))
	if len(a.logged) != 1 || len(a.done) != 0 {
		t.Fatalf("%d entries are logged and %d requests answered; want the first write alone", len(a.logged), len(a.done))
	}
	return a, now, hold, late
}

// The first round of a moment names the end of the log, once that is applied. The second sees that nothing has come since.
func TestHeldWritesComeBehindTheMark(t *testing.T) {
	a, _, hold, late := newHolding(t)
	a.sync()
	a.replies(hold)
	resume := a.submit(internode.ResumeWrites(1))
	slots, err := a.replies(resume)[0].SlotRange()
	if mark := a.done[hold].Index; mark != ownTerm+1 || a.done[resume].Index != mark || slots != slot.All || err != nil {
		t.Errorf("got index %d, then %d with slots %v, %v; want %d twice", mark, a.done[resume].Index, slots, err, ownTerm+1)
	}
	a.sync()
	if got := a.replies(late)[0].Int; got != 2 || a.done[late].Index != ownTerm+2 {
		t.Errorf("the write that was held back: got %d at index %d", got, a.done[late].Index)
	}
	again := a.submit(internode.ResumeWrites(1))
	if got := a.done[again].Index; got != ownTerm+2 {
		t.Errorf("a later question finds index %d; want %d, since a write came behind the mark", got, ownTerm+2)
	}
}

// Whoever asked may be gone, so time ends it as well. And however many ask, writes go on in between.
func TestWritesAreHeldBackOnlyForAMoment(t *testing.T) {
	a, now, _, late := newHolding(t)
	a.sync()
	now.Monotonic += MaxHold - 1
	if a.HasWork() || len(a.writes.proposals.queue) != 1 {
		t.Errorf("it has work: %v, and %d writes wait; want that it rests with one", a.HasWork(), len(a.writes.proposals.queue))
	}
	now.Monotonic++
	a.sync()
	a.replies(late)
	for _, tt := range []struct {
		after time.Duration
		held  bool
	}{{holdPause - MaxHold - 1, false}, {1, true}, {MaxHold, false}, {holdPause - MaxHold, true}} {
		now.Monotonic += tt.after
		var out Output
		a.Submit(&Request{Shard: 1, Operations: []command.Operation{internode.HoldWrites(1)}}, &out)
		if a.Pause.holdsWrites() != tt.held || len(out.Held) == 1 != tt.held {
			t.Errorf("at %v it holds back writes: %v, and tells the core of %v; want %v", now.Monotonic-time.Hour, a.Pause.holdsWrites(), out.Held, tt.held)
		}
	}
}

// A moment is not worth a refused write.
func TestNoWriteMissesItsDeadlineForAMoment(t *testing.T) {
	for _, first := range []bool{true, false} {
		a, now := newAlone(t), &Time{Monotonic: time.Hour}
		a.cfg.Now = now
		write := &Request{Shard: 1, Operations: []command.Operation{do("incr", "n")}, Until: now.Monotonic + MaxHold}
		requests := []*Request{write, {Shard: 1, Operations: []command.Operation{internode.HoldWrites(1)}}}
		if !first {
			requests[0], requests[1] = requests[1], requests[0]
		}
		for _, r := range requests {
			a.Submit(r, &Output{})
		}
		a.sync()
		if got := a.replies(write)[0].Int; got != 1 {
			t.Errorf("got %d; want 1", got)
		}
	}
}

// A leader that is lost with entries that nobody else has must not have named them.
func TestNoMarkOfALostLeader(t *testing.T) {
	a, _, hold, _ := newHolding(t)
	var out Output
	a.Close(&out)
	at := slices.IndexFunc(out.Completions, func(c Completion) bool { return c.Request == hold })
	if at < 0 || out.Completions[at].Err == nil || out.Completions[at].Err.Code != katakv.CodeNotLeader {
		t.Errorf("got %+v", out.Completions)
	}
}
