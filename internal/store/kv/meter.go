package kv

import (
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/largeelements"
)

// MaxHeldBytes limits the memory that one command or transaction holds, unless its node is small. The largest reply
// takes 384 MiB if its values are tiny. The rest is for the elements from which it is computed.
const MaxHeldBytes = 512 << 20

// CommandMemory is what a node allows the commands of clients.
type CommandMemory struct {
	// HeldBytes limits one command or transaction; zero means MaxHeldBytes.
	HeldBytes int
	// ShareBytes, unless zero, is a lower limit for a command that has read very much: see readCounter.
	ShareBytes int
	// BriefBytes is what the reads of one request may hold on a core. Larger ones wait for their turn as long reads.
	// Zero means no limit.
	BriefBytes int
	// AnswerBytes, unless zero, lowers [katakv.MaxReplyBytes]. No reservation covers an answer on its way to the
	// client's node, so a small node must keep it small.
	AnswerBytes int
	// Large, unless nil, knows the collections whose subkeys need memory before they are loaded.
	Large *largeelements.Table
	// TotalBytes, unless zero, is all that the node has for requests. It limits the writes of one operation, and
	// half of it a JSON command.
	TotalBytes int
}

// On a small node, the part of a pipeline in one entry changes up to pipelineBriefs times BriefBytes, because an entry
// is in memory several times until it is applied. With minPipelineBytes, a batch of ordinary writes is still one entry.
const pipelineBriefs, minPipelineBytes = 16, 3 << 20

// pipelineBytes returns the size from which an entry takes no further command of a pipeline.
func (m CommandMemory) pipelineBytes() int {
	if m.BriefBytes == 0 {
		return largeEntryBytes
	}
	return min(max(pipelineBriefs*m.BriefBytes, minPipelineBytes), largeEntryBytes)
}

func (m CommandMemory) answerBytes() int {
	return min(cmp.Or(m.AnswerBytes, katakv.MaxReplyBytes), katakv.MaxReplyBytes)
}

// Lender has the memory for what a read holds outside the cores.
type Lender interface {
	// Lend raises the loan of a request to at least total bytes, and returns it. It returns less if memory is short.
	Lend(total int) int
}

// unchargedBytes is what a read may hold before it asks its [Lender], so that small reads share no counter.
const unchargedBytes = 16 << 10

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
	// limitsWalks makes the records of all walks count toward subkeysLeft.
	limitsWalks bool
	// granted is the memory beyond which the request needs more from lender, which may be nil, or must become a long
	// read. Zero means no limit.
	granted int
	lender  Lender
	// goOn is asked from time to time whether the reply is still wanted; nil means that it is.
	goOn    func() bool
	pending *pendingEntry // nil if commands may only read
	busy    *func()       // [Host.Busy]; nil outside an evaluator
	// passSteps are the steps of all operations since [Evaluator.EndPass].
	passSteps int
}

// replySize counts the bytes of replies. own is what the current command has read for its reply, and used what the
// earlier commands of the request have. A command whose own exceeds most is refused with tooMuch.
type replySize struct {
	own, used, most int
	// answerBytes limits own and used together, unless used is zero.
	answerBytes int
	tooMuch     *katakv.Error
	// held is the memory of the current command, with the earlier replies of its transaction. mostHeld limits it.
	// heldBefore is that of the replies to the earlier operations of the request.
	held, heldBefore, mostHeld int
	share                      int // [CommandMemory.ShareBytes]
}

// work counts the current operation's work.
type work struct {
	lookups int // of clients' keys
	steps   int // reads and writes of subkeys
	budget  collection.Budget
	// passing is set while the command does not keep what it reads.
	passing bool
	reads   readCounter
	// totalBytes is [CommandMemory.TotalBytes]; zero: no limit.
	totalBytes int
}

// removalBudget is a variable so that tests can lower it.
var removalBudget = collection.RemovalBudget

