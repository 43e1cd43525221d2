package peermemory

import (
	"context"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

const (
	// pollTime is how long a query waits for its memory. It is then repeated, and keeps its place.
	pollTime = time.Second
	// patience is how long the queue for memory may stand still. The batch then runs without the reservation.
	patience = time.Minute
	// leaseTime ends a reservation whose release was lost. The largest commands take a few seconds.
	leaseTime = 15 * time.Second
)

// query and response are the bodies of [activity.QueryMemory]. It needs no feature level: the empty response of an
// older node lets the batch continue.
type (
	query struct {
		Kind activity.QueryKind
		From katakv.NodeID
		// Batch rises with each batch of a node, which has one at a time.
		Batch int64
		// Bytes is zero to end the reservation.
		Bytes int
	}
	response struct{ Waits bool }
)

// Lender holds this node's memory for the batches of other nodes.
type Lender struct {
	budget *account.Budget
	// reserved is called once memory is reserved for a peer, which waits until it returns.
	reserved func()

	mu    sync.Mutex
	holds map[katakv.NodeID]*hold // the latest one of each node, even if it has ended
}

// hold is the reservation for one batch.
type hold struct {
	batch int64
	end   context.CancelFunc
	// settled is closed once the batch need not wait any longer.
	settled chan struct{}
}

// NewLender returns a lender that answers the queries which arrive at hub.
func NewLender(hub *activity.Hub, budget *account.Budget, reserved func()) *Lender {
	l := &Lender{budget: budget, reserved: reserved, holds: map[katakv.NodeID]*hold{}}
	activity.Handle(hub, activity.QueryMemory, l.answer)
	return l
}

// PeerDown ends the reservation of a node to which the connection is lost.
func (l *Lender) PeerDown(node katakv.NodeID) {
	l.mu.Lock()
	h := l.holds[node]
	delete(l.holds, node)
	l.mu.Unlock()
	if h != nil {
		h.end()
	}
}

func (l *Lender) answer(ctx context.Context, q query) *response {
	h := l.holdFor(ctx, q)
	if h.batch != q.Batch { // a later query has overtaken this one
		return nil
	}
	if q.Bytes == 0 {
		h.end()
	}
	select {
	case <-h.settled:
		return nil
	case <-clock.After(pollTime):
		return &response{Waits: true}
	}
}

// holdFor returns the latest hold of the node that asks. A new batch replaces that of the previous one.
func (l *Lender) holdFor(ctx context.Context, q query) *hold {
	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.holds[q.From]
	if previous != nil && previous.batch >= q.Batch {
		return previous
	}
	if previous != nil {
		previous.end()
	}
	ctx, end := context.WithCancel(ctx)
	h := &hold{batch: q.Batch, end: end, settled: make(chan struct{})}
	l.holds[q.From] = h
	go l.keep(ctx, h, q.Bytes)
	return h
}

// keep reserves the memory of a hold, until ctx or its lease ends.
func (l *Lender) keep(ctx context.Context, h *hold, bytes int) {
	defer h.end()
	memory := l.budget.Reserve()
	defer memory.Release()
	err := memory.Resize(ctx, bytes, patience)
	if err == nil {
		l.reserved()
	}
	close(h.settled)
	_ = clock.Sleep(ctx, leaseTime) // the hold ends either way
}
