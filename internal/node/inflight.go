package node

import (
	"context"
	"slices"

	"golang.org/x/sync/semaphore"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

// inflight enforces [Config.InflightBytes], first come, first served. Writes of indexed documents get only half of it,
// and queue for that half separately: they may wait long for search indexes, and must not hold up other requests.
type inflight struct {
	limit        int64
	all, indexed *semaphore.Weighted
}

// inflightShare is what one batch reserves.
type inflightShare struct {
	bytes   int64
	indexed bool
}

func newInflight(limit int64) inflight {
	return inflight{limit: limit, all: semaphore.NewWeighted(limit), indexed: semaphore.NewWeighted(limit / 2)}
}

// shareOf returns what the calls must reserve. That is capped at their limit, so that a larger batch can still run,
// alone. indexed is nil without search indexes.
func (f *inflight) shareOf(calls []router.Call, indexed *dirtykeys.Filter) (s inflightShare) {
	for i := range calls {
		op := &calls[i].Operation
		s.bytes += int64(op.Bytes())
		s.indexed = s.indexed || indexed != nil && mayWriteDocuments(op, indexed)
	}
	if s.bytes = min(s.bytes, f.limit); s.indexed {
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
	if s.indexed {
		if err := f.indexed.Acquire(ctx, s.bytes); err != nil {
			return err
		}
	}
	err := f.all.Acquire(ctx, s.bytes)
	if err != nil && s.indexed {
		f.indexed.Release(s.bytes)
	}
	return err
}

// tryAcquire reserves a share if that needs no waiting.
func (f *inflight) tryAcquire(s inflightShare) bool {
	if s.indexed && !f.indexed.TryAcquire(s.bytes) {
		return false
	}
	ok := f.all.TryAcquire(s.bytes)
	if !ok && s.indexed {
		f.indexed.Release(s.bytes)
	}
	return ok
}

func (f *inflight) release(s inflightShare) {
	if f.all.Release(s.bytes); s.indexed {
		f.indexed.Release(s.bytes)
	}
}

// mayStartLate reports whether the deadlines of a batch that has queued may count from now. Its client must still wait,
// and it must have no request id, which shards remember only for a limited time.
func mayStartLate(b *router.Batch) bool {
	hasID := func(c router.Call) bool { return c.Operation.Idempotent != nil }
	return (b.Atomic == nil || b.Atomic.Idempotent == nil) && !slices.ContainsFunc(b.Calls, hasID) &&
		(b.Client == nil || !b.Client.Gone())
}
