package replica

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// nodes is a leader whose list q has clients of other nodes. By its wall clock, its own clients arrive at 1,000.
type nodes struct {
	*alone
	now     *Time
	tickets int64
}

func newNodes(t *testing.T) *nodes {
	n := &nodes{alone: newAlone(t), now: &Time{Monotonic: time.Hour, Wall: 1000}}
	n.cfg.Now = n.now
	return n
}

// send submits a ticket for q.
func (n *nodes) send(node katakv.NodeID, arrivals ...int64) *Request {
	n.tickets++
	ticket := &command.Ticket{Node: node, Number: n.tickets, Arrivals: arrivals}
	return n.run(internode.AwaitTurn([]byte("q"), command.TypeList, ticket))
}

// run submits an operation, and lets the replica do all that follows from it.
func (n *nodes) run(op command.Operation) *Request {
	r := n.submit(op)
	n.settle()
	return r
}

func (n *nodes) settle() {
	for n.sync(); n.HasWork(); {
		n.sync()
	}
}

// expectTurns expects a ticket's reply, or with zero that it still waits.
func (n *nodes) expectTurns(r *Request, want int64) {
	n.t.Helper()
	got := int64(0)
	if _, answered := n.done[r]; answered {
		got = n.replies(r)[0].Int
	}
	if got != want {
		n.t.Errorf("%q: got %d turns, want %d", r.Operations[0].Args, got, want)
	}
}

func TestClientsOfAllNodesAreServedInOrder(t *testing.T) {
	n := newNodes(t)
	local := n.run(do("blpop", "q", "0"))
	third, first := n.send(2, 1001), n.send(3, 998, 999, 1002)
	n.run(do("rpush", "q", "a", "b", "c", "d"))
	n.expectTurns(first, 1)
	n.expectTurns(third, 0)
	n.expect(local, "")

	n.run(do("lpop", "q"))
	second := n.send(3, 999, 1002)
	n.expectTurns(second, 1)
	n.expect(local, "")

	n.run(do("lpop", "q"))
	last := n.send(3, 1002)
	n.expect(local, "q c ")
	n.expectTurns(third, 1)
	n.expectTurns(last, 0)

	n.send(2) // its client has gone
	n.expectTurns(last, 1)
}

func TestBurstGoesToTheOldestClientsAtOnce(t *testing.T) {
	n := newNodes(t)
	var odd, even []int64
	for i := range int64(20) {
		odd, even = append(odd, 2*i+1), append(even, 2*i+2)
	}
	first, second := n.send(2, odd...), n.send(3, even...)
	push := []string{"q"}
	for range 25 {
		push = append(push, "job")
	}
	n.run(do("rpush", push...))
	n.expectTurns(first, 13)
	n.expectTurns(second, 12)
}

func TestFurtherPushDoesNotWaitForATurn(t *testing.T) {
	n := newNodes(t)
	first, second := n.send(2, 1, 3), n.send(3, 2, 4)
	n.run(do("rpush", "q", "a"))
	n.expectTurns(first, 1)
	n.expectTurns(second, 0)
	n.run(do("rpush", "q", "b"))
	n.expectTurns(second, 1)
	n.run(do("rpush", "q", "c", "d", "e", "f"))
	n.expectTurns(n.send(2, 3), 4) // three elements are for clients that no ticket lists
}

func TestNewPopYieldsToATicket(t *testing.T) {
	n := newNodes(t)
	n.send(2, 1)
	n.run(do("rpush", "q", "a", "b"))
	late := n.run(do("blpop", "q", "0"))
	n.expect(late, "")
	n.run(do("lpop", "q"))
	n.send(2)
	n.expect(late, "q b ")
}

func TestPopYieldsToATicketOnItsOtherKey(t *testing.T) {
	n := newNodes(t)
	oldest := n.run(do("blpop", "{q}urgent", "0"))
	n.send(2, 1)
	late := n.run(do("blpop", "{q}urgent", "q", "0"))
	n.run(do("rpush", "q", "a", "b"))
	n.run(do("rpush", "{q}urgent", "x"))
	n.expect(oldest, "{q}urgent x ")
	n.expect(late, "")
	n.run(do("lpop", "q"))
	n.send(2)
	n.expect(late, "q b ")
}

// TestDetainedPopKeepsItsPlace has a pop's turn come while a transaction has locked its other key.
func TestDetainedPopKeepsItsPlace(t *testing.T) {
	n := newNodes(t)
	n.send(2, 1)
	local := n.run(do("blmove", "q", "a", "LEFT", "LEFT", "0"))
	younger := n.send(3, 1001)
	n.lock(payment, do("del", "a"))
	n.run(do("rpush", "q", "first", "second"))
	n.send(2)
	n.expectTurns(younger, 0)

	n.step(txn.StepCommit)
	n.settle()
	n.expect(local, "first")
	n.expectTurns(younger, 1)
}

func TestLostTicketHoldsNobodyBack(t *testing.T) {
	for name, lose := range map[string]func(*nodes, *Request){
		"cancelled": func(n *nodes, ticket *Request) {
			n.Cancel(ticket)
			n.run(do("rpush", "q", "a", "b", "c"))
		},
		"not renewed": func(n *nodes, _ *Request) {
			n.run(do("rpush", "q", "a", "b", "c"))
			n.now.Monotonic += turnLife
			n.Tick()
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNodes(t)
			lost, next, local := n.send(2, 1), n.send(3, 1001), n.run(do("blpop", "q", "0"))
			n.now.Monotonic += 2 * turnLife // tickets do not expire while they wait
			n.Tick()
			lose(n, lost)
			n.settle()
			n.expect(local, "q a ")
			n.expectTurns(next, 1)
			n.send(3)
			if left := len(n.writes.waits.lines); left != 0 {
				t.Errorf("%d lines are left", left)
			}
		})
	}
}
