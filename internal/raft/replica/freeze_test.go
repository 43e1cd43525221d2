package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const testFreeze = 800 * time.Millisecond

func snapshotStep(id internode.SnapshotID, round internode.SnapshotRound) command.Operation {
	return internode.SnapshotStep{ID: id, Round: round, Freeze: testFreeze}.Operation(1)
}

func newFreezable(t *testing.T) (*alone, *Time) {
	t.Helper()
	a, now := newAlone(t), &Time{Monotonic: time.Hour}
	a.cfg.Now = now
	return a, now
}

func participantOf(number uint64, key string) command.Operation {
	p := txn.Participant{
		Transaction: txn.ID{Node: 1, Number: number}, Slots: []katakv.Slot{0},
		Commands: []command.Operation{do("incr", key)},
	}
	return p.Operation()
}

func (a *alone) participantOutcome(req *Request) txn.ParticipantOutcome {
	answer, _ := txn.DecodeParticipantAnswer(&a.replies(req)[0]) // a malformed answer has no outcome
	return answer.Outcome
}

func (a *alone) answered(req *Request) bool {
	_, done := a.done[req]
	return done
}

func TestSnapshotRounds(t *testing.T) {
	a, _ := newFreezable(t)
	open := a.submit(participantOf(1, "a"))
	drain := a.submit(snapshotStep(7, internode.RoundDrain))
	rejected, plain := a.submit(participantOf(2, "b")), a.submit(do("incr", "n"))
	a.sync()
	if a.participantOutcome(open) != txn.ParticipantLogged || a.participantOutcome(rejected) != txn.ParticipantConflict ||
		!a.answered(plain) || a.answered(drain) {
		t.Fatalf("while a participant is prepared: got %+v; want only new participants rejected, and no reply to the drain", a.done)
	}
	a.submit(txn.StepOf(txn.ID{Node: 1, Number: 1}, 0, txn.StepCommit))
	a.sync()
	a.replies(drain)

	early := a.submit(do("incr", "n"))
	pin := a.submit(snapshotStep(7, internode.RoundPin))
	late := a.submit(do("incr", "n"))
	a.sync()
	if a.replies(pin)[0].Int != 1 || a.done[pin].Index != a.done[early].Index || a.answered(late) {
		t.Fatalf("got %+v; want a pin at the end of the log, and the later write held back", a.done[pin])
	}
	a.submit(internode.ResumeWrites(1)) // neither an archive's cut nor another snapshot ends the freeze
	a.submit(snapshotStep(8, internode.RoundConfirm))
	a.sync()
	confirm := a.submit(snapshotStep(7, internode.RoundConfirm))
	if a.done[confirm].Index != a.done[pin].Index {
		t.Errorf("confirmed at index %d, pinned at %d", a.done[confirm].Index, a.done[pin].Index)
	}
	retried := a.submit(participantOf(3, "b"))
	a.sync()
	if a.replies(late)[0].Int != 3 || a.participantOutcome(retried) != txn.ParticipantLogged {
		t.Errorf("after the snapshot: got %+v and %+v", a.done[late], a.done[retried])
	}
}

func TestNothingIsPinnedWhileAParticipantIsPrepared(t *testing.T) {
	a, now := newFreezable(t)
	a.submit(participantOf(1, "a"))
	drain := a.submit(snapshotStep(7, internode.RoundDrain))
	a.sync()
	now.Monotonic += testFreeze
	pin := a.submit(snapshotStep(7, internode.RoundPin))
	a.replies(drain)
	if got := a.replies(pin)[0].Int; got != 0 {
		t.Errorf("got %d, want 0", got)
	}
}

func TestFreezeEndsWithoutItsRequester(t *testing.T) {
	a, now := newFreezable(t)
	for _, tt := range []struct {
		after  time.Duration
		frozen bool
	}{{0, true}, {testFreeze - 1, true}, {1, false}, {testFreeze - 1, false}, {1, true}} {
		now.Monotonic += tt.after
		a.submit(snapshotStep(7, internode.RoundDrain))
		if a.Pause.frozen() != tt.frozen {
			t.Errorf("at %v: frozen is %v, want %v", now.Monotonic-time.Hour, a.Pause.frozen(), tt.frozen)
		}
	}
}

func TestFreezeYieldsToDeadlinesUnlessForced(t *testing.T) {
	for _, op := range []command.Operation{do("incr", "n"), participantOf(1, "a")} {
		for _, force := range []bool{false, true} {
			a, now := newFreezable(t)
			a.submit(internode.SnapshotStep{ID: 7, Round: internode.RoundDrain, Freeze: testFreeze, Force: force}.Operation(1))
			if !txn.IsPrepare(&op) {
				a.submit(snapshotStep(7, internode.RoundPin))
			}
			a.Submit(&Request{Shard: 1, Operations: []command.Operation{op}, Until: now.Monotonic + thawMargin + 1}, &Output{})
			before := a.Pause.frozen()
			now.Monotonic++
			if !before || a.Pause.frozen() != force {
				t.Errorf("%s, force %v: frozen is %v, then %v", op.Spec.Name, force, before, a.Pause.frozen())
			}
		}
	}
}
