package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// MaxQuickArguments bounds the arguments of reads that the core answers itself, while other requests wait: so many keys
// take some 5 ms.
const MaxQuickArguments = 2000

// LongRead is a request that counts keys, or reads very many keys or a large collection. That would delay the other
// requests of the core. So the request leaves the core with a snapshot of the engine, and another goroutine answers it.
type LongRead struct {
	// Scripts, if set before Answer, lets scripts run long.
	Scripts command.ScriptSupervisor
	// Spooler, if set before Answer, takes large replies.
	Spooler kv.Spooler
	// Lender, if set before Answer, has the memory for what the read holds.
	Lender kv.Lender

	done        Completion          // without the replies
	operations  []command.Operation // those of the request, or the reads inside them if it reads a pin
	view        engine.Snapshot
	state       *kv.ShardState
	fork        *kv.Fork // for a provisional read; it uses view and state
	reads       bool     // reads keys that it names, and counts none
	latest      int64    // the highest time that the shard's clock may have reached
	needsLeader bool     // see NeedsLeader
	// clockCurrent is set if the leader has advanced the shard's clock since the request arrived.
	clockCurrent bool
}

// maxDeferrals is how often a large read may find a key locked again after it has waited for the lock. Then the core
// builds the reply itself, so that transactions cannot starve the read.
const maxDeferrals = 8

// continuesAsLongRead reports whether the evaluator has found a request of reads too large. A request with writes is
// divided by its sender instead.
func continuesAsLongRead(req *Request, replies []command.Reply) bool {
	return !req.Writes() && slices.ContainsFunc(replies, func(r command.Reply) bool { return r.NeedsLongRead() })
}

// Long reports whether reads would occupy the core for too long, and must run on another goroutine: they count keys,
// like DBSIZE, or have more than MaxQuickArguments arguments in total.
func Long(ops []command.Operation) bool {
	arguments := 0
	for i := range ops {
		arguments += len(ops[i].Args)
		if ops[i].CountsKeys() {
			return true
		}
	}
	return arguments > MaxQuickArguments
}

// longRead packages a slow read with a snapshot of the engine and of the shard's state, so that another goroutine can
// answer it while the core continues. A search needs no snapshot, since it reads its index.
func (r *readPath) longRead(q read, done Completion) *LongRead {
	if q.Searches() {
		return &LongRead{done: done, latest: r.clocks.keys.highest(r.cfg.now())}
	}
	c := &LongRead{
		done: done, operations: q.Operations, view: r.cfg.Engine.NewSnapshot(), state: r.raft.state.Frozen(),
		reads: !slices.ContainsFunc(q.Operations, counts), latest: r.clocks.keys.highest(r.cfg.now()),
	}
	// A count is too slow to repeat if it meets a key that may have expired since the last entry. So a leader tests
	// expiry against the lowest time that its next entry would have.
	if !c.reads && r.writes.evaluable {
		c.state = r.raft.state.FrozenAt(r.writes.countingTime())
	}
	r.raft.state.ShareKeyCounts(c.state, q.Operations) // counts reuse the shard's cached key counts
	return c
}

// counts reports whether an operation counts keys.
func counts(op command.Operation) bool { return op.CountsKeys() }

// HasUnsavedKeyCounts reports whether the next pass should save the result of a count of keys.
func (r *Replica) HasUnsavedKeyCounts() bool { return r.raft.state.HasUnsavedKeyCounts() }

// Reads reports whether the request reads keys that it names, which takes some seconds at most.
func (c *LongRead) Reads() bool { return c.reads }

// Fast reports whether the request takes only much memory, and little time. Its router waits no longer than usual.
func (c *LongRead) Fast() bool {
	return !Long(c.done.Request.Operations) && c.AllFast()
}

// Estimates reports whether the request uses the key counts or a pin, but reads few records.
func (c *LongRead) Estimates() bool {
	return !c.reads && (c.AllFast() || !slices.ContainsFunc(c.operations, counts))
}

