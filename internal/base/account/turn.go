package account

import (
	"context"
	"time"
)

const (
	// turnBytes is what a busy connection takes besides its own reservation: a deep stack, a short batch and small
	// replies. A brief turn has one short command. A yielded one has little but the stack.
	turnBytes, briefTurnBytes, yieldedBytes = 32 << 10, 24 << 10, 16 << 10
	// blockedBytes replaces yieldedBytes while a command waits for elements, because its stack is then shallow.
	blockedBytes = 10 << 10
	// Turns get 1/turnShare of what the connections leave. The rest is for the requests in them.
	// They also get only 1/turnTotalShare of the total, because one that reads from the disk has twice its size.
	turnShare, turnTotalShare = 3, 8
	// While connections of 16 KiB take less than 1/crowdedShare of the total, their turns cannot exceed a third.
	crowdedShare = 7
	// Yielded turns leave 1/unyieldedShare of the total, so that the requests for which they wait can run. New
	// connections leave less, 1/unconnectedShare, so that the clients which send those requests can connect.
	unyieldedShare, unconnectedShare = 10, 16
	// turnPatience is how long the queue for turns may stand still. Requests in progress end sooner.
	turnPatience = time.Minute
)

// Turn is the memory that a connection needs from the arrival of input until it has replied. That is several times what
// it takes when idle. So if a node has very many connections for its size, they take turns, and the others wait with
// their input unparsed.
type Turn struct{ active, yielded Reservation }

// NewTurn returns a turn that has not begun.
func (a *Account) NewTurn() Turn { return Turn{active: a.turns.Reserve(), yielded: a.yields.Reserve()} }

// Needed reports whether the node has so many connections that a turn must begin with [Turn.TryBegin] or [Turn.Begin].
// It reads no counter that requests change.
func (t *Turn) Needed() bool {
	a := t.active.budget.account
	return a.Connections.Used() > a.crowdedBytes
}

// TryBegin begins the turn if that needs no waiting. Brief turns wait behind no others.
func (t *Turn) TryBegin(isBrief bool) bool {
	return t.hasBegun() || t.active.TryResize(sizeOfTurn(isBrief))
}

// Begin waits until the turn has begun. If the queue stands still or ctx ends, the connection continues without one.
func (t *Turn) Begin(ctx context.Context, isBrief bool) {
	if !t.hasBegun() {
		_ = t.active.Resize(ctx, sizeOfTurn(isBrief), turnPatience)
	}
}

func (t *Turn) hasBegun() bool { return t.active.Bytes()+t.yielded.Bytes() > 0 }

func sizeOfTurn(isBrief bool) int {
	if isBrief {
		return briefTurnBytes
	}
	return turnBytes
}

// Yield precedes a wait for the client to read. It charges the memory to the connection, and lets another one begin its
// turn. If the node has no room for that, it returns false and keeps the turn.
func (t *Turn) Yield() bool { return t.active.Bytes() == 0 || t.Hold(yieldedBytes) }

// Block is Yield for a command that waits for elements, and holds so many bytes for its keys. It also charges a
// connection that needs no turn.
func (t *Turn) Block(bytes int) bool { return t.Hold(blockedBytes + bytes) }

// Hold replaces the turn by so many bytes that may be held for ever. It returns false if the node has no room for them,
// and never blocks.
func (t *Turn) Hold(bytes int) bool {
	a, before := t.active.budget.account, t.yielded.Bytes()
	t.yielded.Force(bytes) // before the check, so that connections which yield at the same time see each other
	if bytes > before && a.Attainable() < int(a.total.limit/unyieldedShare) {
		t.yielded.Force(before)
		return false
	}
	t.active.Release()
	return true
}

// End returns the memory.
func (t *Turn) End() {
	t.active.Release()
	t.yielded.Release()
}
