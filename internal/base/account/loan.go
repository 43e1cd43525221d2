package account

import (
	"context"
	"time"
)

const (
	// loanShare is the most that one loan takes of its budget, as a divisor, so that several can be held at a time.
	loanShare = 4
	// loanPatience is how long the queue for loans may stand still before its reads look for another way.
	loanPatience = time.Second
)

// Loan is the memory of a read, which learns its size only while it runs. Nothing waits while it holds: if the loan
// cannot grow, the read gives up what it has, repays the loan, waits for a larger one, and runs again.
type Loan struct {
	memory Reservation
	// denied is the size that the read has asked for in vain; zero: there was none.
	denied int
}

// NewLoan returns an empty loan.
func (b *Budget) NewLoan() Loan { return Loan{memory: b.Reserve()} }

// Lend raises the loan to at least total bytes, and returns its size. That is less if memory is short, or no loan can
// be so large. A loan at least doubles, so that a growing reply seldom uses the shared counters.
func (l *Loan) Lend(total int) int {
	held, most := l.memory.Bytes(), l.memory.Limit()/loanShare
	if total <= held || total > most {
		return held
	}
	wanted := min(max(total, 2*held), most)
	if !l.memory.TryResize(wanted) {
		l.denied = wanted
	}
	return l.memory.Bytes()
}

// AwaitDenied repays the loan. If Lend has failed because memory was short, it then waits for that size, and reports
// whether the read should run again.
func (l *Loan) AwaitDenied(ctx context.Context) bool {
	wanted := l.denied
	l.Repay()
	return wanted > 0 && l.memory.Resize(ctx, wanted, loanPatience) == nil
}

// Repay returns the memory.
func (l *Loan) Repay() {
	l.denied = 0
	l.memory.Release()
}
