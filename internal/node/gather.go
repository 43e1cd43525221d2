package node

import (
	"cmp"
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/gather"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// maxCopiedBytes limits the copies of keys on which transactions are executed at a time. Each takes about three times
// as much memory meanwhile.
const maxCopiedBytes = 128 << 20

// turns lets those transactions of a node wait for each other that begin with the same key. Else the workers of one
// queue would mostly change it before another one has written, who must then begin again.
type turns [1024]chan struct{}

func newTurns() *turns {
	t := &turns{}
	for i := range t {
		t[i] = make(chan struct{}, 1)
	}
	return t
}

// take waits for a turn, which ends with the returned function. It returns nil if the context ends first.
func (t *turns) take(ctx context.Context, key []byte) (end func()) {
	turn := t[int(slot.Of(key))%len(t)]
	select {
	case turn <- struct{}{}:
		return func() { <-turn }
	case <-ctx.Done():
		return nil
	}
}

func operationsOf(calls []router.Call) []command.Operation {
	operations := make([]command.Operation, len(calls))
	for i := range calls {
		operations[i] = calls[i].Operation
	}
	return operations
}

// needsMoreSlots reports whether a batch was a script that has failed because it used keys of other slots than those
// that it names.
func (n *Node) needsMoreSlots(batch *router.Batch) bool {
	return batch.Atomic == nil && batch.Mode == router.Forward && len(batch.Calls) == 1 &&
		batch.Calls[0].Reply.LacksSlots() && n.Topology().Map.FeatureLevel >= command.PartsLevel
}

// executeTogether executes an atomic batch whose commands cannot be divided by slots: see package gather.
func (n *Node) executeTogether(ctx context.Context, batch *router.Batch) {
	task, err := gather.New(operationsOf(batch.Calls), batch.Atomic.Watched, n.workbenchLimits())
	if err == nil {
		err = n.refusalIfClosed(ctx, batch.Calls)
	}
	if err != nil {
		batch.Refuse(err)
		return
	}
	once, limit := batch.Atomic.Once, router.ProposeTimeout(n.cfg.RequestTimeout)
	if once != nil {
		limit = n.cfg.RequestTimeout
		n.Topology().CompleteRetention(once)
		task.ExecuteOnce(once)
	}
	patience, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	end := n.turns.take(patience, task.FirstKey())
	if end == nil {
		batch.Refuse(gather.ErrContended)
		return
	}
	defer end()
	var doubt *katakv.Error // an attempt may have taken effect: with a request id, the next one finds that out
	for patience.Err() == nil {
		if err := n.copyKeys(ctx, task, batch.Journey); err != nil {
			batch.Refuse(cmp.Or(doubt, err))
			return
		}
		written, err := n.writeTogether(ctx, batch, task)
		switch {
		case written:
			return
		case err == nil, once != nil && err.Code == katakv.CodeReused: // another attempt was faster
		case err.Code == katakv.CodeFull && task.AssumeFull():
		case once != nil && err.Code == katakv.CodeUnknown:
			doubt = err
		default:
			batch.Refuse(cmp.Or(doubt, err))
			return
		}
		task.Repeat()
	}
	batch.Refuse(cmp.Or(doubt, gather.ErrContended))
}

// refusalIfClosed returns the error with which a read-only cluster refuses calls that write, before any key is copied.
// Otherwise LMOVE from an empty list, which commits nothing, would succeed there, and BLMOVE would wait.
func (n *Node) refusalIfClosed(ctx context.Context, calls []router.Call) *katakv.Error {
	if !n.Topology().Map.Settings.Closed() {
		return nil
	}
	for i := range calls {
		if op := &calls[i].Operation; op.DeclaresWrites() && !op.Internal && op.NumKeys() > 0 {
			probe := []router.Call{{Operation: command.EmptyWrite(op.Key(0), false)}}
			probe[0].Operation.DB = op.DB
			n.execute(ctx, router.Batch{Mode: router.Forward, Calls: probe})
			return probe[0].Reply.Err
		}
	}
	return nil
}

func (n *Node) workbenchLimits() kv.WorkbenchLimits {
	m := n.Topology().Map
	return kv.WorkbenchLimits{MaxValueBytes: m.Settings.MaxValueBytes, FeatureLevel: m.FeatureLevel}
}

// copyKeys reads the keys of a task, and executes its commands on them.
func (n *Node) copyKeys(ctx context.Context, task *gather.Task, traced *journey.Journey) *katakv.Error {
	for done := false; !done; {
		reads := task.Reads()
		calls := make([]router.Call, len(reads))
		for i := range reads {
			calls[i].Operation = reads[i]
		}
		n.execute(ctx, router.Batch{Mode: router.Forward, Calls: calls, Journey: traced})
		replies := make([]command.Reply, len(calls))
		for i := range calls {
			replies[i] = calls[i].Reply
		}
		err := task.Answered(replies)
		if err == nil && len(task.Reads()) == 0 {
			done, err = n.executeOnCopies(ctx, task)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) executeOnCopies(ctx context.Context, task *gather.Task) (done bool, err *katakv.Error) {
	size := int64(task.Bytes())
	if n.copied.Acquire(ctx, size) != nil {
		return false, errOverloaded
	}
	defer n.copied.Release(size)
	now := clock.Wall().UnixNano()
	return task.Execute(now/1e6, uint64(now))
}

// writeTogether writes what the commands have changed, and gives the batch its replies. It returns false if a key has
// changed since it was read.
func (n *Node) writeTogether(ctx context.Context, batch *router.Batch, task *gather.Task) (bool, *katakv.Error) {
	watched, writes := task.Commit()
	var parts []katakv.Served
	if len(writes) > 0 {
		commit := *batch
		commit.Atomic, commit.Calls = &router.Atomic{Watched: watched}, make([]router.Call, len(writes))
		for i := range writes {
			commit.Calls[i].Operation = writes[i]
		}
		n.execute(ctx, commit)
		if commit.Atomic.Changed || commit.Atomic.Err != nil {
			return false, commit.Atomic.Err
		}
		parts = commit.Calls[0].Parts
	}
	if batch.Atomic.Changed = task.Changed; task.Changed {
		return true, nil
	}
	for i := range batch.Calls {
		batch.Calls[i].Reply, batch.Calls[i].Parts = task.Replies[i], parts
	}
	return true, nil
}
