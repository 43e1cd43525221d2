package kv_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

var released = text(command.ErrorReply(command.ErrReleasedRequest)) + "; "

func sequenceID(name string, number int) string { return fmt.Sprintf("~seq~%016s~%d", name, number) }

// sequenced gives op the id of a request of a sequence.
func sequenced(name string, number int, op command.Operation) command.Operation {
	return idempotent(sequenceID(name, number), time.Minute, op)
}

// sequenceShard is a shard with a clock that the test sets.
type sequenceShard struct {
	*testing.T
	w     *kv.Writer
	m     *kv.ShardState
	clock int64
}

func newSequenceShard(t *testing.T) *sequenceShard {
	t.Helper()
	e := engine.NewMemory()
	return &sequenceShard{t, kv.NewWriter(e), makeReplica(t, e, 1, every()), noon}
}

// apply executes ops in one entry.
func (s *sequenceShard) apply(ops ...command.Operation) []command.Reply {
	s.Helper()
	e := kv.NewEvaluator(s.w.Engine(), s.m)
	data, replies := evaluate(s, e, s.m.Meta().Applied+1, s.clock, ops...)
	applyEntry(s, s.w, s.m, data)
	return replies
}

// expect applies ops, and checks their replies and the shard's count of remembered bytes.
func (s *sequenceShard) expect(want string, ops ...command.Operation) {
	s.Helper()
	if got := texts(s.apply(ops...)); got != want {
		s.Errorf("got %.300s, want %.300s", got, want)
	}
	meta := s.m.Meta()
	if stored, err := layout.RememberedIn(s.w.Engine(), *meta.Slots); err != nil || stored != meta.Remembered {
		s.Errorf("the shard counts %d bytes of requests, but stores %d (%v)", meta.Remembered, stored, err)
	}
}

// prepare logs a transaction with a request id as its only participant, and returns the answer and the step that
// commits it.
func (s *sequenceShard) prepare(id string, commands ...command.Operation) (command.Reply, command.Operation) {
	s.Helper()
	home := commands[0].Slot()
	p := txn.Participant{
		Transaction: txn.ID{Node: 1, Number: uint64(s.m.Meta().Applied)}, Slot: home, Primary: home,
		Slots: []katakv.Slot{home}, Commands: commands, Idempotent: &command.Idempotent{ID: []byte(id), Retention: time.Minute},
	}
	return s.apply(p.Operation())[0], txn.StepOf(p.Transaction, home, txn.StepCommit)
}

func TestSequenceRejectsReleasedRequests(t *testing.T) {
	s := newSequenceShard(t)
	first, second := sequenced("a", 1, incrBy("n", 1)), sequenced("a", 5, incrBy("other slot", 10))
	s.expect("1; 1; ", first, first)
	s.expect("1; 2; ", first, sequenced("b", 1, incrBy("n", 1)))
	s.expect("10; "+released, second, first)
	s.expect(released+released+`10; "2"; `, first, sequenced("a", 4, incrBy("n", 1)), second, get("n"))
	s.expect("2; ", sequenced("b", 1, incrBy("n", 1))) // other sequences are unaffected
	if got := s.apply(sequenced("a", 5, incrBy("other slot", 11)))[0]; got.Err == nil || got.Err.Code != katakv.CodeReused {
		t.Errorf("another command with the same id: got %s", text(got))
	}
	s.expect("1; 10; ", sequenced("a", 5, in(3, incrBy("other slot", 1))), second)
}

