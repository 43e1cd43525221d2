package node

import "sync/atomic"

// Parts of [Config.ReadBytes], as divisors.
const (
	// loanShare is the most that one request borrows, so that several can run at a time.
	loanShare = 4
	// briefShare is [kv.CommandMemory.BriefBytes]. A pass of a core may answer that many requests and more.
	briefShare = 64
	// spoolShare is the memory of the spool, in addition.
	spoolShare = 2
)

// commandShare is the part of [Config.MemoryBytes] for [kv.CommandMemory.ShareBytes]. Two long reads run at a time.
const commandShare = 4

// readMemory is the budget of the reads that run outside the cores without waiting. A read for which it has too little
// goes to the core, and from there into the queue of long reads.
type readMemory struct {
	total int
	lent  atomic.Int64
}

// loan is what one request has of a budget. It implements [kv.Lender].
type loan struct {
	from  *readMemory
	bytes int
}

// Lend implements [kv.Lender]. A loan at least doubles, so that a growing reply seldom uses the shared counter.
func (l *loan) Lend(total int) int {
	most := l.from.total / loanShare
	if total <= l.bytes || total > most {
		return l.bytes
	}
	more := min(max(total, 2*l.bytes), most) - l.bytes
	if l.from.lent.Add(int64(more)) <= int64(l.from.total) {
		l.bytes += more
	} else {
		l.from.lent.Add(-int64(more))
	}
	return l.bytes
}

// repay ends the loan. The port or the transport that gets the replies charges them from then on.
func (l *loan) repay() {
	if l.bytes > 0 {
		l.from.lent.Add(-int64(l.bytes))
	}
	*l = loan{}
}
