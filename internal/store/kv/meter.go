package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/collection"
)

// maxSkimmedSubkeys and maxSkimmedBytes limit what the removals of one operation scan, such as the list of an LREM.
// Other writes wait meanwhile, and must not reach the request timeout.
const maxSkimmedSubkeys, maxSkimmedBytes = 1 << 23, 1 << 30

var errLongScan = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
	"the command scans more than %d elements or %d MiB: nothing was changed; remove fewer elements at a time",
	maxSkimmedSubkeys, maxSkimmedBytes>>20)}

// meter enforces the limits on what commands read and return.
type meter struct {
	*verdict
	replySize
	work
	// subkeysLeft is how much the commands of a request may still read of collections, in subkeys, before they would
	// delay others for too long; zero means no limit. stateCheck reports whether the reader still shows the state that
	// the command is for; nil means that it always does.
	subkeysLeft int
	stateCheck  StateCheck
	// goOn is asked from time to time whether the reply is still wanted; nil means that it is.
	goOn func() bool
	busy *func() // [Evaluator.Busy]; nil outside an evaluator
	// passSteps are the steps of all operations since [Evaluator.EndPass].
	passSteps int
}

// replySize counts the bytes of replies. own is what the current command has read for its reply, and used what the
// earlier commands of the request have. A command whose own exceeds most is refused with tooMuch.
type replySize struct {
	own, used, most int
	tooMuch         *katakv.Error
}

// work counts the current operation's work on collections.
type work struct {
	steps            int // reads and writes of subkeys
	subkeys, visited int // reads, and their bytes
	budget           collection.Budget
	// skimming is set during [elements.Skim]. Reads are then counted in skimmedSubkeys and skimmedBytes instead.
	skimming                     bool
	skimmedSubkeys, skimmedBytes int
}

// removalBudget is a variable so that tests can lower it.
var removalBudget = collection.RemovalBudget

// begin resets what belongs to the previous operation.
func (m *meter) begin() {
	m.replySize = replySize{used: m.used, most: maxOperationReplyBytes, tooMuch: errTooMuch}
	m.work = work{budget: collection.Budget{Left: removalBudget}}
}

// busySteps is after how many steps an operation reports that it is large: 2 to 100 ms.
const busySteps = 1 << 13

// maxPassSteps is after how many steps an evaluator yields its core. Hundreds of ordinary writes take fewer.
const maxPassSteps = 4 * busySteps

// Exhausted reports whether further operations should wait until the core has handled its other events.
func (e *Evaluator) Exhausted() bool { return e.tx.meter.passSteps >= maxPassSteps }

// EndPass renews the budget of Exhausted.
func (e *Evaluator) EndPass() { e.tx.meter.passSteps = 0 }

// step counts a read or write of a subkey.
func (m *meter) step() {
	m.passSteps++
	if m.steps++; m.steps%busySteps == 0 && m.busy != nil && *m.busy != nil {
		(*m.busy)()
	}
}

// CanRead implements [collection.Meter].
func (c *elements) CanRead(subkeys int) bool { return c.tx.meter.canRead(subkeys) }

func (m *meter) canRead(subkeys int) bool {
	if m.subkeys+subkeys > maxVisitedSubkeys {
		m.refuse(errManySubkeys)
	}
	return m.refusal == nil
}

// CanReturn implements [collection.Meter].
func (c *elements) CanReturn(values, bytes int) bool {
	if values*replyBytes+bytes > maxOperationReplyBytes {
		c.tx.refuse(errTooMuch)
	}
	return c.tx.refusal == nil
}

// Skim implements [collection.Meter]. Below feature level 12 the usual limits apply, because an older leader may have
// to execute a transaction participant again that this one has prepared.
func (c *elements) Skim(read func()) {
	m := &c.tx.meter
	before := m.skimming
	m.skimming = c.tx.eval == nil || c.Budget() != nil
	read()
	m.skimming = before
}

// Budget implements [collection.Meter].
func (c *elements) Budget() *collection.Budget {
	if e := c.tx.eval; e == nil || e.FeatureLevel < feature.RangeDeletions {
		return nil
	}
	return &c.tx.meter.budget
}

// addToReply adds n bytes to the size of the current command's reply, and reports whether they fit. A reply that is too
// large by itself refuses the command for good. One that only exceeds the limit together with the request's earlier
// replies gets errNoCapacity, and the command is executed again later.
func (m *meter) addToReply(n int) bool {
	m.own += n
	switch {
	case m.own > m.most:
		m.refuse(m.tooMuch)
	case m.used > 0 && m.used+m.own > katakv.MaxReplyBytes:
		m.refuse(errNoCapacity)
	}
	return m.refusal == nil
}

// mayReadMore counts one subkey of n bytes that a command has read, and reports whether the command may continue. It
// refuses the command if that has exceeded a read limit, would delay other requests for too long, was canceled, or
// reads a state that has changed meanwhile.
func (m *meter) mayReadMore(n int) bool {
	if m.step(); m.skimming {
		m.skimmedSubkeys, m.skimmedBytes = m.skimmedSubkeys+1, m.skimmedBytes+n
	} else {
		m.visited, m.subkeys = m.visited+n, m.subkeys+1
	}
	if m.subkeysLeft > 0 {
		// Zero means no limit, so 1 stands for an exhausted budget.
		m.subkeysLeft = max(m.subkeysLeft-1-n/briefSubkeyBytes, 1)
	}
	switch {
	case m.refusal != nil:
	case m.stateCheck != nil && !m.stateCheck.StateIsCurrent(): // all subkeys must come from one state
		m.refuse(errChanged)
	case m.subkeysLeft == 1:
		m.refuse(errTakesTooLong)
	case m.visited > maxOperationReplyBytes:
		m.refuse(errTooMuch)
	case m.subkeys > maxVisitedSubkeys:
		m.refuse(errManySubkeys)
	case m.skimmedSubkeys > maxSkimmedSubkeys || m.skimmedBytes > maxSkimmedBytes:
		m.refuse(errLongScan)
	case m.steps%visitedAtOnce == 0 && m.goOn != nil && !m.goOn():
		m.fail(errUnwanted, "read a collection")
	}
	return m.refusal == nil
}
