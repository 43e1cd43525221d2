package replica

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// answer returns the answer to a request of one operation in short; "" if it waits.
func (a *alone) answer(r *Request) string {
	a.t.Helper()
	done, ok := a.done[r]
	switch {
	case !ok:
		return ""
	case done.Err != nil:
		return done.Err.Code.String()
	}
	return brief(&done.Replies[0])
}

func brief(r *command.Reply) string {
	switch r.Kind {
	case command.ReplyNil, command.ReplyNilArray:
		return "nil"
	case command.ReplyBulk:
		return string(r.Bulk)
	case command.ReplyArray, command.ReplyPairMap:
		text := ""
		for i := range r.Array {
			text += brief(&r.Array[i]) + " "
		}
		return text
	}
	return "?"
}

func (a *alone) expect(r *Request, want string) {
	a.t.Helper()
	if got := a.answer(r); got != want {
		a.t.Errorf("%q: got %q, want %q", r.Operations[0].Args, got, want)
	}
}

// expectOneLeft expects that nobody was given the last element of a list.
func (a *alone) expectOneLeft(list string) {
	a.t.Helper()
	length := a.submit(do("llen", list))
	a.sync()
	if n := a.replies(length)[0].Int; n != 1 {
		a.t.Errorf("%d elements are left in %s, want 1", n, list)
	}
}

func TestTheLongestWaitingIsServedFirst(t *testing.T) {
	a := newAlone(t)
	first, second := a.submit(do("blpop", "other", "q", "0")), a.submit(do("brpop", "q", "0"))
	mover, last := a.submit(do("blmove", "q", "next", "LEFT", "LEFT", "0")), a.submit(do("blpop", "next", "0"))
	a.sync()
	push := a.submit(do("rpush", "q", "a"), do("llen", "q"))
	a.expect(first, "") // the push is not in the log yet
	a.sync()
	if len(a.replies(push)) != 2 {
		t.Error("the push is not answered whole")
	}
	a.expect(first, "q a ")
	a.expect(second, "")
	a.submit(do("rpush", "q", "b", "c"), do("set", "x", "y"))
	a.sync()
	a.expect(second, "q c ")
	a.expect(mover, "b")
	a.expect(last, "next b ")
	length := a.submit(do("exists", "q", "next"))
	a.sync()
	if n := a.replies(length)[0].Int; n != 0 || a.writes.waits.left != 0 {
		t.Errorf("%d keys are left, and %d wait", n, a.writes.waits.left)
	}
}

// TestKeysThatAreFilledTogetherKeepTheOrder has clients with different keys, and fills those in either order.
func TestKeysThatAreFilledTogetherKeepTheOrder(t *testing.T) {
	pushes := []command.Operation{do("rpush", "{q}urgent", "x"), do("rpush", "q", "a", "b"), do("rpush", "{q}own", "y")}
	for range 2 {
		a := newAlone(t)
		first, second := a.submit(do("blpop", "{q}urgent", "0")), a.submit(do("blpop", "q", "0"))
		third := a.submit(do("blpop", "{q}urgent", "q", "{q}own", "0"))
		a.sync()
		a.submit(pushes...)
		a.sync()
		a.expect(first, "{q}urgent x ")
		a.expect(second, "q a ")
		a.expect(third, "q b ")
		slices.Reverse(pushes)
	}
}

// TestMoveRefillsAKeyThatWasServed has the older clients find their list emptied before the younger one moves into it.
func TestMoveRefillsAKeyThatWasServed(t *testing.T) {
	a := newAlone(t)
	first, second := a.submit(do("blpop", "{q}next", "0")), a.submit(do("blpop", "{q}next", "0"))
	a.submit(do("blmove", "q", "{q}next", "LEFT", "LEFT", "0"))
	a.sync()
	a.submit(do("rpush", "q", "moved"), do("rpush", "{q}next", "pushed"))
	a.sync()
	a.expect(first, "{q}next pushed ")
	a.expect(second, "{q}next moved ")
}

// TestTheTargetOfAMoveIsNotWaitedFor has an element come to the list into which another client waits to move one. That
// client must not keep it from those that wait for it.
func TestTheTargetOfAMoveIsNotWaitedFor(t *testing.T) {
	a := newAlone(t)
	mover, next := a.submit(do("blmove", "q", "next", "LEFT", "LEFT", "0")), a.submit(do("blpop", "next", "0"))
	a.sync()
	a.submit(do("rpush", "next", "a"))
	a.sync()
	a.expect(mover, "")
	a.expect(next, "next a ")
}

// TestWhatIsGoneAgainFillsNothing has a list become a string before anybody else sees it, or a sorted set.
func TestWhatIsGoneAgainFillsNothing(t *testing.T) {
	a := newAlone(t)
	list, sorted := a.submit(do("blpop", "q", "0")), a.submit(do("bzpopmin", "q", "0"))
	a.sync()
	a.submit(do("rpush", "q", "a"), do("del", "q"), do("set", "q", "string"))
	a.sync()
	a.submit(do("del", "q"), do("rpush", "q", "a"), do("del", "q"), do("zadd", "q", "1", "m"))
	a.sync()
	a.expect(list, "")
	a.expect(sorted, "q m ? ")
}

