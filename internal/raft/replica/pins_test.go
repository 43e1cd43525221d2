package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const testHold = 250 * time.Millisecond

func (a *alone) takePin(id uint64, hold time.Duration) *Request {
	return a.submit(internode.PinStep{Action: internode.TakePin, ID: id, Hold: hold}.Operation())
}

// stepAfter returns a further step for the pin that a TakePin has made.
func (a *alone) stepAfter(taken *Request, action internode.PinAction) internode.PinStep {
	step, _ := pinStepOf(taken)
	pinned, _ := internode.DecodePinned(&a.replies(taken)[0])
	return internode.PinStep{Action: action, ID: step.ID, Index: pinned.Index}
}

func (a *alone) confirmPin(taken *Request) internode.PinVerdict {
	return internode.PinVerdict(a.replies(a.submit(a.stepAfter(taken, internode.ConfirmPin).Operation()))[0].Int)
}

// countPinned returns the number of keys in a pin, or -1 if it is lost.
func (a *alone) countPinned(taken *Request) int64 {
	step := a.stepAfter(taken, internode.ReadPin)
	req := &Request{Operations: []command.Operation{step.Reading(keyspace.CountRange(slot.All))}}
	long := a.reads.pinnedRead(&step, Completion{Request: req})
	if long == nil {
		return -1
	}
	page, _ := keyspace.DecodeKeyPage(&long.Answer(func() bool { return true }).Replies[0])
	return page.Count
}

func TestHoldKeepsPinCurrent(t *testing.T) {
	a, _ := newFreezable(t)
	defer a.pins.dropAll()
	a.submit(participantOf(1, "a"))
	taken := a.takePin(7, testHold)
	refused, held := a.submit(participantOf(2, "b")), a.submit(do("incr", "n"))
	a.sync()
	if a.participantOutcome(refused) != txn.ParticipantConflict || a.answered(held) || a.answered(taken) {
		t.Fatalf("while a participant is prepared: got %+v; want no pin, no write and no further participant", a.done)
	}
	a.submit(txn.StepOf(txn.ID{Node: 1, Number: 1}, 0, txn.StepCommit))
	a.sync()
	a.submit(txn.StepOf(txn.ID{Node: 1, Number: 1}, 0, txn.StepForget))
	a.sync()
	if got := a.confirmPin(taken); got != internode.PinCurrentByHold {
		t.Errorf("got verdict %d, want a current pin", got)
	}
	a.sync()
	if got := a.countPinned(taken); !a.answered(held) || got != 1 {
		t.Errorf("got %d pinned keys, want only that of the transaction, and a reply to the held write", got)
	}
}

func TestWriteOutdatesPin(t *testing.T) {
	for _, hold := range []time.Duration{0, testHold} {
		a, now := newFreezable(t)
		taken := a.takePin(7, hold)
		now.Monotonic += hold
		if got := a.confirmPin(a.takePin(8, 0)); got != internode.PinCurrent {
			t.Errorf("hold %v, without a write: got verdict %d", hold, got)
		}
		a.submit(do("incr", "n"))
		a.sync()
		if got := a.confirmPin(taken); got != internode.PinOutdated {
			t.Errorf("hold %v, after a write: got verdict %d", hold, got)
		}
		a.pins.dropAll()
	}
}

func TestPinsAreBounded(t *testing.T) {
	a, now := newFreezable(t)
	var taken []*Request
	for id := range uint64(maxPins + 1) {
		taken = append(taken, a.takePin(id, 0))
	}
	if a.countPinned(taken[0]) != -1 || a.countPinned(taken[1]) != 0 {
		t.Errorf("after %d pins: want only the oldest lost", len(taken))
	}
	now.Monotonic += internode.PinLife
	a.Tick()
	if !a.pins.idle() {
		t.Errorf("got %d pins after their life, want none", len(a.pins.kept))
	}
}

func TestHoldForSearchesRefusesOnlyParticipants(t *testing.T) {
	a, _ := newFreezable(t)
	step := func(action internode.PinAction) *Request {
		return a.submit(internode.PinStep{Action: action, ID: 7}.Operation())
	}
	a.submit(participantOf(1, "a"))
	hold := internode.PinStep{Action: internode.HoldParticipants, ID: 7, Hold: testHold, Searches: 2}
	held, write := a.submit(hold.Operation()), a.submit(do("incr", "n"))
	a.sync()
	if !a.answered(write) || a.answered(held) {
		t.Fatalf("while a participant is prepared: got %+v; want only the write answered", a.done)
	}
	a.submit(txn.StepOf(txn.ID{Node: 1, Number: 1}, 0, txn.StepCommit))
	a.sync()
	if pinned, _ := internode.DecodePinned(&a.replies(held)[0]); pinned.Index != a.raft.applied() {
		t.Errorf("got index %d, want %d", pinned.Index, a.raft.applied())
	}
	awaited := step(internode.AwaitHold)
	step(internode.LeaveHold)
	refused := a.submit(participantOf(2, "b"))
	a.sync()
	if a.participantOutcome(refused) != txn.ParticipantConflict || a.answered(awaited) {
		t.Error("the hold has ended before the last search left")
	}
	step(internode.LeaveHold)
	prepared := a.submit(participantOf(3, "b"))
	a.sync()
	if a.participantOutcome(prepared) != txn.ParticipantLogged || !a.answered(awaited) || !a.pins.idle() {
		t.Error("the hold outlasts the last search")
	}
}
