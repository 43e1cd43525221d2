package node

import "github.com/katakv/katakv/internal/node/router"

// Parts of the budget for reads, as divisors.
const (
	// briefShare is [kv.CommandMemory.BriefBytes]. A pass of a core may answer that many requests and more.
	briefShare = 64
	// spoolShare is the memory of the spool, in addition.
	spoolShare = 2
	// answerShare is for the answers that wait for each other node, and again for those that do not fit there.
	answerShare = 2
)

// commandShare is the part of [Config.MemoryBytes] for [kv.CommandMemory.ShareBytes]. Two long reads run at a time.
const commandShare = 4

// answerCacheShare is the part of the caches for [kv.CommandMemory.AnswerBytes]: half of what a warm-up loads. With
// smaller answers, the rest of a cold pipeline would be loaded several times.
const answerCacheShare = 16

// loanFor returns the memory for a batch's reads outside the cores: that of its caller, or else the waiter's, which
// [waiter.release] repays. A read that needs more than a loan can be goes to the core, and from there into the queue of
// long reads.
func (w *waiter) loanFor(batch *router.Batch) router.Loan {
	if batch.Loan != nil {
		return batch.Loan
	}
	return &w.loan
}
