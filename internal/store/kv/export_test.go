package kv

import (
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Engine returns the engine that the writer commits to.
func (w *Writer) Engine() engine.Engine { return w.engine }

// Reader returns what the evaluator reads.
func (e *Evaluator) Reader() engine.Reader { return e.tx.read.view.reader }

// Settings returns the evaluator's settings, for a test that changes one.
func (e *Evaluator) Settings() *Settings { return &e.settings }

// SetRemovalBudget changes the budget of each operation until the end of a test, which must not be parallel.
func SetRemovalBudget(t *testing.T, budget int) {
	before := removalBudget
	removalBudget = budget
	t.Cleanup(func() { removalBudget = before })
}

// RememberOrdinary adds an ordinary request record for an operation to the pending entry, whatever its id is.
func (e *Evaluator) RememberOrdinary(op *command.Operation, id *command.Idempotent, reply command.Reply) {
	e.requests.rememberReply(layout.RequestID{Slot: op.Slot(), ID: id.ID}, id, layout.Fingerprint(op), &reply)
}

// SetMaxSortedKeys changes that limit until the end of a test, which must not be parallel.
func SetMaxSortedKeys(t *testing.T, keys int) {
	before := maxSortedKeys
	maxSortedKeys = keys
	t.Cleanup(func() { maxSortedKeys = before })
}
