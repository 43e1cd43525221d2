package server

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/store/command"
)

// Replies stay in memory until their client has read them. A batch with large replies takes a share of a budget that
// all connections of a port have in common. If the budget is exhausted, the replies exceed it until they have moved to
// the spool. If that is full too, a read-only batch drops its replies, waits for capacity, and is executed again, while
// the replies of writes stay. Until the excess is returned, no further write that returns values begins. So clients
// that request large values and never read them cannot fill the memory, and small replies never wait.

var errUnread = katakv.Exhaustedf(
	"the reply buffer of this port is full because clients read slowly; nothing was changed: try again later")

// replyShare is one connection's share of the port's budget for large replies.
type replyShare struct {
	ctx    context.Context // ends waits for capacity
	budget *inputBudget
	outbox *spool.Outbox
	status *clientStatus // shows those waits
	// taken is the size of the share. unwritten is the memory of the replies that the writer has not got yet.
	taken, unwritten int
	// small is the size up to which replies need no share, and from which encoded ones are sent.
	small int
	// excess is set if the replies do not fit into the budget, and should move to the spool.
	excess bool
}

// smallShare is how many connections' small replies take as much memory as the budget for large ones.
const smallShare = 256

// queuedFlushes is how many flushes of small replies may wait in a connection's queue of pushed messages, and on a
// small node in its socket.
const queuedFlushes = 4

// smallReplyBytes returns [replyShare.small], which is lower on a small node.
func smallReplyBytes(budget *inputBudget) int {
	return min(budget.total/smallShare, control.FlushBytes)
}

// largestShare returns the most that one connection's replies count for. Larger ones would wait until no other
// connection has a share, which may never happen.
func largestShare(budget *inputBudget) int { return budget.total / 2 }

// awaitCapacity delays writes that return values while the port's unread replies exceed their budget. Writes cannot be
// repeated, so their replies cannot be dropped afterwards, as those of reads are. It returns false if the wait takes
// too long.
func (s *replyShare) awaitCapacity(calls []router.Call) bool {
	returnsValues := func(call router.Call) bool { return call.Operation.ReturnsValues() }
	return !s.budget.exceeded.Load() || !router.AnyWrites(calls) || !slices.ContainsFunc(calls, returnsValues) ||
		s.awaitBudget()
}

// awaitBudget waits while the port's unread replies exceed their budget. It returns false if that takes too long.
func (s *replyShare) awaitBudget() bool {
	if !s.budget.exceeded.Load() {
		return true
	}
	s.status.block(true)
	defer s.status.block(false)
	// Taking one byte succeeds only once the excess is gone. The byte is returned at once.
	ok := s.budget.resize(s.ctx, 0, 1)
	if ok {
		s.budget.tryResize(1, 0)
	}
	return ok
}

// detachedBytes is the size up to which values are copied by [detachValues].
const detachedBytes = 4 << 10

// detachValues copies the small values in replies. They may point into a larger allocation, such as a block of the
// engine's cache, which they would keep alive until the client has read them.
func detachValues(calls []router.Call) {
	size := 0
	eachSmallValue(calls, func(value *[]byte) { size += len(*value) })
	copies := make([]byte, 0, size)
	eachSmallValue(calls, func(value *[]byte) {
		start := len(copies)
		copies = append(copies, *value...)
		*value = copies[start:len(copies):len(copies)]
	})
}

// eachSmallValue calls visit for each string of up to detachedBytes in the calls' replies and their direct elements.
// visit may replace the string.
func eachSmallValue(calls []router.Call, visit func(value *[]byte)) {
	small := func(reply *command.Reply) {
		if len(reply.Bulk) > 0 && len(reply.Bulk) <= detachedBytes {
			visit(&reply.Bulk)
		}
	}
	for i := range calls {
		small(&calls[i].Reply)
		for j := range calls[i].Reply.Array {
			small(&calls[i].Reply.Array[j])
		}
	}
}

// reserve charges large replies to the port's budget for unread replies. If the budget is exhausted, the replies of
// writes exceed it. Reads drop their replies instead, so that they hold no memory while they wait for capacity. reserve
// then returns true: the caller must execute the calls again. If the wait times out, the replies become errors.
func (s *replyShare) reserve(calls []router.Call) (again bool) {
	size := replyMemory(calls)
	s.unwritten = size
	if size <= s.small {
		return false
	}
	size = min(size, largestShare(s.budget))
	if _, ok := s.budget.tryResize(0, size); !ok {
		if router.AnyWrites(calls) { // cannot be repeated, so only others wait
			s.budget.take(size)
			s.taken += size
			return false
		}
		for i := range calls {
			calls[i].Reply = command.Reply{}
		}
		s.status.block(true)
		ok := s.budget.resize(s.ctx, 0, size)
		s.status.block(false)
		if !ok {
			refuse(calls, errUnread)
			return false
		}
		again = true
	}
	s.taken += size
	return again
}

// release returns the connection's share of the budget: its replies are delivered.
func (s *replyShare) release() {
	s.unwritten = 0
	if s.taken > 0 || s.excess {
		s.releaseAll()
	}
}

func (s *replyShare) releaseAll() {
	s.excess = false
	s.outbox.Expect(0)
	s.releaseSent()
}

// releaseSent shrinks the connection's share to the replies that are not written yet. All others must have been sent.
func (s *replyShare) releaseSent() {
	if s.taken > s.unwritten {
		s.budget.tryResize(s.taken, s.unwritten)
		s.taken = s.unwritten
	}
}

// areSmall reports whether the replies of calls need no share.
func (s *replyShare) areSmall(calls []router.Call) bool { return replyMemory(calls) <= s.small }

// replyMemory returns about how much memory the replies take.
func replyMemory(calls []router.Call) (bytes int) {
	for i := range calls {
		bytes += calls[i].Reply.Bytes()
	}
	return bytes
}

// hold takes the memory of a transaction's reply from the budget, like [output.holdReplies]. It may exceed the budget,
// because the transaction cannot be executed again.
func (s *replyShare) hold(reply *command.Reply) { s.force(reply.Bytes()) }

// force charges replies of a size, even if that exceeds the budget.
func (s *replyShare) force(size int) {
	s.unwritten = size
	if size > s.small {
		share := min(size, largestShare(s.budget))
		s.budget.take(share)
		s.taken += share
		s.excess = s.excess || share < size || s.budget.exceeded.Load()
	}
	if s.excess {
		s.outbox.Expect(size)
	}
}
