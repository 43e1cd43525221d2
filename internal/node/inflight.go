package node

import (
	"context"
	"math/bits"
	"slices"
	"sync/atomic"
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
	// recentReplies is the memory of the replies to transactions over shards, by the logarithm of their reads.
	recentReplies *[bits.UintSize]atomic.Int64
}

// inflightShare is what one batch reserves.
type inflightShare struct {
	memory account.Reservation
	bytes  int
	// replyBytes is the part of bytes for replies whose size an earlier attempt has shown.
	replyBytes int
	// slowBytes is its part of the half for slow batches; zero: it is not slow.
	slowBytes int64
	// expectedBytes is the part of bytes for the replies of a transaction, and recent its element of
	// [inflight.recentReplies]. That is nil for any other batch, and without reads.
	expectedBytes int
	recent        *atomic.Int64
}

func newInflight(memory *account.Account) inflight {
	return inflight{
		memory: memory, slow: semaphore.NewWeighted(int64(memory.Operations.Limit() / 2)),
		recentReplies: new([bits.UintSize]atomic.Int64),
	}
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

// The reads of a transaction over shards cannot be dropped and repeated. So it reserves for replies like those of
// recent transactions with about as many reads: replyCopies of them, on the leaders, in frames and on its own node. It
// reserves at least guessedReplyBytes for each read, up to 1/guessedShare of the budget, which limits how many run at a
// time before the first has returned.
const replyCopies, guessedReplyBytes, guessedShare = 3, 32 << 10, 4

// addExpectedReplies enlarges the share of a transaction over shards.
func (f *inflight) addExpectedReplies(s *inflightShare, calls []router.Call) {
	reads := 0
	for i := range calls {
		if !calls[i].Operation.Writes() {
			reads++
		}
	}
	if reads > 0 {
		s.recent = &f.recentReplies[bits.Len(uint(reads))]
		s.expectedBytes = max(min(reads*guessedReplyBytes, s.memory.Limit()/guessedShare), int(s.recent.Load()))
		s.bytes += s.expectedBytes
	}
}

// updateExpected enlarges a share if replies have turned out much larger while it has waited, and reports that.
func (s *inflightShare) updateExpected() bool {
	if s.recent == nil {
		return false
	}
	recent := int(s.recent.Load())
	if recent <= 2*s.expectedBytes {
		return false
	}
	s.bytes, s.expectedBytes = s.bytes+recent-s.expectedBytes, recent
	return true
}

// recordReplies adapts what later transactions expect. That rises at once, and falls by half with each of them.
func (s *inflightShare) recordReplies(calls []router.Call) {
	if s.recent == nil {
		return
	}
	bytes := 0
	for i := range calls {
		bytes += replyCopies * calls[i].Reply.Bytes()
	}
	recent := s.recent.Load()
	if max(bytes, int(recent)) > guessedReplyBytes { // usual transactions change no shared counter
		s.recent.Store(max(int64(bytes), recent/2))
	}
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
