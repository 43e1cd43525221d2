package harness

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
)

// roundDriver is a [workload.Driver] that retries nothing, and sends nothing after the error that ends a round.
type roundDriver struct {
	client *workloadClient
	err    error
}

func (d *roundDriver) Send(r workload.Request, done func(workload.Result)) {
	if d.err != nil {
		return
	}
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
		if _, replied := errors.AsType[*client.ReplyError](d.err); replied && r.Fails {
			d.err = nil
		}
		done(workload.Result{Outcome: katakv.OutcomeUnknown})
		return
	}
	done(workload.Result{Outcome: katakv.OutcomeApplied, Reply: CheckerReply(value)})
}

func (d *roundDriver) Fail(err error)    { d.err = err }
func (*roundDriver) Logf(string, ...any) {}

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
