package chaos

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

// taskClient is the [workload.Driver] for real connections. It repeats one action for the whole run, in one database,
// through the plain port of one node at a time. After an error it continues with the next node.
type taskClient struct {
	addrs     []string
	addrIndex int
	tally     *tally
	shared    *sharedData
	action    workload.Action
	client    workload.Client
	// retryPercent is the percentage of retryable writes that get a request id.
	retryPercent int

	conn     *client.Conn
	requests int  // number of request ids so far
	failed   bool // a request of the current step has failed
	steps    int  // number of successful steps
}

// run repeats the action until the clients stop.
func (e *taskClient) run(w *clients) {
	defer e.disconnect()
	for w.wait(time.Duration(e.client.Rand.Int64N(int64(2 * taskPause)))) {
		e.step()
	}
}

// step runs the client's workload action once, such as a bank transfer, and counts it as successful if all its requests
// were applied. Send is synchronous, so the action is complete when it returns. The lock guards the workload that the
// clients share; Send releases it while it waits for a reply.
func (e *taskClient) step() {
	e.shared.mu.Lock()
	defer e.shared.mu.Unlock()
	e.failed = false
	if e.action(&e.client, func() {}); !e.failed {
		e.steps++
	}
}

// Send implements [workload.Driver]. Other clients may use the workload while this one waits for its reply.
func (e *taskClient) Send(r workload.Request, done func(workload.Result)) {
	e.shared.mu.Unlock()
	result := e.execute(r)
	e.shared.mu.Lock()
	e.failed = e.failed || !result.Applied()
	done(result)
}

// Fail implements [workload.Driver].
func (e *taskClient) Fail(err error) { e.tally.violate("database %d: %v", e.shared.database, err) }

// Logf implements [workload.Driver]. A chaos run has no event log.
func (*taskClient) Logf(string, ...any) {}

// execute sends one request of a workload such as the bank, and returns its outcome over all attempts. A share of the
// retryable requests get a request id (KATA ONCE). Only those are retried, through the next node, until they get a
// reply or retryTimeout has passed.
func (e *taskClient) execute(r workload.Request) workload.Result {
	var idPrefix workload.Command
	if r.Retryable && e.client.Rand.IntN(100) < e.retryPercent {
		e.requests++
		idPrefix = workload.Command{"KATA", "ONCE", fmt.Sprintf("task-%d-%d", e.client.Number, e.requests)}
	}
	result := workload.Result{Call: clock.Monotonic(), Outcome: katakv.OutcomeNotApplied}
	for {
		value, outcome, err := e.attempt(idPrefix, r.Commands)
		// For a command that is meant to fail, the error from its execution is the expected reply.
		if err == nil || r.Fails && isFinal(err) {
			result.Outcome, result.Return = katakv.OutcomeApplied, clock.Monotonic()
			if result.Reply, err = reply(value); err != nil {
				e.Fail(fmt.Errorf("%q: %w", r.Commands, err))
			}
			return result
		}
		// Even if this attempt was rejected, an earlier one may still take effect.
		result.Return = clock.Monotonic()
		if outcome == katakv.OutcomeUnknown || result.Outcome == katakv.OutcomeUnknown {
			result.Outcome, result.Return = katakv.OutcomeUnknown, check.Never
		}
		e.tally.countError(err)
		e.disconnect()
		<-clock.After(retryPause)
		if idPrefix == nil || clock.Monotonic() > result.Call+retryTimeout {
			return result
		}
		e.tally.countRetry()
	}
}

// attempt sends a workload's request once: a single command, or several between MULTI and EXEC. idPrefix is KATA ONCE
// with the request id, or nil. It precedes the last command, since only that one executes anything.
func (e *taskClient) attempt(
	idPrefix workload.Command, commands []workload.Command,
) (value client.Value, outcome katakv.Outcome, err error) {
	if len(commands) > 1 {
		commands = slices.Concat([]workload.Command{{"MULTI"}}, commands, []workload.Command{{"EXEC"}})
	}
	last := len(commands) - 1
	err = e.connect()
	for i := 0; i < last && err == nil; i++ {
		_, err = e.do(commands[i]...)
	}
	if err != nil { // the last command was not sent, so nothing was applied
		return value, katakv.OutcomeNotApplied, err
	}
	value, err = e.do(slices.Concat(idPrefix, commands[last])...)
	return value, client.OutcomeOf(err), err
}

// do sends a command. It is never cancelled; the connection's timeout ends it.
func (e *taskClient) do(command ...string) (client.Value, error) {
	args := make([]any, len(command))
	for i, word := range command {
		args[i] = word
	}
	return e.conn.Do(context.Background(), args...)
}

// connect connects to the next node, if there is no connection, and selects the database.
func (e *taskClient) connect() (err error) {
	if e.conn != nil {
		return nil
	}
	addr := e.addrs[e.addrIndex%len(e.addrs)]
	e.addrIndex++
	if e.conn, err = client.Dial(context.Background(), addr, client.Options{Timeout: clientTimeouts[1]}); err == nil {
		_, err = e.do("SELECT", strconv.Itoa(e.shared.database))
	}
	return err
}

func (e *taskClient) disconnect() {
	if e.conn != nil {
		_ = e.conn.Close()
		e.conn = nil
	}
}