// AllFast reports whether each command takes little time for each of its arguments.
func (c *LongRead) AllFast() bool {
	slow := func(op command.Operation) bool { return !op.Spec.Flags.Has(command.SpecFast) }
	return !slices.ContainsFunc(c.operations, slow)
}

// Suspend releases the snapshot of a read that must wait. [Replica.ResumeLongRead] must precede Answer then.
func (c *LongRead) Suspend() {
	if c.view != nil {
		_ = c.view.Close() // nothing was read
		c.view, c.fork = nil, nil
	}
}

// Suspended reports whether the read has no snapshot.
func (c *LongRead) Suspended() bool { return c.view == nil }

// ResumeLongRead gives a suspended read a snapshot of the present state, between two passes. The read has passed its
// read barrier, so any later state will do. If the result is false, the request must be submitted again.
func (r *Replica) ResumeLongRead(c *LongRead) bool {
	if r.Empty() || r.raft.quarantined || r.Snapshots.installing || r.raft.applied() < c.done.Index ||
		r.raft.state.CheckSlots(c.done.Request.Operations) != nil {
		return false
	}
	c.view, c.state, c.done.Index = r.cfg.Engine.NewSnapshot(), r.raft.state.Frozen(), r.raft.applied()
	return true
}

// Request returns the request that is to be answered.
func (c *LongRead) Request() *Request { return c.done.Request }

// Drop releases the snapshot of a request whose client has disconnected, and returns an error completion. Call it
// instead of Answer.
func (c *LongRead) Drop() Completion {
	c.Suspend()
	return Completion{
		Request: c.done.Request,
		Err:     katakv.Errorf(katakv.CodeClusterDown, "the client disconnected; nothing was read"),
	}
}

// Answer executes the reads against the engine snapshot, on any goroutine. Call it only once: it closes the snapshot.
// It is cancelled soon after goOn has returned false. Check [LongRead.NeedsLeader] before using the result.
func (c *LongRead) Answer(goOn func() bool) Completion {
	if c.fork != nil {
		return c.answerProvisionally(goOn)
	}
	answers := kv.NewAnswers(c.view)
	answers.While(goOn)
	answers.Supervise(c.Scripts)
	answers.Borrow(c.Lender)
	if c.reads {
		answers.SetPresentTime(c.latest)
		// A strong read must not return a key that may have expired since the last entry: the leader decides that.
		if c.done.Consistency == katakv.LevelStrong && !c.clockCurrent {
			answers.SetLatestTime(c.latest)
		}
	}
	for i := range c.operations {
		if !goOn() {
			break
		}
		c.done.Replies = append(c.done.Replies, answers.ReadSpooled(c.state, &c.operations[i], c.Spooler))
	}
	err := c.view.Close()
	if err != nil || !goOn() {
		return Completion{
			Request: c.done.Request,
			Err:     katakv.Errorf(katakv.CodeNotLeader, "this node is shutting down: use another node"),
		}
	}
	if c.needsLeader = slices.ContainsFunc(c.done.Replies, needsLeader); c.needsLeader {
		c.done.Request.needsLeader = true
	}
	return c.done
}

// Search takes the place of Answer and Drop for a request that [Request.Searches]. Such a request has passed the read
// barrier, and holds no snapshot. latest is the highest time that the shard's clock may have reached.
func (c *LongRead) Search(answer func(op *command.Operation, latest int64) command.Reply) Completion {
	for i := range c.done.Request.Operations {
		c.done.Replies = append(c.done.Replies, answer(&c.done.Request.Operations[i], c.latest))
	}
	return c.done
}

// NeedsLeader reports whether the completion that Answer returned must not be used, because a read met a key that may
// have expired since the last entry, or that a transaction has locked. Submit the request again: the core then
// evaluates it like a write.
func (c *LongRead) NeedsLeader() bool { return c.needsLeader }
