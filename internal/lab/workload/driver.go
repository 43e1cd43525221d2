package workload

import (
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Driver connects one client to a database, simulated or real.
type Driver interface {
	// Send sends a request and calls done once, before or after it returns.
	Send(r Request, done func(Result))
	// Fail reports a violation.
	Fail(err error)
	// Logf adds a line to the event log, if the driver keeps one.
	Logf(format string, args ...any)
}

// Client is one client of a workload.
type Client struct {
	Driver
	// Number identifies the client in histories.
	Number int
	Rand   *rand.Rand
}

// Action is one round of a client. It calls done after its last request has completed.
type Action func(c *Client, done func())

// FinalRead reads a part of the final state. The driver repeats it until it succeeds.
type FinalRead func(c *Client, done func(ok bool))

// Checker is a workload that is checked after its clients have stopped.
type Checker interface {
	// FinalReads returns the reads that must succeed before Check.
	FinalReads() []FinalRead
	// Check compares the history with the final state.
	Check() error
}

// Command is the name and the arguments of a Redis command.
type Command []string

// Request is one command, or several that are sent as a transaction.
type Request struct {
	Commands []Command
	// Retryable marks a write that the driver may retry under a request id.
	Retryable bool
	// Fails marks a command that is meant to return an error.
	Fails bool
	// Block is how long the client lets a blocking command wait; zero for other commands.
	Block time.Duration
}

// NoRetry returns a request that is never retried.
func NoRetry(commands ...Command) Request { return Request{Commands: commands} }

func retryable(commands ...Command) Request { return Request{Commands: commands, Retryable: true} }

// Result is the result of a request, over all its attempts.
type Result struct {
	Outcome katakv.Outcome
	// Call and Return are when the request was first sent and when it completed. Return is [check.Never] if the outcome
	// is unknown.
	Call, Return time.Duration
	// Reply is set if the request was applied.
	Reply check.Reply
	// FromReplica is set if the driver knows that a replica produced the reply, and not a router that timed out.
	FromReplica bool
}

// Applied reports whether the request was executed.
func (r Result) Applied() bool { return r.Outcome == katakv.OutcomeApplied }

// Complete returns op with the result's times, outcome and reply.
func (r Result) Complete(op check.Operation) check.Operation {
	op.Call, op.Return, op.Outcome, op.Reply = r.Call, r.Return, r.Outcome, r.Reply
	return op
}

// elements returns the strings in an array reply.
func (r Result) elements() []string {
	all := make([]string, len(r.Reply.Array))
	for i := range all {
		all[i] = r.Reply.Array[i].Bulk
	}
	return all
}
