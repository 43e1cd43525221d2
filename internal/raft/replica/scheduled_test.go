package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// A participant that is scheduled between the expiry of two keys sees exactly one of them, however late the leader gets
// to it. No reader sees the second key expire before the participant takes effect.
func TestScheduledParticipant(t *testing.T) {
	for _, wokenByRead := range []bool{false, true} {
		a, now := newAlone(t), at(1, 1)
		a.cfg.Now = &now
		a.submit(do("set", "early", "1", "px", "100"), do("set", "late", "1", "px", "101"))
		a.sync()
		participant := txn.Participant{
			Transaction: payment, Slot: primary, Primary: primary, Slots: []katakv.Slot{primary},
			Watched:  []txn.WatchedIn{{Watched: txn.Watched{Key: []byte("early"), From: now.Wall + 100}}},
			Commands: []command.Operation{do("persist", "late")},
		}
		scheduled, before := a.submit(participant.Operation()), a.submit(do("get", "early"))
		a.Tick()
		a.sync()
		a.expect(scheduled, "")
		a.expect(before, "1")

		now.Monotonic, now.Wall = now.Monotonic+200*time.Millisecond, now.Wall+200
		if !wokenByRead {
			a.Tick()
			a.submit(do("get", "other"))
			a.sync()
			a.replies(scheduled)
		}
		after := a.submit(do("get", "late"))
		a.sync()
		if got := a.participantOutcome(scheduled); got != txn.ParticipantLogged {
			t.Fatalf("woken by a read %v: got outcome %v", wokenByRead, got)
		}
		a.expect(after, "")
		a.step(txn.StepCommit)
		a.sync()
		a.expect(after, "1")
	}
}