// The table stays the same size however many requests there are, also behind a stuck request.
func TestSequencesTakeConstantSpace(t *testing.T) {
	const writers = 8
	s := newSequenceShard(t)
	stuck := sequenced("stuck", 1, incrBy("stuck", 1))
	s.expect("1; ", stuck)
	for number := 1; number <= 600; number++ {
		var ops []command.Operation
		for w := range writers {
			ops = append(ops, sequenced(fmt.Sprint(w), number, set(fmt.Sprint(w, number), "v")))
		}
		s.expect(strings.Repeat("OK; ", writers), ops...)
		if keys := requestKeys(t, s.w.Engine()); keys > 2*(writers+1) {
			t.Fatalf("%d keys after %d requests of each sequence", keys, number)
		}
		if s.clock += 500; number == 100 {
			s.expect("1; ", stuck)
		}
	}
	s.clock += minute - 501
	s.expect("OK; "+released, set("k", "v"), sequenced("0", 599, set("k", "late")))
	s.clock += minute
	s.expect("OK; ", set("k", "v"))
	if keys := requestKeys(t, s.w.Engine()); keys != 0 {
		t.Errorf("%d keys are left of idle sequences", keys)
	}
}

// storeOrdinary stores the reply to an operation in an ordinary request record.
func storeOrdinary(
	t *testing.T, w *kv.Writer, m *kv.ShardState, op *command.Operation, id *command.Idempotent, reply command.Reply,
) {
	t.Helper()
	e := kv.NewEvaluator(w.Engine(), m)
	e.Begin(m.Meta().Applied+1, layout.Stamp{Clock: noon, Time: noon})
	e.RememberOrdinary(op, id, reply)
	data, err := e.Entry()
	must(t, err)
	applyEntry(t, w, m, data)
}

// Before feature level 13, the requests of a sequence were stored in ordinary records.
func TestSequenceFindsOrdinaryRecords(t *testing.T) {
	s := newSequenceShard(t)
	request := func(number int) command.Operation { return sequenced("a", number, incrBy("n", 1)) }
	first := request(1)
	storeOrdinary(t, s.w, s.m, &first, first.Idempotent, command.IntReply(7))
	s.expect("7; 1; 1; ", request(1), request(2), request(2))
}

func TestSequencesFollowTheirSlots(t *testing.T) {
	low, high, at := halves()
	for name, divide := range map[string]func(s *sequenceShard){
		"split": func(s *sequenceShard) { applyEntry(s, s.w, s.m, splitAt(at, s.m.Meta().Replica).Entry(every())) },
		"recovery after a missed split": func(s *sequenceShard) {
			e, b := s.w.Engine(), s.w.Engine().NewBatch()
			reseed := func(shard katakv.ShardID, first, last katakv.Slot) error {
				seed := inventory.RecoverySeed{Shard: shard, Replica: 70, Slots: &slot.Range{First: first, Last: last}, Index: 99}
				return inventory.Reseed(e, b, &seed, *s.m.Meta())
			}
			if err := errors.Join(reseed(1, 0, at-1), reseed(7, at, katakv.SlotCount-1), e.Commit(b)); err != nil {
				s.Fatal(err)
			}
			s.m = openState(s, e, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSequenceShard(t)
			old, latest := sequenced("a", 1, incrBy(high, 1)), sequenced("b", 1, incrBy(high, 1))
			s.expect("1; 1; 2; ", old, sequenced("a", 2, incrBy(low, 1)), latest)
			divide(s)
			s.expect("1; ", sequenced("a", 2, incrBy(low, 1)))
			s.m = openState(t, s.w.Engine(), 7)
			s.expect(released+"2; 3; ", old, latest, sequenced("a", 3, incrBy(high, 1)))
			s.clock += 2 * minute
			if s.expect("OK; ", set(high, "v")); s.m.Meta().Remembered != 0 {
				t.Errorf("the new shard keeps %d bytes", s.m.Meta().Remembered)
			}
		})
	}
}

// KATA EACH sends one operation for each slot, all with the same id.
func TestSequenceWithManySlots(t *testing.T) {
	s := newSequenceShard(t)
	var ops []command.Operation
	for i := range 1000 {
		ops = append(ops, sequenced("a", 1, incrBy(slot.Range{First: katakv.Slot(i), Last: katakv.Slot(i)}.Key("k"), 1)))
	}
	for range 2 {
		s.expect(strings.Repeat("1; ", len(ops)), ops...)
	}
	s.expect("OK; "+released+released, sequenced("a", 2, set("k", "v")), ops[0], ops[len(ops)-1])
}

