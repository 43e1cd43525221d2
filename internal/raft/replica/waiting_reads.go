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

// takeWoken ends the waits of the reads that may find something by now, and returns them.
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

// awaitEntries makes a read wait if it has found nothing, and reports whether it did. If its time is over, that is its
// answer. A read that has waited before goes on waiting if another type of value has taken the place of the stream.
func (w *writePath) awaitEntries(q read, replies []command.Reply, out *Output) bool {
	req := q.Request
	if !req.waits() {
		return false
	}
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
	w.setEnd(req)
	x := w.waits.add(req)
	w.waits.settle()
	if w.evaluator == nil {
		return true
	}
	// Entries that were proposed before are not in the engine yet.
	op, last := &req.Operations[0], katakv.Index(0)
	for i := range op.Wait.Keys {
		last = max(last, w.evaluator.PendingChange(kv.WaitedKey(op.DB, op.Key(i))))
	}
	if last > 0 {
		w.waits.wakeOne(x, last)
	}
	return true
}
