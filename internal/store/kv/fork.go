package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Fork is a copy of an [Evaluator], with which another goroutine reads the state after the proposed entries.
type Fork struct{ evaluator *Evaluator }

// Fork copies the evaluator between two entries. snapshot and frozen must show the applied state of this moment. Keys
// expire by the given time.
func (e *Evaluator) Fork(snapshot engine.Reader, frozen *ShardState, time int64) *Fork {
	f := NewEvaluator(snapshot, frozen)
	// The effects never change, and the copy indexes them itself when it needs them.
	f.overlay = overlay{layers: slices.Clone(e.overlay.layers), cleared: slices.Clone(e.overlay.cleared)}
	f.keysWritten = e.keysWritten
	f.Configure(e.settings.ofCommands())
	last, _ := f.overlay.last()
	f.Begin(max(last.index, frozen.meta.Applied)+1, layout.Stamp{Time: time})
	return &Fork{f}
}

// Read executes reads while goOn returns true. ok is false if they must be repeated on the applied state: a key is
// locked, the replies are large, or they hold only with a further entry, which logs an expiry or an event.
func (f *Fork) Read(
	ops []command.Operation, scripts command.ScriptSupervisor, goOn func() bool,
) (replies []command.Reply, ok bool) {
	e := f.evaluator
	// As on the applied state, counts and lists of keys do not log their time.
	counts := slices.ContainsFunc(ops, func(op command.Operation) bool { return op.CountsKeys() })
	checkEntry := func() *katakv.Error {
		if !e.pending.empty() || len(e.pending.events) > 0 || e.pending.logsTime && !counts {
			return command.ErrLongRead
		}
		return nil
	}
	e.tx.supervisor, e.tx.meter.goOn = command.WithCheck(scripts, checkEntry), goOn
	result, err := e.Execute(ops, Options{DefersLongReads: true})
	replies = result.Replies
	complete := err == nil && len(replies) == len(ops) && !replies[len(ops)-1].NeedsLongRead()
	return replies, complete && checkEntry() == nil
}
