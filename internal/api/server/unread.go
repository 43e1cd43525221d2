package server

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/spool"
	"github.com/katakv/katakv/internal/store/command"
)

// Replies stay in memory until their client has read them. A batch with more than account.FreeBytes takes a share of
// the node's budget for replies. If the budget is exhausted, the replies exceed it until they have moved to the spool.
// If that is full or lags, a read-only batch drops its replies, waits for its turn, and is executed again, while the
// replies of writes stay. Until the excess is returned, no further write that returns values begins. So clients that
// request large values and never read them cannot fill the memory, and small replies never wait.

var errUnread = katakv.Exhaustedf(
	"the reply buffer of this node is full because clients read slowly; nothing was changed: try again later")

// replyShare is one connection's share of the node's budget for replies.
type replyShare struct {
	ctx    context.Context // ends waits for capacity
	budget *account.Budget
	// patience is how long the queue for capacity may stand still. Stalled readers are closed by then.
	patience time.Duration
	outbox   *spool.Outbox
	status   *clientStatus // shows those waits
	memory   account.Reservation
	// loan has the replies of reads until they are charged here. Many connections may be delayed in between.
	loan account.Loan
	// spilling is the connection's turn to move the replies of reads to the spool.
	spilling account.Reservation
	// unwritten is the memory of the replies that the writer has not got yet.
	unwritten int
	// small is the size from which encoded replies are sent, and may move to the spool.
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
func smallReplyBytes(budget *account.Budget) int {
	return min(budget.Limit()/smallShare, control.FlushBytes)
}

// largestShare returns the most that one connection's replies count for. Larger ones would wait until no other
// connection has a share, which may never happen.
func largestShare(budget *account.Budget) int { return budget.Limit() / 2 }

// awaitCapacity delays writes that return values while the node's unread replies exceed their budget. Writes cannot be
// repeated, so their replies cannot be dropped afterwards, as those of reads are. It returns false if the wait takes
// too long.
func (s *replyShare) awaitCapacity(calls []router.Call) bool {
	returnsValues := func(call router.Call) bool { return call.Operation.ReturnsValues() }
	return !s.budget.Exceeded() || !router.AnyWrites(calls) || !slices.ContainsFunc(calls, returnsValues) ||
		s.awaitBudget()
}

// awaitBudget waits while the node's unread replies exceed their budget. It returns false if that takes too long.
func (s *replyShare) awaitBudget() bool {
	if !s.budget.Exceeded() {
		return true
	}
	s.status.block(true)
	defer s.status.block(false)
	return s.budget.AwaitCapacity(s.ctx, s.patience) == nil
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

// reserve charges large replies to the node's budget for unread replies. If the budget is exhausted, the replies of
// writes exceed it. Reads drop their replies instead, so that they hold no memory while they wait for capacity. reserve
// then returns true: the caller must execute the calls again. If the wait times out, the replies become errors.
func (s *replyShare) reserve(calls []router.Call) (again bool) {
	size := replyMemory(calls)
	if s.tryHold(size) {
		return false
	}
	s.unwritten = size
	if router.AnyWrites(calls) { // cannot be repeated, so only others wait
		s.memory.Force(s.with(size))
		return false
	}
	return s.dropAndAwait(calls, &s.memory, s.with(size))
}

// reserveSpill is reserve for replies that may move to the spool.
func (s *replyShare) reserveSpill(calls []router.Call, size int) (again bool) {
	if size <= largestShare(s.budget) && s.tryHold(size) {
		return false
	}
	turn := min(size, s.spilling.Limit())
	if router.AnyWrites(calls) || s.spilling.TryResize(turn) {
		s.force(size)
		return false
	}
	return s.dropAndAwait(calls, &s.spilling, turn)
}

// dropAndAwait drops the replies of reads, and waits until a reservation has a size. It returns true if the calls must
// be executed again, and otherwise refuses them.
func (s *replyShare) dropAndAwait(calls []router.Call, r *account.Reservation, bytes int) (again bool) {
	for i := range calls {
		calls[i].Reply = command.Reply{}
	}
	s.loan.Repay()
	s.status.block(true)
	err := r.Resize(s.ctx, bytes, s.patience)
	s.status.block(false)
	if err != nil {
		refuse(calls, errUnread)
	}
	return err == nil
}

// tryHold charges replies of a size, and reports whether the budget has room for them. It does not block.
func (s *replyShare) tryHold(size int) bool {
	if size <= account.FreeBytes {
		return true
	}
	held := s.memory.TryResize(s.with(size))
	if held {
		s.unwritten = size
	}
	return held
}

// with returns the size of the share with further replies.
func (s *replyShare) with(size int) int { return s.memory.Bytes() + min(size, largestShare(s.budget)) }

// release returns the connection's share of the budget: its replies are delivered.
func (s *replyShare) release() {
	s.unwritten = 0
	s.loan.Repay()
	s.spilling.Release()
	if s.memory.Bytes() > 0 || s.excess {
		s.releaseAll()
	}
}

func (s *replyShare) releaseAll() {
	s.excess = false
	s.outbox.Expect(0)
	s.releaseSent()
}

// keepEncoded shrinks the share to the bytes in the writer, once all replies of a batch are encoded.
func (s *replyShare) keepEncoded(bytes int) {
	s.unwritten = 0
	s.loan.Repay()
	s.spilling.Release()
	s.outbox.Expect(0)
	s.memory.TryResize(min(s.memory.Bytes(), bytes))
}

// releaseSent shrinks the connection's share to the replies that are not written yet. All others must have been sent.
func (s *replyShare) releaseSent() {
	s.memory.TryResize(min(s.memory.Bytes(), max(s.unwritten, 0)))
}

// holdSmall charges the replies of calls if they are small, and the budget has room. It does not block.
func (s *replyShare) holdSmall(calls []router.Call) (held bool) {
	size := replyMemory(calls)
	return size <= s.small && s.tryHold(size)
}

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
	if size > account.FreeBytes {
		s.memory.Force(s.with(size))
		s.excess = s.excess || size > largestShare(s.budget) || s.budget.Exceeded()
	}
	if s.excess {
		s.outbox.Expect(size)
	}
}
