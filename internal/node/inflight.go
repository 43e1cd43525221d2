package node

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// inflightPatience is how long the queue for memory may stand still before its batches are refused. Requests in
// progress end sooner, also with overtime.
const inflightPatience = time.Minute

// inflight reserves the memory of batches in progress. Slow batches get only half of the budget, and queue for that
// half separately, so that they do not hold up other requests. Those are writes of indexed documents, which may wait
// long for search indexes, and reads with so many arguments that they may take a minute.
type inflight struct {
	memory *account.Account
	slow   *semaphore.Weighted
}

// inflightShare is what one batch reserves.
type inflightShare struct {
	memory account.Reservation
	bytes  int
	// replyBytes is the part of bytes for replies whose size is guessed, or known from an earlier attempt.
	replyBytes int
	// slowBytes is its part of the half for slow batches; zero: it is not slow.
	slowBytes int64
}

func newInflight(memory *account.Account) inflight {
	return inflight{memory: memory, slow: semaphore.NewWeighted(int64(memory.Operations.Limit() / 2))}
}

// shareOf returns what the calls must reserve. indexed is nil without search indexes.
func (f *inflight) shareOf(calls []router.Call, indexed *dirtykeys.Filter) inflightShare {
	s, slow := inflightShare{memory: f.memory.Operations.Reserve()}, false
	for i := range calls {
		op := &calls[i].Operation
		s.bytes += op.MemoryBytes() + calls[i].JoinedBytes
		s.replyBytes += calls[i].JoinedBytes
		isLongRead := len(op.Args) > replica.MaxQuickArguments && !op.Writes()
		slow = slow || isLongRead || indexed != nil && mayWriteDocuments(op, indexed)
	}
	if slow {
		s.slowBytes = int64(min(s.bytes, s.memory.Limit()/2))
	}
	return s
}

// A transaction over shards is aborted if its replies get no memory. To make that rare, it reserves guessedReplyBytes
// for each read, up to 1/guessedShare of the budget. The estimate of each command already covers shortReplyBytes.
const guessedReplyBytes, guessedShare, shortReplyBytes = 32 << 10, 4, 400

// guessReplies enlarges the share of a transaction over shards.
func (s *inflightShare) guessReplies(calls []router.Call) {
	reads := 0
	for i := range calls {
		if !calls[i].Operation.Writes() {
			reads++
		}
	}
	guess := min(reads*guessedReplyBytes, s.memory.Limit()/guessedShare)
	s.bytes += guess
	s.replyBytes += guess + len(calls)*shortReplyBytes
}

// Lend is for [router.Batch.Fragments], and does not block. A share that exceeds the budget runs alone, and holds any
// replies.
func (s *inflightShare) Lend(total int) int {
	needed := s.bytes - s.replyBytes + total - account.FreeBytes
	fits := needed <= s.memory.Bytes() || s.bytes > s.memory.Limit() || s.memory.TryResize(needed)
	if !fits {
		return 0
	}
	return total
}

// mayWriteDocuments guesses from its arguments whether an operation writes indexed documents. Only its leader knows.
func mayWriteDocuments(op *command.Operation, indexed *dirtykeys.Filter) bool {
	covered := func(key []byte) bool { return indexed.Covers(op.DB, key) }
	switch group := op.Spec.Group; {
	case !op.WritesKeys():
	case op.MayHaveScripts():
		return slices.ContainsFunc(op.Args[1:], covered)
	case group == command.GroupHash, group == command.GroupJSON, group == command.GroupKeyspace, group == "":
		for i := range op.NumKeys() {
			if covered(op.Key(i)) {
				return true
			}
		}
	}
	return false
}

// acquire waits until it has reserved a share.
func (f *inflight) acquire(ctx context.Context, s *inflightShare) error {
	if s.slowBytes > 0 {
		err := f.slow.Acquire(ctx, s.slowBytes)
		if err != nil {
			return err
		}
	}
	err := s.memory.Resize(ctx, s.bytes, inflightPatience)
	if err != nil {
		f.release(s)
	}
	return err
}

// tryAcquire reserves a share if that needs no waiting.
func (f *inflight) tryAcquire(s *inflightShare) bool {
	if s.slowBytes > 0 && !f.slow.TryAcquire(s.slowBytes) {
		return false
	}
	ok := s.memory.TryResize(s.bytes)
	if !ok {
		f.release(s)
	}
	return ok
}

func (f *inflight) release(s *inflightShare) {
	s.memory.Release()
	if s.slowBytes > 0 {
		f.slow.Release(s.slowBytes)
	}
}

// mayStartLate reports whether the deadlines of a batch that has queued may count from now. Its client must still wait,
// and it must have no request id, which shards remember only for a limited time.
func mayStartLate(b *router.Batch) bool {
	hasID := func(c router.Call) bool { return c.Operation.Idempotent != nil }
	return (b.Atomic == nil || b.Atomic.Idempotent == nil) && !slices.ContainsFunc(b.Calls, hasID) && !b.Abandoned()
}