// begin resets what belongs to the previous operation.
func (m *meter) begin() {
	if m.granted = 0; m.used == 0 { // a new request
		m.heldBefore = 0
	}
	m.replySize = replySize{
		used: m.used, heldBefore: m.heldBefore, answerBytes: katakv.MaxReplyBytes,
		most: maxOperationReplyBytes, tooMuch: errTooMuch, mostHeld: MaxHeldBytes,
	}
	m.work = work{budget: collection.Budget{Left: removalBudget}}
}

// limitTo applies a node's limits to an operation of a client. Requests between nodes, such as for a page of a backup,
// have sizes of their own, which every node must accept. defersLongReads is [Options.DefersLongReads].
func (m *meter) limitTo(memory CommandMemory, op *command.Operation, defersLongReads bool) {
	if op.Spec.Group == "" && !op.Spec.HasCommands {
		return
	}
	m.mostHeld, m.share = cmp.Or(memory.HeldBytes, MaxHeldBytes), memory.ShareBytes
	m.totalBytes = memory.TotalBytes
	if !op.Spec.HasCommands { // a participant cannot be sent again by itself
		m.answerBytes = memory.answerBytes()
	}
	// HeldBytes leaves room for a second copy, which the visited values of a document do not have.
	if op.Spec.Group == command.GroupJSON {
		m.mostHeld = max(m.mostHeld, min(memory.TotalBytes/2, MaxHeldBytes))
	}
	switch {
	case m.lender != nil:
		m.granted = unchargedBytes
	case m.subkeysLeft > 0, op.Encoding != command.NoEncoding && defersLongReads && !op.MayHaveScripts():
		m.granted = memory.BriefBytes
	}
}

// restart begins a new count for a command of a script: with its reply, the command may hold most bytes, and is
// otherwise refused with tooMuch.
func (m *meter) restart(most int, tooMuch *katakv.Error) {
	m.replySize = replySize{most: most, tooMuch: tooMuch, mostHeld: most}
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
	m.steps++
	m.reportProgress(m.steps)
}

// countLookup counts a lookup of a client's key. A transaction may have hundreds of thousands of them.
func (m *meter) countLookup() {
	m.lookups++
	m.reportProgress(m.lookups)
}

func (m *meter) reportProgress(count int) {
	if count%busySteps == 0 && m.busy != nil && *m.busy != nil {
		(*m.busy)()
	}
}

// committed reports whether a committed transaction participant is being applied. It has passed the limits of the node
// that prepared it, which may have more memory than this one.
func (m *meter) committed() bool { return m.pending != nil && m.pending.trial != nil }

// fits reports whether the command may hold n more bytes, and refuses it if not.
func (m *meter) fits(n int) bool {
	switch total := m.heldBefore + m.held + n; {
	case m.refusal != nil:
	case m.granted > 0 && total > m.granted && !m.borrow(total):
		m.deferRead()
	case total <= m.mostHeld, m.committed():
	case m.held+n <= m.mostHeld:
		m.refuse(errNoCapacity)
	default:
		m.refuse(m.outOfMemory())
	}
	return m.refusal == nil
}

// borrow reports whether the lender raises the memory of the request to total bytes.
func (m *meter) borrow(total int) bool {
	if m.lender != nil && total <= m.mostHeld {
		m.granted = max(m.granted, m.lender.Lend(total))
	}
	return total <= m.granted
}

// deferRead refuses a read so that it is repeated as a long read.
func (m *meter) deferRead() {
	if m.pending == nil {
		m.refuse(errTakesTooLong)
		return
	}
	// The long read cannot advance the shard's clock, so the present time must be in the state that it reads.
	m.pending.logsTime = true
	m.refuse(command.ErrLongRead)
}

// outOfMemory returns the error for a command that exceeds mostHeld.
func (m *meter) outOfMemory() *katakv.Error {
	if m.tooMuch != errTooMuch {
		return m.tooMuch
	}
	remedy := "read fewer elements at a time"
	if m.mostHeld < MaxHeldBytes {
		remedy += ", or give the node more memory"
	}
	return katakv.Errorf(katakv.CodeTooLarge,
		"the command needs more than %d MiB of memory, and nothing was changed: %s", m.mostHeld>>20, remedy)
}

