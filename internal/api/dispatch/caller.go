package dispatch

import (
	"cmp"
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// After a failed write, a caller's writes are refused, usually until all its input is answered. But a connection that
// many threads share may never be idle, so the interruption has limits.
const (
	// maxInterruption is how long the node must keep up with the input. The client has its error by then.
	maxInterruption = time.Second
	// maxCatchUpReads limits the reads for catching up. At up to 64 KiB each, they exceed the buffers of both sockets.
	maxCatchUpReads = 1024
)

// Backend executes a batch, and fills in its replies.
type Backend interface {
	Run(context.Context, router.Batch)
}

// Caller has what applies to all commands of one Redis connection or HTTP request.
type Caller struct {
	Backend Backend
	// Client is [router.Batch.Client].
	Client router.Client
	// Renames apply inside scripts; nil: there are none.
	Renames *access.Renames
	Now     func() time.Time
	// OnDenial gets each call that the user's rules have forbidden to a script. It may be nil.
	OnDenial func(scripting.Denial)

	// Session records what the client has written and read.
	Session session.Session
	// RetryWrites is [router.Batch.RetryWrites].
	RetryWrites bool

	tornReads    router.TornReads
	interruption interruption
	// rules are the encoded rules of rulesOf, the last user that has run a script.
	rules   []byte
	rulesOf *access.User
}

// interruption is the state after a failed write.
type interruption struct {
	active bool
	reads  int
	until  time.Time // zero while the node is behind the input
}

// Options are what may differ between the batches of a caller. By default calls are forwarded, and reads are strong.
type Options struct {
	Mode  router.Mode
	Read  katakv.Consistency
	Order router.Order
	// User limits what scripts may call. It is nil for operations that the server has made itself.
	User *access.User
	// NoTouch is [command.Operation.NoTouch].
	NoTouch bool
	// Session replaces the caller's, unless it is nil.
	Session *session.Session
	// These are the fields of [router.Batch], and may be nil.
	Journey  *journey.Journey
	Atomic   *router.Atomic
	Receiver router.Receiver
}

// Batch returns the batch that executes calls.
func (c *Caller) Batch(calls []router.Call, o *Options) router.Batch {
	// The commands that a script calls are checked while it runs, so the user's rules travel with the operation.
	restricted := o.User != nil && (!o.User.HasFullAccess() || !c.Renames.Empty())
	for i := 0; i < len(calls) && (restricted || o.NoTouch); i++ {
		op := &calls[i].Operation
		if op.NoTouch = o.NoTouch; restricted {
			txn.EachScript(op, func(*command.Operation) { op.ScriptRules = c.scriptRules(o.User) })
		}
	}
	return router.Batch{
		Calls: calls, Mode: o.Mode, Read: o.Read, Order: o.Order, Journey: o.Journey, Atomic: o.Atomic,
		Receiver: o.Receiver, Session: cmp.Or(o.Session, &c.Session), Client: c.Client, RetryWrites: c.RetryWrites,
		TornReads: &c.tornReads,
	}
}

func (c *Caller) scriptRules(user *access.User) []byte {
	if c.rulesOf != user {
		c.rules, c.rulesOf = c.Renames.ScriptRules(user), user
	}
	return c.rules
}

// Run executes and completes a batch, unless its writes would overtake one of the pipeline that has failed.
func (c *Caller) Run(ctx context.Context, batch router.Batch) {
	if batch.Order.AcrossShards() && c.Interrupted() && router.AnyWrites(batch.Calls) {
		batch.Refuse(pipeline.ErrSkipped)
		return
	}
	run := func(b router.Batch) {
		c.Backend.Run(ctx, b)
		c.Complete(b.Calls, b.Order)
	}
	if batch.Atomic != nil || !batch.RunCrossSlot(run) {
		run(batch)
	}
}

// Refuse completes a batch with an error, instead of executing it.
func (c *Caller) Refuse(batch router.Batch, err *katakv.Error) {
	batch.Refuse(err)
	c.Complete(batch.Calls, batch.Order)
}

// Complete must follow writes or scripts that have got their replies without Run or Refuse. It does not block.
//
// Package pipeline keeps the order within a batch. But a pipeline may consist of several, so a failed write interrupts
// the caller: the writes that it has sent before it could know of the failure are refused too.
func (c *Caller) Complete(calls []router.Call, order router.Order) {
	for i := 0; i < len(calls) && c.OnDenial != nil; i++ {
		for _, denial := range calls[i].ScriptDenials {
			c.OnDenial(denial)
		}
	}
	if order.AcrossShards() && pipeline.Interrupted(calls) {
		c.Interrupt()
	}
}

// Interrupt refuses the writes that follow a failed one.
func (c *Caller) Interrupt() { c.interruption = interruption{active: true} }

// Interrupted reports whether writes are refused because an earlier one has failed.
func (c *Caller) Interrupted() bool { return c.interruption.active }

// EndRead follows the commands of each read from an interrupted caller, and ends the interruption at its limits. keptUp
// says that the read took all input, up to the end of a command. The rest of a long pipeline thus stays refused,
// however long one of its commands waits.
func (c *Caller) EndRead(keptUp bool) {
	i := &c.interruption
	switch i.reads++; {
	case !keptUp && i.reads < maxCatchUpReads:
		i.until = time.Time{}
	case i.until.IsZero():
		i.until = c.Now().Add(maxInterruption)
	case !c.Now().Before(i.until):
		c.Resume()
	}
}

// Resume accepts writes again.
func (c *Caller) Resume() { c.interruption = interruption{} }
