package server

import (
	"errors"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// The fast path: most batches are a few reads that this node can answer without waiting. They are answered inside the
// socket's receive callback, which saves the system calls of leaving it; see [socket.Conn.Receive].

// received is the callback of [socket.Conn.Receive], for n new bytes. It returns the buffer for the next bytes if it
// has answered everything. It returns nil if answer must go on: then pendingBatch holds what was read.
func (c *conn) received(n int) (room []byte) {
	c.parser.Commit(n)
	c.noteInput(n)
	topology := c.server.config.Backend.Topology()
	if c.push.Active() || c.replyMode != (replyMode{}) || !c.identity.current(topology) || c.dismissed() {
		return nil
	}
	w := takeWorkspace(c.protocol)
	if !c.answerFast(w, topology) {
		c.pendingBatch = w
		return nil
	}
	w.release()
	if c.hasReadDeadline || c.inputShare != 0 || c.heldInput() != 0 {
		return nil
	}
	return c.parser.Space(readBytes)
}

// answerFast collects the next batch and answers it if that takes no waiting. After one such batch the next is likely
// to be like it, so its arguments are put into the workspace's reusable memory. If the batch cannot be answered here,
// its operations keep that memory.
func (c *conn) answerFast(w *workspace, topology *router.Topology) (answered bool) {
	lent := c.fastPathHit
	if lent {
		if w.room == nil {
			w.room = new(resp.Room)
		}
		c.parser.Lend(w.room)
	}
	c.collectBatch(w, topology)
	c.fastPathHit = c.tryReadBatch(w)
	if lent {
		c.parser.Lend(nil)
		if !c.fastPathHit {
			w.room = nil // the operations keep it
		}
	}
	return c.fastPathHit
}

// tryReadBatch answers a batch that consists of reads only. It returns false if calls or replies are left in w.
func (c *conn) tryReadBatch(w *workspace) bool {
	if !errors.Is(w.endReason, resp.ErrIncomplete) || c.parser.Pending() || len(w.calls) == 0 || len(w.errors) > 0 ||
		anyWrites(w.calls) || w.asksFrequency || c.server.pauses.current.Load() != nil {
		return false
	}
	for i := range w.calls {
		if pipeline.MayUseOtherKeys(&w.calls[i].Operation) {
			return false
		}
	}
	batch := c.nextBatch(w.calls, w.callOptions, w.topology)
	if len(batch.Calls) < len(w.calls) || !c.server.config.Backend.TryRead(batch) {
		return false
	}
	c.countBatch(w)
	w.executed = true
	if replyMemory(w.calls) > control.FlushBytes || !c.writeSmall(w) {
		return false
	}
	written := w.writer.Bytes()
	w.sent = c.net.WriteNow(written)
	c.server.recorder.CountSent(w.sent)
	return w.sent == len(written)
}

// writeSmall writes the replies while they fit into one send. It returns false if calls are left.
func (c *conn) writeSmall(w *workspace) bool {
	for i := range w.calls {
		if w.calls[i].Postponed() || w.writer.Len() >= control.FlushBytes {
			clear(w.calls[:i])
			w.calls, w.callOptions = w.calls[i:], w.callOptions[i:]
			return false
		}
		c.writeCall(w, w.topology, i)
	}
	clear(w.calls)
	w.calls, w.callOptions = w.calls[:0], w.callOptions[:0]
	return true
}
