package coordinator_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/kvtest"
)

// abandoned is a transaction that writes three keys in three slots, and what its coordinator has done of it.
type abandoned struct {
	t     *testing.T
	store *kvtest.Store
	keys  []string
	id    txn.ID
	// losses is how many requests to the last slot get lost.
	losses int
}

func newAbandoned(t *testing.T) *abandoned {
	var shards []placement.Shard
	for i, slots := range slot.Split(3) {
		shards = append(shards, placement.Shard{ID: katakv.ShardID(i + 1), Slots: &slots})
	}
	return &abandoned{
		t: t, store: kvtest.New(t, shards), keys: []string{"a", "b", "c"}, id: txn.ID{Node: 3, Number: 1},
	}
}

func (a *abandoned) slot(i int) katakv.Slot { return slot.Of([]byte(a.keys[i])) }

func (a *abandoned) execute(op command.Operation) command.Reply {
	reply, _, _ := a.store.Execute(&op)
	return reply
}

// log has a slot log its prepare, unless it refuses that.
func (a *abandoned) log(i int) txn.ParticipantOutcome {
	a.t.Helper()
	key := []byte(a.keys[i])
	p := txn.Participant{
		Transaction: a.id, Slot: a.slot(i), Primary: a.slot(0), Commands: []command.Operation{command.New("set", key, key)},
	}
	if i == 0 {
		p.Slots = []katakv.Slot{a.slot(0), a.slot(1), a.slot(2)}
	}
	reply := a.execute(p.Operation())
	answer, err := txn.DecodeParticipantAnswer(&reply)
	if err != nil {
		a.t.Fatal(err)
	}
	return answer.Outcome
}

func (a *abandoned) step(i int, step txn.Step) txn.State {
	a.t.Helper()
	reply := a.execute(txn.StepOf(a.id, a.slot(i), step))
	state, err := txn.DecodeState(&reply)
	if err != nil {
		a.t.Fatal(err)
	}
	return state
}

// finish has another coordinator finish the transaction, which slot i has reported. It stops after so many requests.
func (a *abandoned) finish(i, most int) {
	c := coordinator.New(1, ownHome)
	c.TakeOver(kv.Transaction{ID: a.id, Primary: a.slot(0), Slots: []katakv.Slot{a.slot(i)}})
	now := time.Duration(0)
	for fx := c.Effects(); len(fx.Requests) > 0 && most > 0; most-- {
		r := fx.Requests[0]
		replies := make([]command.Reply, len(r.Operations))
		for s, op := range r.Operations {
			if a.losses > 0 && op.Slot() == a.slot(2) {
				a.losses--
				replies[s] = command.ErrorReply(errLost)
			} else {
				replies[s] = a.execute(op)
			}
		}
		c.Answered(r, replies)
		now += 100 * time.Millisecond
		c.SetTime(now, now)
		c.Tick()
		fx = c.Effects()
	}
}

// written returns how many of the keys are there. No key may be locked any more.
func (a *abandoned) written() (n int64) {
	a.t.Helper()
	for _, key := range a.keys {
		reply := a.execute(command.New("exists", []byte(key)))
		if reply.Kind != command.ReplyInt {
			a.t.Errorf("key %s: %v", key, reply.Err)
		}
		n += reply.Int
	}
	return n
}

// TestTakeOver has coordinators stop after each step, and those who take over after some of theirs.
func TestTakeOver(t *testing.T) {
	const all = 100
	for logged := range 8 { // a bit for each slot
		for _, decision := range []txn.Step{0, txn.StepCommit, txn.StepAbort} {
			if decision == txn.StepCommit && logged != 7 || logged == 0 {
				continue
			}
			for stops := range 5 {
				t.Run(fmt.Sprintf("prepared %03b, step %d, stops after %d", logged, decision, stops), func(t *testing.T) {
					a := newAbandoned(t)
					reporter := 0
					for i := range a.keys {
						if logged>>i&1 != 0 {
							a.log(i)
							reporter = i
						}
					}
					want := int64(0)
					if logged == 7 && decision != txn.StepAbort {
						want = 3
					}
					if decision != 0 {
						a.step(0, decision)
					}
					a.finish(reporter, stops)
					for i := range a.keys { // each leader reports what it has
						a.finish(i, all)
					}
					if got := a.written(); got != want {
						t.Errorf("%d keys are written, want %d", got, want)
					}
					for i := range a.keys { // what was on its way all the time
						if logged>>i&1 == 0 && a.log(i) == txn.ParticipantLogged {
							a.finish(i, all)
						}
					}
					if got := a.written(); got != want {
						t.Errorf("after late prepares %d keys are written, want %d", got, want)
					}
				})
			}
		}
	}
}

// An applied record stands for the prepare while the primary is undecided, and is deleted afterwards.
func TestTakeOverAfterEarlyApply(t *testing.T) {
	for _, primarySteps := range [][]txn.Step{nil, {txn.StepCommit}, {txn.StepCommit, txn.StepForget}} {
		a := newAbandoned(t)
		for i := range a.keys {
			a.log(i)
		}
		a.step(1, txn.StepApplyEarly)
		for _, step := range primarySteps {
			a.step(2, txn.StepApplyEarly)
			a.step(0, step)
		}
		a.finish(1, 100)
		if got, record := a.written(), a.step(1, txn.StepAsk); got != 3 || record.Outcome == txn.Committed {
			t.Errorf("after steps %v: %d keys are written, want 3; the shard still has %+v", primarySteps, got, record)
		}
	}
}

// TestTakeOverRepeatsLostSteps: the next report of the transaction would come seconds later.
func TestTakeOverRepeatsLostSteps(t *testing.T) {
	a := newAbandoned(t)
	for i := range a.keys {
		a.log(i)
	}
	a.losses = 2
	a.finish(0, 100)
	if got := a.written(); got != 3 {
		t.Errorf("%d keys are written, want 3", got)
	}
}

// TestTakeOverNeedsOneMissingParticipant aborts a transaction although one of its shards cannot be asked.
func TestTakeOverNeedsOneMissingParticipant(t *testing.T) {
	const many = 1000
	a := newAbandoned(t)
	a.log(0)
	a.losses = many
	a.finish(0, many)
	if got := a.written(); got != 0 {
		t.Errorf("%d keys are written, want none", got)
	}
	if asked := many - a.losses; asked > 5 {
		t.Errorf("the shard that does not answer was asked %d times", asked)
	}
}