// hold charges n bytes that the command is about to allocate, and reports whether it may.
func (m *meter) hold(n int) bool {
	m.held += n
	return m.fits(0)
}

// Hold implements [command.Tx].
func (t *tx) Hold(bytes int) bool { return t.meter.hold(bytes) }

// Hold implements [collection.Meter].
func (c *elements) Hold(bytes int) bool { return c.read.meter.hold(bytes) }

// CanRead implements [collection.Meter].
func (c *elements) CanRead(subkeys int) bool { return c.read.meter.canRead(subkeys) }

func (m *meter) canRead(subkeys int) bool {
	if m.passing {
		return m.refusal == nil
	}
	return m.fits(subkeys * collection.ValueBytes)
}

// CanReturn implements [collection.Meter].
func (c *elements) CanReturn(values, bytes int) bool {
	m := c.read.meter
	if m.fits(values*collection.ValueBytes+bytes) && values*replyBytes+bytes > max(m.most, maxOperationReplyBytes) &&
		!m.committed() {
		m.refuse(m.tooMuch)
	}
	return m.refusal == nil
}

// Pass implements [collection.Meter].
func (c *elements) Pass(on bool) (before bool) {
	m := c.read.meter
	before, m.passing = m.passing, on
	return before
}

// Budget implements [collection.Meter].
func (c *elements) Budget() *collection.Budget {
	if c.read.mode == modeRead || c.write.eval.settings.FeatureLevel < trialRemovalBudget {
		return nil
	}
	return &c.read.meter.budget
}

// UnpacksLate implements [collection.Meter].
func (c *elements) UnpacksLate() bool {
	return c.read.mode != modeRead && c.write.eval.settings.FeatureLevel >= feature.LateUnpacking
}

// addToReply adds n bytes to the size of the current command's reply, and reports whether they fit. A reply that is too
// large by itself refuses the command for good. One that only exceeds the limit together with the request's earlier
// replies gets errNoCapacity, and the command is executed again later.
func (m *meter) addToReply(n int) bool {
	m.own += n
	switch {
	case m.own > m.most && !m.committed():
		m.refuse(m.tooMuch)
	case m.used > 0 && m.used+m.own > m.answerBytes:
		m.refuse(errNoCapacity)
	}
	return m.refusal == nil
}

// stepBytes is how many bytes take as long to read as one small subkey takes to find.
const stepBytes = 16 << 10

// mayReadMore counts one subkey of n bytes that a command has read, and reports whether the command may continue. The
// bytes count as held, unless the command only passes over them.
func (m *meter) mayReadMore(n int) bool { return m.mayPass(n) && (m.passing || m.hold(n)) }

// mayPass counts the work of reading n bytes, and reports whether the command may continue. It refuses the command if
// that would delay other requests for too long, was canceled, or reads a state that has changed meanwhile.
func (m *meter) mayPass(n int) bool { return m.mayPassSubkeys(1, n) }

// mayPassSubkeys is mayPass for subkeys that have n bytes together. Each is a step, but readCounter counts only
// their bytes.
func (m *meter) mayPassSubkeys(subkeys, n int) bool {
	round := m.steps / visitedAtOnce
	for range subkeys + n/stepBytes {
		m.step()
	}
	if m.subkeysLeft > 0 {
		// This budget ends a read that delays others, and so is stricter about large values than the steps, which only
		// measure progress. Zero means no limit, so 1 stands for an exhausted budget.
		m.subkeysLeft = max(m.subkeysLeft-1-n/briefSubkeyBytes, 1)
	}
	m.reads.count(n)
	if m.share > 0 && m.reads.veryLarge() {
		m.mostHeld = min(m.mostHeld, m.share)
	}
	switch {
	case m.refusal != nil:
	case m.stateCheck != nil && !m.stateCheck.StateIsCurrent(): // all subkeys must come from one state
		m.refuse(errChanged)
	case m.subkeysLeft == 1:
		m.refuse(errTakesTooLong)
	case m.steps/visitedAtOnce != round && m.goOn != nil && !m.goOn():
		m.fail(errUnwanted, "read a collection")
	}
	return m.refusal == nil
}
