package server

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// Replies stay in memory until their client has taken them. Those of a batch above control.FlushBytes have a
// share of a budget, which all connections of a port have in common. If it is used up, a batch that only reads drops
// its replies, waits for room, and reads again. The replies to writes cannot be dropped, and may exceed the budget.
// Until what is missing was returned, no further writes begin that return values. So clients that ask for large values
// and take none do not fill the memory, and small replies never wait.

var errUnread = katakv.Errorf(katakv.CodeTryAgain,
	"clients of this port are slow to take large replies, and there is no room for more; nothing was changed: "+
		"try again later")

// largestShare returns the most that one connection's replies count for. Larger ones would wait until nobody else has a
// share, which may never happen.
func largestShare(budget *inputBudget) int { return budget.total / 2 }

// awaitRoom waits before writes that return values while the replies to earlier ones exceed the budget. If that takes
// too long, it answers the calls with errors and returns false.
func (c *conn) awaitRoom(calls []router.Call) bool {
	budget := c.server.unread
	returnsValues := func(call router.Call) bool { return call.Operation.ReturnsValues() }
	if !budget.exceeded.Load() || !anyWrites(calls) || !slices.ContainsFunc(calls, returnsValues) {
		return true
	}
	c.block(true)
	defer c.block(false)
	if budget.resize(c.server.ctx, 0, 1) {
		budget.tryResize(1, 0)
		return true
	}
	refuseUnread(calls)
	return false
}

func refuseUnread(calls []router.Call) {
	for i := range calls {
		calls[i].Reply = command.ErrorReply(errUnread)
	}
}

// holdReplies takes the memory of the calls' replies from the budget, until [conn.releaseReplies].
func (c *conn) holdReplies(calls []router.Call, callOptions []*withOptions, topology *router.Topology) {
	if c.reserve(calls) {
		c.run(calls, callOptions, topology)
		c.unwritten = replyMemory(calls)
	}
	if c.unwritten > control.FlushBytes {
		detachValues(calls)
	}
}

// detachedBytes is the size up to which values are copied by [detachValues].
const detachedBytes = 4 << 10

// detachValues copies the small values in replies. They may lie in a larger piece of memory, such as a part of the
// engine's cache, which they would keep until the client has taken them.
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

// reserve takes the memory of the calls' replies from the budget. If it had to wait for room, it has dropped the
// replies and returns true: the caller must execute the calls again.
func (c *conn) reserve(calls []router.Call) (again bool) {
	size := replyMemory(calls)
	if c.unwritten = size; size <= control.FlushBytes {
		return false
	}
	budget := c.server.unread
	size = min(size, largestShare(budget))
	if _, ok := budget.tryResize(0, size); !ok {
		if anyWrites(calls) { // cannot be repeated, so only others wait
			budget.take(size)
			c.unreadShare += size
			return false
		}
		for i := range calls {
			calls[i].Reply = command.Reply{}
		}
		c.block(true)
		ok := budget.resize(c.server.ctx, 0, size)
		c.block(false)
		if !ok {
			refuseUnread(calls)
			return false
		}
		again = true
	}
	c.unreadShare += size
	return again
}

// releaseReplies returns the connection's share of the budget: its replies are delivered.
func (c *conn) releaseReplies() {
	c.unwritten = 0
	c.releaseSent()
}

// releaseSent shrinks the connection's share to the replies that are not written yet. All others must have been sent.
func (c *conn) releaseSent() {
	if c.unreadShare > c.unwritten {
		c.server.unread.tryResize(c.unreadShare, c.unwritten)
		c.unreadShare = c.unwritten
	}
}

// replyMemory returns about how much memory the replies take.
func replyMemory(calls []router.Call) (bytes int) {
	for i := range calls {
		bytes += calls[i].Reply.Bytes()
	}
	return bytes
}
