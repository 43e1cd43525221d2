package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// A read that waits for new entries of streams changes nothing, so the log has nothing about it. The leader reads the
// engine. If there is nothing, the request waits until an entry changes one of its keys, and is read again once that
// entry is applied. Any number of reads get the same new entry of a stream.

// woken is a read that is to be read again once the entry at index is applied.
type woken struct {
	*wait
	index katakv.Index
}

// wake has the reads of a queue read again once the entry at index is applied.
func (w *waits) wake(l *waitQueue, index katakv.Index) {
	for _, x := range l.waits {
		w.wakeOne(x, index)
	}
}

func (w *waits) wakeOne(x *wait, index katakv.Index) {
	if !x.over && !x.woken {
		x.woken = true
		w.woken = append(w.woken, woken{x, index})
	}
}

// takeWoken returns the blocking reads, like XREAD, whose key was changed by an entry that is now applied. It ends
// their waits, so that they are executed again. Those whose entry is not applied yet stay in the list.
func (w *waits) takeWoken(applied katakv.Index) (ready []read) {
	if len(w.woken) == 0 {
		return nil
	}
	w.woken = slices.DeleteFunc(w.woken, func(x woken) bool {
		if x.over {
			return true
		}
		if x.index <= applied {
			w.end(x.wait)
			ready = append(ready, read{Request: x.Request, waited: true})
		}
		return x.index <= applied
	})
	w.settle() // no entry is being evaluated that could be refused
	return ready
}

// awaitEntries blocks a read such as XREAD BLOCK that has found no new stream entries, until a write changes one of its
// keys. It returns false if replies is the answer: the read does not block, has found something, or has timed out. Only
// a leader keeps blocked clients, so a follower refuses the read instead.
func (w *writePath) awaitEntries(q read, replies []command.Reply, out *Output) bool {
	req := q.Request
	if !req.waits() {
		return false
	}
	if req.Operations[0].Wait.Ticket != nil {
		replies[0] = w.takeTurn(req, &replies[0])
	}
	// A read that was already blocked stays blocked if another type of value has replaced the stream.
	if q.waited && replies[0].WrongType() {
		replies[0] = timeoutReply
	}
	if !replies[0].NoElements() || w.timedOut(req) {
		return false
	}
	if !w.raft.leads {
		out.refuse(req, w.raft.notLeader())
		return true
	}
	w.setEnd(req) // starts the command's timeout, unless the router has set a deadline
	x := w.waits.add(req)
	w.waits.settle() // the wait is final: it belongs to no entry that Raft could refuse
	if w.evaluator == nil {
		return true
	}
	// The read did not see pending writes, and they were evaluated too early to wake it. If one changes its keys, the
	// read must run again once that write is applied.
	op, last := &req.Operations[0], katakv.Index(0)
	for i := range op.Wait.Keys {
		last = max(last, w.evaluator.PendingChange(kv.WaitedKey(op.DB, op.Key(i))))
	}
	if last > 0 {
		w.waits.wakeOne(x, last)
	}
	return true
}
