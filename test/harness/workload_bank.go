package harness

import (
	"fmt"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

// newTeller returns the round of a client of [workload.Bank]: one acknowledged transfer. Clients share the accounts, but
// each has its own Bank, and so needs no lock.
func (w *Workload) newTeller(id int) func(*workloadClient) error {
	// Only the first round reads all accounts: tests check the total in the copies.
	bank := &workload.Bank{Logs: []string{fmt.Sprint("transfers:", id)}, AuditOneIn: math.MaxInt}
	for i := range bankAccounts {
		bank.Accounts = append(bank.Accounts, accountKey(i))
	}
	return func(c *workloadClient) error {
		d := &bankDriver{client: c}
		for before := bank.Transfers; bank.Transfers == before && d.err == nil && !w.stopped.Load(); {
			bank.Transfer(&workload.Client{Driver: d, Rand: c.random}, func() {})
		}
		return d.err
	}
}

// bankDriver is a [workload.Driver] that retries nothing, and keeps the error that ends a round.
type bankDriver struct {
	client *workloadClient
	err    error
}

func (d *bankDriver) Send(r workload.Request, done func(workload.Result)) {
	commands := make([][]any, len(r.Commands))
	for i, command := range r.Commands {
		for _, word := range command {
			commands[i] = append(commands[i], word)
		}
	}
	var value client.Value
	if len(commands) == 1 {
		value, d.err = d.client.do(commands[0]...)
	} else {
		value, d.err = d.client.exec(commands)
	}
	if d.err != nil {
		done(workload.Result{Outcome: katakv.OutcomeUnknown})
		return
	}
	done(workload.Result{Outcome: katakv.OutcomeApplied, Reply: CheckerReply(value)})
}

func (d *bankDriver) Fail(err error)    { d.err = fmt.Errorf("bank: %w", err) }
func (*bankDriver) Logf(string, ...any) {}

// CheckerReply converts a reply for the workloads and checkers of internal/lab.
func CheckerReply(v client.Value) check.Reply {
	switch v.Kind {
	case client.KindNull:
		return check.Reply{}
	case client.KindInt:
		return check.Reply{Kind: check.Int, Int: v.Int}
	case client.KindError:
		return check.Reply{Kind: check.ReplyError, Error: v.Text()}
	case client.KindArray:
		array := check.Reply{Kind: check.Array}
		for _, element := range v.Elems {
			array.Array = append(array.Array, CheckerReply(element))
		}
		return array
	}
	return check.Reply{Kind: check.Bulk, Bulk: v.Text()}
}