// TestLargeElementsAreMovedInSeveralEntries has clients wait to move elements that are too large for one entry together. None of them is forgotten.
func TestLargeElementsAreMovedInSeveralEntries(t *testing.T) {
	const movers = 10
	a := newAlone(t)
	var waiting []*Request
	for range movers {
		waiting = append(waiting, a.submit(do("blmove", "{q}", "{q}next", "LEFT", "RIGHT", "0")))
	}
	a.sync()
	value := strings.Repeat("v", katakv.DefaultMaxValueBytes)
	push := do("rpush", slices.Concat([]string{"{q}"}, slices.Repeat([]string{value}, movers/2))...)
	a.submit(push)
	a.submit(push)
	a.sync()
	for i, r := range waiting {
		if got := a.answer(r); got != value {
			t.Errorf("client %d got %d bytes, want %d", i, len(got), len(value))
		}
	}
	for _, e := range a.logged {
		if len(e.GetData()) > katakv.MaxEntryBytes {
			t.Errorf("an entry of %d bytes", len(e.GetData()))
		}
	}
}

func TestWhoWaitsInATransactionDoesNot(t *testing.T) {
	a := newAlone(t)
	both := a.submit(do("blpop", "q", "0"), do("blpop", "q", "0"))
	a.sync()
	if replies := a.replies(both); !replies[0].NoElements() || !replies[1].NoElements() {
		t.Errorf("got %v", replies)
	}
}

func TestWaitsEnd(t *testing.T) {
	a := newAlone(t)
	now := &Time{Monotonic: time.Hour}
	a.cfg.Now = now
	soon, late, gone := a.submit(do("blpop", "q", "1.5")), a.submit(do("blpop", "q", "9")), a.submit(do("blpop", "q", "0"))
	a.sync()
	a.Cancel(gone)
	now.Monotonic += 1500 * time.Millisecond
	a.Tick()
	a.sync()
	a.expect(soon, "nil")
	a.expect(late, "")
	a.expect(gone, katakv.CodeClusterDown.String())
	a.submit(do("rpush", "q", "a", "b"))
	a.sync()
	a.expect(late, "q a ")
	a.expectOneLeft("q")
	overdue := &Request{Shard: 1, Operations: []command.Operation{do("blpop", "none", "1")}, Until: now.Monotonic}
	a.Submit(overdue, &Output{})
	a.sync()
	a.expect(overdue, "nil")
}

// TestAWaitThatComesLate is answered as one whose time is over while it waits, not as LMOVE is.
func TestAWaitThatComesLate(t *testing.T) {
	a := newAlone(t)
	a.cfg.Now = &Time{Monotonic: time.Hour}
	late := &Request{Shard: 1, Operations: []command.Operation{do("blmove", "q", "next", "LEFT", "LEFT", "1")}, Until: time.Minute}
	a.Submit(late, &Output{})
	a.pass()
	a.sync()
	if got := a.replies(late)[0].Kind; got != command.ReplyNilArray {
		t.Errorf("got a reply of kind %v", got)
	}
}

// TestAWaitThatComesAgain has an id. It takes the place of the former one, and what it was given is given again.
func TestAWaitThatComesAgain(t *testing.T) {
	a := newAlone(t)
	first, other := a.submit(idempotent(do("blpop", "q", "0"))), a.submit(do("blpop", "q", "0"))
	again := a.submit(idempotent(do("blpop", "q", "0")))
	a.sync()
	a.submit(do("rpush", "q", "a"))
	a.sync()
	a.expect(first, katakv.CodeTryAgain.String())
	a.expect(again, "q a ")
	a.expect(other, "")
	last := a.submit(idempotent(do("blpop", "q", "0")))
	a.sync()
	a.expect(last, "q a ")
}

// TestAWaitThatComesAgainTooLate is answered that there was nothing, while the former one still waits: that must take
// nothing any more.
func TestAWaitThatComesAgainTooLate(t *testing.T) {
	a := newAlone(t)
	a.cfg.Now = &Time{Monotonic: time.Hour}
	first := a.submit(idempotent(do("blpop", "q", "1")))
	late := &Request{Shard: 1, Operations: []command.Operation{idempotent(do("blpop", "q", "1"))}, Until: time.Hour}
	a.Submit(late, &Output{})
	a.sync()
	a.expect(late, "nil")
	a.submit(do("rpush", "q", "a"))
	a.sync()
	a.expect(first, katakv.CodeTryAgain.String())
	a.expectOneLeft("q")
}

