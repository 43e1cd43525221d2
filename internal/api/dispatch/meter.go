package dispatch

import (
	"cmp"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Port has what differs between the statistics of a Redis port and those of HTTP.
type Port interface {
	// Client returns to whom commands are attributed.
	Client() activity.Client
	// Redact returns a command without its passwords.
	Redact(args [][]byte) [][]byte
	// Count adds answered calls to the port's own counters. If they were slow, it returns the words that show them.
	Count(t *Tally, calls []router.Call, now time.Time, took time.Duration) (slow []string)
}

// Meter keeps the statistics of one client's commands: their duration, the port's counters, slow commands, and the
// samples for hot keys and MONITOR.
//
// Commands are picked as samples when they are parsed, because execution replaces the arguments of scripts. Every route
// then ends in [Meter.Finish], before its replies are sent.
type Meter struct {
	hub  *activity.Hub
	port Port
	now  func() time.Time
	// started is when the duration of the next commands begins.
	started time.Time
	dice    activity.Dice
}

// NewMeter returns a Meter whose first command starts now.
func NewMeter(hub *activity.Hub, port Port, now func() time.Time) Meter {
	started := now()
	return Meter{hub: hub, port: port, now: now, started: started, dice: activity.Dice(started.UnixNano())}
}

// Tally collects what the statistics need to know of a batch, besides its calls.
type Tally struct {
	// Args are those of the first call as the client sent them.
	Args [][]byte
	// Queued has the commands that were answered as a part of another call: MULTI, and those up to its EXEC.
	Queued []*command.Spec
	// EncodedBytes is the size of a reply that the port has encoded itself, and that its call therefore lacks.
	EncodedBytes int
	// OnlyTime says that the only call was counted already, and its reply has since waited for a shared sync.
	OnlyTime bool

	samples []activity.Command
	replies []ReplyAt // by sample
}

// ReplyAt locates a reply: that of a call of the batch, or an element of it if the call is a transaction.
type ReplyAt struct{ Call, Element int }

// The values in a [ReplyAt] that are no position.
const (
	// NoCall marks a command that is sampled whatever its outcome, such as one with invalid options.
	NoCall = -1
	// WholeReply stands for all of the call's reply.
	WholeReply = -1
	// NoReply marks a command of a transaction that has no element in it.
	NoReply = -2
)

// Clear empties t and drops its references, but keeps its memory.
func (t *Tally) Clear() {
	clear(t.samples)
	*t = Tally{Queued: t.Queued[:0], samples: t.samples[:0], replies: t.replies[:0]}
}

// Restart begins the duration of the next commands, after input has arrived or a wait has ended. It returns the time.
func (m *Meter) Restart() time.Time {
	m.started = m.now()
	return m.started
}

// Started returns the time of the last Restart or Finish. It is cheaper than reading the clock.
func (m *Meter) Started() time.Time { return m.started }

// Pick adds a command to t if the activity hub wants it as a sample. args are those that the client has sent.
func (m *Meter) Pick(t *Tally, op *command.Operation, args [][]byte, at ReplyAt) {
	// Internal operations, such as the pages of a listing, have no group and no equivalent in Redis.
	if weight, wanted := m.hub.Pick(m.started, &m.dice); wanted && op.Spec.Group != "" {
		t.samples = append(t.samples, activity.Command{Args: m.port.Redact(args), Operation: *op, Weight: weight})
		t.replies = append(t.replies, at)
	}
}

// PickCall is Pick for the call at a position of the batch. A transaction is sampled as its commands.
func (m *Meter) PickCall(t *Tally, op *command.Operation, args [][]byte, call int) {
	if call == 0 {
		t.Args = op.Args
	}
	transaction := txn.Of(op)
	if transaction == nil {
		m.Pick(t, op, args, ReplyAt{call, WholeReply})
		return
	}
	for i, each := range transaction.Commands {
		each.DB = op.DB
		m.Pick(t, &each, each.Args, ReplyAt{call, i})
	}
}

// Finish records at least one call that has its reply, and starts the duration of the next. It does not block.
func (m *Meter) Finish(t *Tally, calls []router.Call) {
	began := m.started
	took := max(m.Restart().Sub(began), 0)
	if slow := m.port.Count(t, calls, m.started, took); slow != nil {
		m.hub.RecordSlow(m.started, m.port.Client(), &calls[0].Operation, slow, took)
	}
	m.report(t, calls, m.started, took)
}

// Report passes on samples that cannot wait for Finish, such as a blocking command, whose wait may never end.
func (m *Meter) Report(t *Tally, calls ...router.Call) {
	if len(t.samples) > 0 {
		now := m.now()
		m.report(t, calls, now, now.Sub(m.started))
	}
}

// report passes the samples to the hub. Commands that were redirected or aborted have not run, and are left out. The
// calls share took equally.
func (m *Meter) report(t *Tally, calls []router.Call, now time.Time, took time.Duration) {
	if len(t.samples) == 0 {
		return
	}
	executed := t.samples[:0]
	for i, at := range t.replies {
		if at.Call == NoCall {
			executed = append(executed, t.samples[i])
			continue
		}
		each, reply := &t.samples[i], &calls[at.Call].Reply
		switch share := took / time.Duration(len(calls)); {
		case reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeMoved:
			continue
		case at.Element == WholeReply:
			each.Duration, each.ReplyBytes = share, cmp.Or(t.EncodedBytes, activity.ReplyBytes(reply))
		case at.Element >= len(reply.Array): // the transaction was aborted
			continue
		case at.Element != NoReply:
			each.Duration = share / time.Duration(len(reply.Array))
			each.ReplyBytes = activity.ReplyBytes(&reply.Array[at.Element])
		}
		executed = append(executed, *each)
	}
	m.hub.Record(now, m.port.Client(), executed...)
}