func TestSequenceOfTransactions(t *testing.T) {
	s := newSequenceShard(t)
	commands := []command.Operation{incrBy("x", 1), incrBy("y", 2)}
	_, commit := s.prepare(sequenceID("a", 1), commands...)
	s.apply(commit)
	reply, _ := s.prepare(sequenceID("a", 1), commands...)
	if answer, _ := txn.DecodeParticipantAnswer(&reply); answer.Outcome != txn.ParticipantRecalled || texts(answer.Replies) != "1; 2; " {
		t.Errorf("a retry: got %s", text(reply))
	}

	// The client has its reply before the participant is applied, and its next request overtakes the participant.
	_, commit = s.prepare(sequenceID("a", 2), commands...)
	next := sequenced("a", 3, incrBy("z", 1))
	s.expect("1; ", next)
	s.apply(commit)
	for number := 1; number <= 2; number++ {
		if reply, _ := s.prepare(sequenceID("a", number), commands...); text(reply)+"; " != released {
			t.Errorf("a late attempt of transaction %d: got %s", number, text(reply))
		}
	}
	s.expect(`1; "2"; "4"; `, next, get("x"), get("y"))
	if keys := requestKeys(t, s.w.Engine()); keys != 2 {
		t.Errorf("%d keys for one sequence", keys)
	}
}

func TestSequenceOfCrossShardCommands(t *testing.T) {
	s := newSequenceShard(t)
	key := []byte("k")
	r := &txn.Remembered{
		Idempotent: command.Idempotent{ID: []byte(sequenceID("a", 1)), Retention: time.Minute}, Reply: command.IntReply(7),
	}
	s.expect("nil; OK; [7 ]; ", txn.Recall(key, r), txn.Remember(key, r), txn.Recall(key, r))
	s.expect("OK; "+released, sequenced("a", 2, set("other", "v")), txn.Recall(key, r))
	if got := s.apply(txn.Remember(key, r))[0]; got.Err == nil || got.Err.Code != katakv.CodeReused {
		t.Errorf("a late attempt: got %s", text(got))
	}
}

func TestKnownSequencesContinueInFullShard(t *testing.T) {
	s := newSequenceShard(t)
	s.expect("1; ", sequenced("a", 1, incrBy("n", 1)))
	for _, step := range []struct {
		added int64
		want  string
	}{{katakv.MaxRememberedBytes, "2"}, {katakv.MaxRememberedBytes / 4, "error try-again"}} {
		rememberBytes(t, s.w.Engine(), s.m, step.added)
		s.m = openState(t, s.w.Engine(), 1)
		got := s.apply(sequenced("a", int(s.m.Meta().Applied), incrBy("n", 1)), sequenced("new", 1, incrBy("n", 1)))
		if !strings.HasPrefix(text(got[0]), step.want) || !strings.HasPrefix(text(got[1]), "error try-again") {
			t.Errorf("got %s, want %s and a refusal", texts(got), step.want)
		}
	}
}

// A client may choose any bytes as a request id, also those under which a sequence is stored.
func TestOrdinaryIDOfSequenceRecord(t *testing.T) {
	s := newSequenceShard(t)
	key := slot.Range{}.Key("k")
	chosen := func(name string) command.Operation {
		return idempotent(string(layout.SequenceID(0, fmt.Appendf(nil, "%016s", name)).ID), time.Minute, incrBy(key, 1))
	}
	s.expect("1; 2; 1; 2; ", chosen("a"), sequenced("a", 1, incrBy(key, 1)), chosen("a"), sequenced("a", 1, incrBy(key, 1)))
	if got := s.apply(sequenced("b", 1, incrBy(key, 1)), chosen("b"))[1]; got.Err == nil || got.Err.Code != katakv.CodeReused {
		t.Errorf("got %s", text(got))
	}
}
