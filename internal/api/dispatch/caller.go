package dispatch

import (
	"cmp"
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Backend executes a batch, and fills in its replies.
type Backend interface {
	Run(context.Context, router.Batch)
}

// Caller has what applies to all commands of one Redis connection or HTTP request.
type Caller struct {
	Backend Backend
	// Client, OutlivesClient, Connected and OnProgress are those of [router.Batch].
	Client         router.Client
	OutlivesClient func() bool
	Connected      time.Duration
	OnProgress     func()
	// Renames apply inside scripts; nil: there are none.
	Renames *access.Renames
	// OnDenial gets each call that the user's rules have forbidden to a script. It may be nil.
	OnDenial func(scripting.Denial)

	// Session records what the client has written and read.
	Session session.Session
	// RetryWrites is [router.Batch.RetryWrites].
	RetryWrites bool

	tornReads router.TornReads
	// rules are the encoded rules of rulesOf, the last user that has run a script.
	rules   []byte
	rulesOf *access.User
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
	// Probes is [router.Batch.Probes].
	Probes bool
	// These are the fields of [router.Batch], and may be nil.
	Journey  *journey.Journey
	Atomic   *router.Atomic
	Receiver router.Receiver
}

// Batch returns the batch that executes calls.
func (c *Caller) Batch(calls []router.Call, o *Options) (batch router.Batch) {
	c.SetBatch(&batch, calls, o)
	return batch
}

// SetBatch is Batch without a copy of the result, which is large.
func (c *Caller) SetBatch(b *router.Batch, calls []router.Call, o *Options) {
	// The commands that a script calls are checked while it runs, so the user's rules travel with the operation.
	restricted := o.User != nil && (!o.User.HasFullAccess() || !c.Renames.Empty())
	for i := 0; i < len(calls) && (restricted || o.NoTouch); i++ {
		op := &calls[i].Operation
		if op.NoTouch = o.NoTouch; restricted {
			txn.EachScript(op, func(*command.Operation) { op.ScriptRules = c.scriptRules(o.User) })
		}
	}
	*b = router.Batch{}
	b.Calls, b.Mode, b.Read, b.Order = calls, o.Mode, o.Read, o.Order
	b.Journey, b.Atomic, b.Receiver, b.Session = o.Journey, o.Atomic, o.Receiver, cmp.Or(o.Session, &c.Session)
	b.Client, b.RetryWrites, b.TornReads = c.Client, c.RetryWrites, &c.tornReads
	b.Connected, b.Probes, b.OnProgress, b.OutlivesClient = c.Connected, o.Probes, c.OnProgress, c.OutlivesClient
}

func (c *Caller) scriptRules(user *access.User) []byte {
	if c.rulesOf != user {
		c.rules, c.rulesOf = c.Renames.ScriptRules(user), user
	}
	return c.rules
}

// Run executes a batch, and waits for its replies.
func (c *Caller) Run(ctx context.Context, batch router.Batch) {
	run := func(b router.Batch) {
		c.Backend.Run(ctx, b)
		c.ReportDenials(b.Calls)
	}
	if batch.Atomic != nil || !batch.RunCrossSlot(run) {
		run(batch)
	}
}

// ReportDenials must follow scripts that have got their replies without Run. It does not block.
func (c *Caller) ReportDenials(calls []router.Call) {
	for i := 0; i < len(calls) && c.OnDenial != nil; i++ {
		for _, denial := range calls[i].ScriptDenials {
			c.OnDenial(denial)
		}
	}
}