// TestAnAttemptThatComesAfterTheAnswer takes nothing: its client was told that there is nothing.
func TestAnAttemptThatComesAfterTheAnswer(t *testing.T) {
	own := func(op command.Operation) command.Operation {
		op.Idempotent = command.NodeIdempotent(2, 1)
		return op
	}
	again := func(op command.Operation) command.Operation {
		op.Idempotent = command.NodeIdempotent(2, 1).Repeated()
		return op
	}
	for name, tag := range map[string]struct {
		first, second func(command.Operation) command.Operation
	}{
		"the client's id": {idempotent, idempotent},
		"a node's id":     {own, again},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAlone(t)
			now := &Time{Monotonic: time.Hour}
			a.cfg.Now = now
			pop := do("blpop", "q", "1")
			second := a.submit(tag.second(pop))
			a.sync()
			now.Monotonic += time.Second
			a.Tick()
			a.sync()
			a.expect(second, "nil")
			a.submit(do("rpush", "q", "a"))
			first := a.submit(tag.first(pop))
			a.sync()
			a.expect(first, "nil")
			a.expectOneLeft("q")
		})
	}
}

// TestWaitsThatRaftDidNotTake are as they were before: nobody waits twice, or is answered twice.
func TestWaitsThatRaftDidNotTake(t *testing.T) {
	request := func(op command.Operation) *Request { return &Request{Operations: []command.Operation{op}} }
	first, again, other := request(idempotent(do("blpop", "q", "0"))), request(idempotent(do("blpop", "q", "0"))), request(do("blpop", "q", "0"))
	var w waits
	w.add(first)
	w.settle()
	w.add(again)
	w.add(other)
	w.endFormer(again)
	w.undo()
	left := w.remove(func(*Request) bool { return true })
	if len(left) != 1 || left[0] != first || w.left != 0 {
		t.Errorf("%d requests waited, want the first one; %d are left", len(left), w.left)
	}
}

// TestCancelledWaitsAreRemovedTogether has many clients go at once: the lists are not searched for each of them.
func TestCancelledWaitsAreRemovedTogether(t *testing.T) {
	var w waits
	requests := make([]*Request, 8)
	for i := range requests {
		requests[i] = &Request{Operations: []command.Operation{do("blpop", "q", "0")}}
		w.add(requests[i])
	}
	w.settle()
	for i, want := range []int{8, 8, 8, 8, 3, 3, 1, 0} {
		if !w.cancel(requests[i]) || w.cancel(requests[i]) {
			t.Errorf("request %d is not cancelled once", i)
		}
		if len(w.order) != want || w.left != 7-i {
			t.Errorf("after %d requests: %d are in the list, want %d; %d are left", i+1, len(w.order), want, w.left)
		}
	}
}

// TestAReplacedWaitIsNotCancelled has the client's request come again before the first one is cancelled.
func TestAReplacedWaitIsNotCancelled(t *testing.T) {
	a := newAlone(t)
	first := a.submit(idempotent(do("blpop", "q", "0")))
	again := a.submit(idempotent(do("blpop", "q", "0")))
	a.sync()
	a.Cancel(first)
	a.submit(do("rpush", "q", "a"))
	a.sync()
	a.expect(again, "q a ")
}

func TestWaitsEndWithTheLeadership(t *testing.T) {
	a := newAlone(t)
	waiting := a.submit(do("blpop", "q", "0"))
	a.sync()
	var out Output
	a.Close(&out)
	if len(out.Completions) != 1 || out.Completions[0].Request != waiting || out.Completions[0].Err.Code != katakv.CodeNotLeader {
		t.Errorf("got %+v", out.Completions)
	}
}

// TestAWaitThatWasCancelledIsAnsweredByItsID has the router end a wait, and then ask for what an earlier attempt may have been given.
func TestAWaitThatWasCancelledIsAnsweredByItsID(t *testing.T) {
	for want, given := range map[string]bool{"nil": false, "q a ": true} {
		a := newAlone(t)
		a.cfg.Now = &Time{Monotonic: time.Hour}
		if given {
			a.submit(idempotent(do("blpop", "q", "0")))
			a.submit(do("rpush", "q", "a"))
			a.sync()
		}
		wait := &Request{Shard: 1, Operations: []command.Operation{idempotent(do("blpop", "q", "0"))}, Until: 1}
		a.Submit(wait, &Output{})
		a.sync()
		a.expect(wait, want)
	}
}

// TestNobodyWaitsForElementsOfAClosedCluster, which it may copy from another one.
func TestNobodyWaitsForElementsOfAClosedCluster(t *testing.T) {
	a := newAlone(t)
	taker := a.submit(do("blpop", "q", "0"))
	a.sync()
	closed := a.target
	closed.Closed = true
	a.SetMembers(closed)
	a.submit(do("rpush", "q", "a")) // even before the next tick
	a.sync()
	a.Tick()
	a.sync()
	a.expect(taker, katakv.CodeClosed.String())
	a.expectOneLeft("q")
}
