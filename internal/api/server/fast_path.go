package server

import (
	"errors"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// The fast path: most batches are a few commands that need no waiting on the connection's goroutine. Reads that this
// node can answer at once are answered, and writes are submitted. Both happen inside the socket's receive callback,
// which saves the system calls of leaving it; see [socket.Conn.Receive].

// received is the callback of [socket.Conn.Receive], for n new bytes. It runs the fast path, which answers reads and
// submits writes without leaving the callback. It returns the buffer for the next bytes if all commands were handled,
// and nil if [conn.read] must take over.
func (c *conn) received(n int) (space []byte) {
	c.parser.Commit(n)
	c.server.recorder.CountReceived(n)
	// While a submitted batch runs, new commands stay unparsed: starting them could reorder effects and replies. The
	// callback must not wait for the batch, so it leaves that to receive.
	if c.early = !c.pollSubmitted(); c.early || !c.tryFastPath() {
		return nil
	}
	// Only read charges a large buffer to the input budget, and sets the deadline that releases it.
	// A lone write may wait for the disk, which the callback must not.
	if c.submitted.run != nil || c.submitted.batch == nil && c.hasLargeBuffer() {
		return nil
	}
	return c.parser.Space(readBytes)
}

// hasLargeBuffer reports whether the connection has a large buffer, or has had one at its last read.
func (c *conn) hasLargeBuffer() bool {
	return c.hasReadDeadline || c.inputShare != 0 || c.heldInput() != 0
}

// tryFastPath handles the commands that have arrived without blocking: it answers reads that this node can serve at
// once, or submits a batch with writes. It returns false if [conn.answer] must continue; pendingBatch then holds what
// was parsed.
func (c *conn) tryFastPath() bool {
	c.recordInput()
	topology := c.server.config.Backend.Topology()
	if c.pendingBatch != nil || c.closing || c.push.Active() || c.replyMode != (replyMode{}) ||
		!c.identity.current(topology) || c.dismissed() || c.caller.Interrupted() {
		return false
	}
	w := c.takeWorkspace()
	// After a batch of reads the next is likely to be like it, so its arguments go into the workspace's reusable
	// memory.
	lent := c.fastPathHit
	if lent {
		if w.arena == nil {
			w.arena = new(resp.Arena)
		}
		c.parser.Lend(w.arena)
	}
	if c.collectBatch(w, topology); lent {
		c.parser.Lend(nil)
	}
	// A simple batch has all the input, and only data commands that may run now.
	simple, writes := c.isSimple(w), router.AnyWrites(w.calls)
	if c.fastPathHit = simple && !writes && c.tryReadBatch(w); c.fastPathHit {
		w.release()
		return true
	}
	// The arguments of an unfinished batch still point into the arena. Lending it again would overwrite them.
	if lent {
		w.arena = nil // the operations keep it
	}
	if simple && writes && c.trySubmit(w) {
		return true
	}
	c.pendingBatch = w
	return false
}

// isSimple reports whether a batch has all the input, and only data commands that may run now.
func (c *conn) isSimple(w *workspace) bool {
	return errors.Is(w.endReason, resp.ErrIncomplete) && !c.parser.Pending() && len(w.calls) > 0 &&
		len(w.deferred) == 0 && !w.asksFrequency && c.server.pauses.current.Load() == nil
}

// tryReadBatch answers a batch of reads without waiting, for the fast path. Scripts and SORT are excluded, because they
// may read keys that they do not name. It returns false if calls or unsent replies are left in w.
func (c *conn) tryReadBatch(w *workspace) bool {
	for i := range w.calls {
		if pipeline.MayUseOtherKeys(&w.calls[i].Operation) {
			return false
		}
	}
	batch := c.nextBatch(w, 0, len(w.calls))
	if len(batch.Calls) < len(w.calls) || !c.server.config.Backend.TryRead(batch) {
		return false
	}
	c.finishBatch(w)
	return c.sendNow(w)
}

// sendNow sends the replies of an executed batch without blocking, as far as they are small and fit into the socket's
// buffer. It returns false if calls or unsent bytes are left in w.
func (c *conn) sendNow(w *workspace) bool {
	if replyMemory(w.calls) > c.replies.small || c.outbox.InUse() || !c.writeSmall(w) {
		return false
	}
	sent := c.net.WriteNow(w.writer.Bytes())
	c.server.recorder.CountSent(sent)
	w.writer.Discard(sent)
	return w.writer.Len() == 0
}

// writeSmall encodes the replies of an executed batch into w.writer, and removes their calls from w. It stops at a
// postponed call, which has not run yet, or when the buffer is due for a flush. It returns false if calls are left, for
// [conn.execute] to finish.
func (c *conn) writeSmall(w *workspace) bool {
	for i := range w.calls {
		if w.calls[i].Postponed() || w.writer.Len() >= c.replies.small {
			clear(w.calls[:i])
			w.calls, w.envelopes = w.calls[i:], w.envelopes[i:]
			return false
		}
		c.writeCall(w, w.topology, i)
	}
	clear(w.calls)
	w.calls, w.envelopes = w.calls[:0], w.envelopes[:0]
	return true
}
