package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

var (
	primary = slot.Of([]byte("a"))
	payment = txn.ID{Node: 2, Number: 7}
)

// lock prepares a participant of a transaction that writes to a key in the slot of a.
func (a *alone) lock(id txn.ID, commands ...command.Operation) *Request {
	a.t.Helper()
	participant := txn.Participant{
		Transaction: id, Slot: primary, Primary: primary, Slots: []katakv.Slot{primary}, Commands: commands,
	}
	return a.submit(participant.Operation())
}

func (a *alone) step(step txn.Step) { a.submit(txn.StepOf(payment, primary, step)) }

func TestRequestsWaitForLockedKeys(t *testing.T) {
	a := newAlone(t)
	a.lock(payment, do("set", "a", "1"))
	a.sync()
	read, other := a.submit(do("get", "a")), a.submit(do("get", "b"))
	write := a.submit(do("append", "a", "2"), do("get", "a"))
	both := a.submit(do("get", "b"), do("get", "a"))
	popped := a.submit(do("blpop", "b", "{a}list", "a", "0"))
	younger := a.lock(txn.ID{Node: 3}, do("get", "a"))
	older := a.lock(txn.ID{Node: 1}, do("get", "a"))
	a.sync()
	for _, r := range []*Request{read, write, both, popped, older} {
		a.expect(r, "")
	}
	a.expect(other, "nil")
	if answer, err := txn.DecodeParticipantAnswer(&a.replies(younger)[0]); err != nil || answer.Outcome != txn.ParticipantConflict {
		t.Errorf("the younger transaction: %+v, %v", answer, err)
	}
	a.step(txn.StepCommit)
	a.expect(read, "") // the decision is not in the log yet
	a.sync()
	a.expect(read, "1")
	if got := a.replies(both); len(got) != 2 || brief(&got[1]) != "12" { // behind the write
		t.Errorf("two reads: got %d replies", len(got))
	}
	if got := a.replies(write); brief(&got[1]) != "12" {
		t.Errorf("after the write: %s", brief(&got[1]))
	}
	if answer, err := txn.DecodeParticipantAnswer(&a.replies(older)[0]); err != nil || brief(&answer.Replies[0]) != "12" {
		t.Errorf("the older transaction: %+v, %v", answer, err)
	}
}

// TestReadsOfAllKeysWaitForEarlierParticipants has a participant prepared while a listing waits for another one.
func TestReadsOfAllKeysWaitForEarlierParticipants(t *testing.T) {
	a := newAlone(t)
	a.lock(payment, do("set", "a", "1"))
	a.sync()
	count := a.submit(keyspace.CountRange(slot.All))
	a.sync()
	a.lock(txn.ID{Node: 5}, do("set", "{a}b", "1"))
	a.sync()
	a.expect(count, "")
	a.step(txn.StepCommit)
	a.sync()
	if got := a.replies(count)[0]; got.Array[1].Int != 1 {
		t.Errorf("got %+v, want one key", got)
	}
}

func TestFlushIsNotOvertakenByTransactions(t *testing.T) {
	a := newAlone(t)
	a.lock(payment, do("set", "a", "1"))
	a.sync()
	flush := a.submit(keyspace.FlushRange(slot.All, true))
	behind := a.lock(txn.ID{Node: 1}, do("set", "{a}b", "1"))
	a.sync()
	a.expect(flush, "")
	if answer, err := txn.DecodeParticipantAnswer(&a.replies(behind)[0]); err != nil || answer.Outcome != txn.ParticipantConflict {
		t.Errorf("behind the flush: %+v, %v", answer, err)
	}
	a.step(txn.StepCommit)
	a.sync()
	left := a.submit(do("exists", "a"))
	a.sync()
	if a.replies(flush); a.replies(left)[0].Int != 0 {
		t.Error("the flush has left what the transaction wrote")
	}
	after := a.lock(txn.ID{Node: 1}, do("set", "{a}b", "1"))
	a.sync()
	if answer, err := txn.DecodeParticipantAnswer(&a.replies(after)[0]); err != nil || answer.Outcome != txn.ParticipantLogged {
		t.Errorf("after the flush: %+v, %v", answer, err)
	}
}

func TestUnfinishedTransactionsAreReported(t *testing.T) {
	a := newAlone(t)
	now := Time{Monotonic: time.Hour, Wall: 1_800_000_000_000}
	a.cfg.Now = &now
	a.lock(payment, do("set", "a", "1"))
	a.sync()
	var reports []time.Duration
	for i := range 600 {
		if since := a.LockedSince(); i <= 50 && since != 0 || i > 55 && since/1000 != 1_800_000_000 {
			t.Errorf("locked since %d after %d00 ms", since, i)
		}
		now.Monotonic += 100 * time.Millisecond
		now.Wall += 100
		for more := a.HasWork(); more; more = a.HasWork() {
			var out Output
			if err := a.Collect(a.writer, &out); err != nil {
				t.Fatal(err)
			}
			a.Finish(&out)
			for _, u := range out.Unfinished {
				reports = append(reports, now.Monotonic-time.Hour)
				if u.ID != payment || u.Primary != primary {
					t.Errorf("got %+v", u)
				}
			}
		}
	}
	for i, at := range reports[1:] { // keys are free soon after what held up the others is over
		if pause := at - reports[i]; pause < 1900*time.Millisecond || pause > 4500*time.Millisecond {
			t.Errorf("reported after %v, and then after %v", reports[i], at)
		}
	}
	if first, last := reports[0], reports[len(reports)-1]; first < leaderPatience || first > 2*leaderPatience || last < 55*time.Second {
		t.Errorf("reported from %v to %v", first, last)
	}
	a.step(txn.StepAbort)
	a.sync()
	if a.raft.state.Meta().Transactions != 0 || a.HasWork() || a.LockedSince() != 0 {
		t.Errorf("%d are left, locked since %d", a.raft.state.Meta().Transactions, a.LockedSince())
	}
}
