package coordinator_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/store/command"
)

func setBoth(a, b string, until time.Duration) *coordinator.Transaction {
	op := command.New("mset", []byte(a), []byte("1"), []byte(b), []byte("1"))
	return &coordinator.Transaction{Commands: []command.Operation{op}, RepeatUntil: until, Deadline: time.Hour}
}

// TestSameKeysWait starts many transactions on one key at the same node. Only the first whose prepare
// overtakes the steps before it is repeated: from then on they take turns.
func TestSameKeysWait(t *testing.T) {
	w := newWorld(1, 1)
	n := w.nodes[0]
	var order []int
	for i := range 100 {
		tx := setBoth(fmt.Sprint("own", i), "hot", time.Hour)
		tx.Alone = true
		w.start(n, tx, func() {
			if order = append(order, i); tx.Err != nil {
				t.Errorf("transaction %d: %v", i, tx.Err)
			}
		})
	}
	if n.c.Stats().UnfinishedBytes == 0 {
		t.Error("the first attempt counts no memory")
	}
	if !w.runUntil(time.Minute, w.settled) || len(order) != 100 {
		t.Fatalf("%d transactions are answered", len(order))
	}
	for at, i := range order {
		if at != i {
			t.Fatalf("they were answered in the order %v", order)
		}
	}
	if f := n.c.Stats(); f.Repeated > 1 || f.Waited != 99 || f.UnfinishedBytes != 0 {
		t.Errorf("got %+v", f)
	}
	if got := n.c.Conflicts(); len(got) != 1 || got[0].Key != "hot" || got[0].Count < 99 {
		t.Errorf("conflicts: %v", got)
	}
}

// TestQueueIsLeft lets a transaction wait behind one that gets no answers.
func TestQueueIsLeft(t *testing.T) {
	c := coordinator.New(1, ownHome)
	c.Start(1, setBoth("a", "b", time.Hour))
	c.Start(1, setBoth("b", "c", 2*time.Second))
	for _, tt := range []struct {
		now      time.Duration
		requests int
	}{{0, 1}, {time.Second - 1, 0}, {time.Second, 1}} {
		c.SetTime(tt.now, tt.now)
		c.Tick()
		if got := len(c.Effects().Requests); got != tt.requests {
			t.Errorf("after %v: %d requests, want %d", tt.now, got, tt.requests)
		}
	}
}

// TestMerged writes and reads one key by many commands at a time. All but the first share one transaction.
func TestMerged(t *testing.T) {
	w := newWorld(1, 1)
	n, answered := w.nodes[0], 0
	w.start(n, setBoth("first", "hot", time.Hour), func() {})
	for i := range 50 {
		for want, op := range map[string]command.Operation{
			"OK":   setBoth(fmt.Sprint("own", i), "hot", 0).Commands[0],
			"[ 1]": command.New("mget", []byte("absent"), []byte("hot")),
		} {
			tx := &coordinator.Transaction{Commands: []command.Operation{op}, RepeatUntil: time.Hour, Deadline: time.Hour}
			w.start(n, tx, func() {
				if answered++; len(tx.Replies) != 1 || describe(&tx.Replies[0]) != want {
					t.Errorf("%s: got %+v, %v", op.Args, tx.Replies, tx.Err)
				}
			})
		}
	}
	if !w.runUntil(time.Minute, w.settled) || answered != 100 || n.c.Stats().Committed != 2 {
		t.Errorf("%d are answered: %+v", answered, n.c.Stats())
	}
}

// TestMergedIntoRefused gives each command an attempt of its own if a shard refuses the merged transaction.
func TestMergedIntoRefused(t *testing.T) {
	errFull := katakv.Errorf(katakv.CodeFull, "full")
	for _, err := range []*katakv.Error{errRefused, errFull} {
		c := coordinator.New(1, ownHome)
		all := []*coordinator.Transaction{
			setBoth("a", "b", time.Hour), setBoth("a", "b", time.Hour), setBoth("a", "c", time.Hour),
		}
		for _, tx := range all {
			c.Start(1, tx)
		}
		for i, n := range []int{0, 1, 1, 2} {
			fx := c.Effects()
			if len(fx.Requests) != 1 || fx.Requests[0].Transaction != all[n] {
				t.Fatalf("%v, attempt %d: %+v", err, i, fx)
			}
			c.Answered(fx.Requests[0], slices.Repeat([]command.Reply{command.ErrorReply(err)}, 3))
		}
		if fx := c.Effects(); len(fx.Done) != 1 || all[2].Err != err || len(all[1].Commands) != 1 {
			t.Errorf("%v: got %+v", err, fx)
		}
	}
}

// TestContention lets the clients of three nodes write the same keys, with transactions that cannot be merged. They
// wait for much longer than one attempt may take, but none fails.
func TestContention(t *testing.T) {
	const clients, rounds, patience = 90, 5, 200 * time.Millisecond
	w := newWorld(1, 3)
	var send func(n *node, left int)
	send = func(n *node, left int) {
		tx := setBoth("hot", "other", w.now+patience)
		tx.Alone = true
		w.start(n, tx, func() {
			if tx.Err != nil {
				t.Fatalf("after %v: %v", w.now, tx.Err)
			}
			if left > 1 {
				w.after(0, func() { send(n, left-1) })
			}
		})
	}
	for i := range clients {
		send(w.nodes[i%len(w.nodes)], rounds)
	}
	w.runUntil(20*time.Second, w.settled)
	committed := uint64(0)
	for _, n := range w.nodes {
		committed += n.c.Stats().Committed
		t.Logf("%+v %v", n.c.Stats(), w.now)
	}
	if committed != clients*rounds {
		t.Errorf("%d transactions were committed, want %d", committed, clients*rounds)
	}
}
