package node

import (
	"context"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// inflight enforces [Config.InflightBytes], first come, first served. Slow batches get only half of it, and queue for
// that half separately, so that they do not hold up other requests. Those are writes of indexed documents, which may
// wait long for search indexes, and reads with so many arguments that they may take a minute.
type inflight struct {
	limit     int64
	all, slow *semaphore.Weighted
}

// inflightShare is what one batch reserves.
type inflightShare struct {
	bytes int64
	slow  bool
}

func newInflight(limit int64) inflight {
	return inflight{limit: limit, all: semaphore.NewWeighted(limit), slow: semaphore.NewWeighted(limit / 2)}
}

// shareOf returns what the calls must reserve. That is capped at their limit, so that a larger batch can still run,
// alone. indexed is nil without search indexes.
func (f *inflight) shareOf(calls []router.Call, indexed *dirtykeys.Filter) (s inflightShare) {
	for i := range calls {
		op := &calls[i].Operation
		s.bytes += int64(op.Bytes())
		isLongRead := len(op.Args) > replica.MaxQuickArguments && !op.Writes()
		s.slow = s.slow || isLongRead || indexed != nil && mayWriteDocuments(op, indexed)
	}
	if s.bytes = min(s.bytes, f.limit); s.slow {
		s.bytes = min(s.bytes, f.limit/2)
	}
	return s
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

// acquire waits until it has reserved a share, or ctx ends.
func (f *inflight) acquire(ctx context.Context, s inflightShare) error {
	if s.slow {
		if err := f.slow.Acquire(ctx, s.bytes); err != nil {
			return err
		}
	}
	err := f.all.Acquire(ctx, s.bytes)
	if err != nil && s.slow {
		f.slow.Release(s.bytes)
	}
	return err
}

// tryAcquire reserves a share if that needs no waiting.
func (f *inflight) tryAcquire(s inflightShare) bool {
	if s.slow && !f.slow.TryAcquire(s.bytes) {
		return false
	}
	ok := f.all.TryAcquire(s.bytes)
	if !ok && s.slow {
		f.slow.Release(s.bytes)
	}
	return ok
}

func (f *inflight) release(s inflightShare) {
	if f.all.Release(s.bytes); s.slow {
		f.slow.Release(s.bytes)
	}
}

// mayStartLate reports whether the deadlines of a batch that has queued may count from now. Its client must still wait,
// and it must have no request id, which shards remember only for a limited time.
func mayStartLate(b *router.Batch) bool {
	hasID := func(c router.Call) bool { return c.Operation.Idempotent != nil }
	return (b.Atomic == nil || b.Atomic.Idempotent == nil) && !slices.ContainsFunc(b.Calls, hasID) && !b.Abandoned()
}
