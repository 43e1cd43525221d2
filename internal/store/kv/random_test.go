package kv_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// drawing returns a read whose reply is a random number.
func drawing() command.Operation {
	op := custom(func(tx command.Tx) command.Reply { return command.IntReply(int64(tx.Random())) })
	op.Spec.Flags = command.SpecReadOnly
	return op
}

// TestRandomNumbers draws in each way that a client's command may take, while time stands still and nothing is applied:
// numbers must not repeat, and must choose each of three members about as often as the others.
func TestRandomNumbers(t *testing.T) {
	const draws = 3000
	l, op := newLeader(t), drawing()
	follower := newLeaderOf(t, engine.NewMemory(), 2, every()) // has the same state, but another id
	leased, waiter := l.machine.Frozen(), kv.NewAnswers(l.engine)
	seen := map[int64]bool{}
	for _, way := range []struct {
		name string
		draw func(i int) command.Reply
	}{
		{"the core", func(int) command.Reply { return l.machine.ReadAll(l.engine, []command.Operation{op}, noon, true, 0)[0] }},
		{"the core of another replica", func(int) command.Reply {
			return follower.machine.ReadAll(follower.engine, []command.Operation{op}, noon, false, 0)[0]
		}},
		{"beside the core", func(int) command.Reply { return read(l.machine.Frozen(), l.engine, op) }},
		{"one reader with a ticket", func(int) command.Reply {
			waiter.From(l.engine)
			return waiter.Read(leased, &op)
		}},
		{"many readers with a ticket", func(i int) command.Reply {
			a := kv.NewAnswers(l.engine)
			a.Seed(uint64(i))
			return a.Read(leased, &op)
		}},
		{"among writes", func(int) command.Reply {
			_, replies := evaluate(t, l.evaluator, l.next, noon, op)
			return replies[0]
		}},
		{"by new leaders", func(int) command.Reply {
			_, replies := evaluate(t, kv.NewEvaluator(l.engine, l.machine), l.next, noon, op)
			return replies[0]
		}},
		{"after restarts", func(i int) command.Reply {
			if i%100 == 0 { // each leader's first entry is one that it has not applied before
				applyEntry(t, l.writer, l.machine, nil)
				l.machine = openState(t, l.engine, 1)
			}
			return l.machine.ReadAll(l.engine, []command.Operation{op}, noon, true, 0)[0]
		}},
	} {
		var members [3]int
		for i := range draws {
			n := way.draw(i).Int
			if seen[n] {
				t.Errorf("%s: number %d was drawn before", way.name, i)
				break
			}
			seen[n] = true
			members[uint64(n)%3]++
		}
		for _, n := range members {
			if n < draws/3-150 || n > draws/3+150 { // almost six standard deviations
				t.Errorf("%s: members were drawn %d times", way.name, members)
				break
			}
		}
	}
}
