package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/collection"
)

// maxSkimmedParts and maxSkimmedBytes limit what the removals of one operation scan, such as the list of an LREM. Other
// writes wait meanwhile, and must not reach the request timeout.
const maxSkimmedParts, maxSkimmedBytes = 1 << 23, 1 << 30

var errLongScan = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
	"the command scans more than %d elements or %d MiB: nothing was changed; remove fewer elements at a time",
	maxSkimmedParts, maxSkimmedBytes>>20)}

// meter counts the current operation's work on collections.
type meter struct {
	steps  int // reads and writes of parts
	budget collection.Budget
	// skimming is set during [elements.Skim]. Reads are then counted in parts and bytes.
	skimming     bool
	parts, bytes int
}

// removalBudget is a variable so that tests can lower it.
var removalBudget = collection.RemovalBudget

func newMeter() meter {
	return meter{budget: collection.Budget{Left: removalBudget}}
}

// busySteps is after how many steps an operation reports that it is large: 2 to 100 ms.
const busySteps = 1 << 13

// step counts a read or write of a part.
func (t *tx) step() {
	if t.meter.steps++; t.meter.steps%busySteps == 0 && t.writer != nil && t.writer.Busy != nil {
		t.writer.Busy()
	}
}

// CanRead implements [collection.Meter].
func (c *elements) CanRead(parts int) bool { return c.tx.canRead(parts) }

func (t *tx) canRead(parts int) bool {
	if t.parts+parts > maxVisitedParts {
		t.refuse(errManyParts)
	}
	return t.refusal == nil
}

// CanReturn implements [collection.Meter].
func (c *elements) CanReturn(values, bytes int) bool {
	if values*replyBytes+bytes > maxOperationReplyBytes {
		c.tx.refuse(errTooMuch)
	}
	return c.tx.refusal == nil
}

// Skim implements [collection.Meter]. Below feature level 12 the usual limits apply, because an older leader may have
// to repeat the part of a transaction that this one has accepted.
func (c *elements) Skim(read func()) {
	m := &c.tx.meter
	before := m.skimming
	m.skimming = c.tx.writer == nil || c.Budget() != nil
	read()
	m.skimming = before
}

// Budget implements [collection.Meter].
func (c *elements) Budget() *collection.Budget {
	if e := c.tx.writer; e == nil || e.FeatureLevel < feature.Level12 {
		return nil
	}
	return &c.tx.meter.budget
}
