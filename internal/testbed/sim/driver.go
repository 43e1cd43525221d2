package sim

import (
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// driver is the [workload.Driver] of the simulator.
type driver struct{ *loadClient }

// workloadClient returns c as a client of package workload.
func (c *loadClient) workloadClient() *workload.Client {
	return &workload.Client{Driver: driver{c}, Number: c.number, Rand: c.rng}
}

// Send implements [workload.Driver]. All keys of a request must be in one slot.
func (d driver) Send(r workload.Request, done func(workload.Result)) {
	t := txn.Transaction{DB: d.db}
	for _, words := range r.Commands {
		t.Commands = append(t.Commands, commandOn(words[0], words[1:]...))
	}
	op, patience := t.Commands[0], maxPatience
	if len(t.Commands) > 1 {
		op, _ = t.Operation()
	}
	op.DB = d.db
	if r.Block > 0 {
		patience = r.Block + time.Second
	}
	d.start(&request{op: op, patience: patience, done: func(a requestResult) { done(a.result()) }}, r.Retryable)
}

// Fail implements [workload.Driver].
func (d driver) Fail(err error) { d.cluster.fail(err) }

// Logf implements [workload.Driver].
func (d driver) Logf(format string, args ...any) {
	if d.cluster.trace.hasLog() {
		d.cluster.logf(format, args...)
	}
}

// result converts the result for a workload.
func (a *requestResult) result() workload.Result {
	r := workload.Result{Outcome: a.outcome, Call: a.call, Return: a.end, FromReplica: a.fromReplicas}
	if r.Applied() {
		r.Reply = toReply(&a.reply)
	}
	return r
}

// finalRead reads a part of the final state of a load.
type finalRead func(done func(ok bool))

// finalReads returns a workload's final reads, as sent by c.
func (c *loadClient) finalReads(w workload.Checker) (reads []finalRead) {
	for _, read := range w.FinalReads() {
		reads = append(reads, func(done func(bool)) { read(c.workloadClient(), done) })
	}
	return reads
}

// awaitReads starts all reads for a client, and repeats each until it has succeeded.
func (c *Cluster) awaitReads(what string, client int, reads ...finalRead) error {
	left := len(reads)
	var start func(read finalRead)
	start = func(read finalRead) {
		read(func(ok bool) {
			if ok {
				left--
				return
			}
			c.after(readRetry, kindClient, uint64(client), func() { start(read) })
		})
	}
	for _, read := range reads {
		start(read)
	}
	if err := c.RunUntil(readTime, func() bool { return left == 0 }); err != nil || left == 0 {
		return err
	}
	return fmt.Errorf("%s could not be read within %v", what, readTime)
}
