package queries

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/search"
)

const (
	// retryGrowth is how many times the denied size a task waits for, so that it seldom runs a third time.
	retryGrowth = 4
	// loanPatience is how long the queue for memory may stand still before the client's node is told to ask again.
	loanPatience = 5 * time.Second
)

// loan is the memory of a task. It cannot wait while it grows, because the task has a turn of the scheduler for which
// the holders of memory may be waiting. So a task that is denied memory ends, waits, and runs again.
//
// A loan is at most the whole budget. It then never waits for the total of the account, of which the queries of this
// node's clients may hold much while they wait for other nodes.
type loan struct {
	memory *account.Reservation
	denied int // the size that the task has asked for in vain; zero: there was none
}

// reserve implements [search.Holding.Reserve]. A loan at least doubles, so that it seldom uses the shared counters.
func (l *loan) reserve(bytes int) bool {
	held, most := l.memory.Bytes(), l.memory.Limit()
	if min(bytes, most) <= held {
		return true
	}
	granted := l.memory.TryResize(min(max(bytes, 2*held), most))
	if !granted {
		l.denied = bytes
	}
	return granted
}

// awaitDenied reports whether the task was denied memory, has now got it, and should run again.
func (l *loan) awaitDenied(ctx context.Context) bool {
	wanted := min(retryGrowth*l.denied, l.memory.Limit())
	if wanted == 0 {
		return false
	}
	l.denied = 0
	l.memory.Release()
	return l.memory.Resize(ctx, wanted, loanPatience) == nil
}

// heldTask is a task for which transactions were held back. It keeps its view while it waits for memory, because they
// would overtake another one.
type heldTask struct {
	*task
	loan    *loan
	holding *search.Holding
}

// Run implements [gather.Scheduler].
func (t heldTask) Run(work func()) {
	for {
		t.task.Run(work)
		t.leaveClass()
		if !t.loan.awaitDenied(t.ctx) || !t.wanted() {
			return
		}
		*t.holding = search.Holding{Reserve: t.loan.reserve}
	}
}
