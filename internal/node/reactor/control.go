package reactor

import (
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// ControlInterval is how often [Controller.Look] is to be called when nothing happens.
const ControlInterval = 100 * time.Millisecond

// measureInterval is how often the controller gets the disks and the progress of copies: as often as nodes report them.
const measureInterval = time.Second

// Task is a batch that the node itself sends, not a client.
type Task struct {
	Batch router.Batch
	// Changes are the map changes that the calls propose, if they do.
	Changes []placement.Change
	// Done, unless nil, is called when the batch has its replies. For a controller's task it must be called by the
	// goroutine that runs the controller.
	Done func()
}

// Ask returns a task that has the leader of a shard execute an operation, on whichever node it is.
func Ask(op command.Operation) Task {
	return Task{Batch: router.Batch{Mode: router.Forward, Calls: []router.Call{{Operation: op}}}}
}

// Propose returns a task that makes changes of the cluster map, in order.
func Propose(changes ...placement.Change) Task {
	calls := make([]router.Call, len(changes))
	for i := range changes {
		calls[i].Operation = internode.ChangeMap(placement.EncodeChange(changes[i]))
	}
	return Task{Batch: router.Batch{Mode: router.Forward, Calls: calls, Meta: true}, Changes: changes}
}

// accepted returns how many of the calls have succeeded.
func (e *Task) accepted() (count int) {
	for i := range e.Batch.Calls {
		if e.Batch.Calls[i].Reply.Err == nil {
			count++
		}
	}
	return count
}

// Controller runs the cluster's controller while this node leads the meta shard. The controller keeps nothing from one
// such time to the next. One goroutine at a time may use it.
type Controller struct {
	Reactor *Reactor
	Limits  controller.Limits
	// NoSplits and NoAudits turn splits and audits off.
	NoSplits, NoAudits bool

	state    *controller.Controller
	surveyed time.Duration
	measured time.Duration
}

// Look runs one iteration of the cluster controller, if this node leads the meta shard. It gives the controller the
// current map, shard usage and node liveness, and starts the tasks that result. Call it again after each [Task.Done].
func (c *Controller) Look() {
	host := c.Reactor.host
	t, now := host.Topology(), host.Time()
	if t.Leaders[0] != t.Self {
		// Another node runs the controller meanwhile, so this state would be stale when the leadership returns.
		c.state = nil
		return
	}
	if c.state == nil {
		c.state, c.surveyed = controller.New(c.Limits), now.Monotonic-usage.Interval
		c.measured = now.Monotonic - measureInterval
	}
	c.state.SetMap(t.Map)
	c.state.NoSplits = c.NoSplits
	if now.Monotonic-c.surveyed >= usage.Interval {
		c.surveyed = now.Monotonic
		c.state.SetUsage(c.Reactor.Survey().Shards)
	}
	if now.Monotonic-c.measured >= measureInterval {
		c.measured = now.Monotonic
		survey := c.Reactor.Survey()
		c.state.SetMeasurements(survey.Placement, survey.Copies)
	}
	c.state.Tick(now.Monotonic, c.Reactor.Liveness(t.Map))
	if !c.NoAudits {
		c.state.Audit(time.Duration(now.Wall) * time.Millisecond)
	}
	c.carry(c.state)
}

// carry starts the tasks that the controller has requested: status queries to shard leaders, audits, and changes of the
// cluster map. The callbacks use state instead of c.state, which a loss of leadership may have reset by then.
func (c *Controller) carry(state *controller.Controller) {
	fx := state.Effects()
	for _, q := range fx.Ask {
		e := Ask(q.Operation())
		e.Done = func() {
			if status, err := internode.DecodeShardStatus(&e.Batch.Calls[0].Reply); err == nil {
				state.Answered(q.Shard, &status)
			} else {
				state.Answered(q.Shard, nil)
			}
		}
		c.Reactor.host.Run(&e)
	}
	for _, shard := range fx.Audit {
		e := Ask(internode.AskAudit(shard))
		c.Reactor.host.Run(&e)
	}
	if len(fx.Propose) > 0 {
		e := Propose(fx.Propose...)
		e.Done = func() { state.Proposed(e.accepted()) }
		c.Reactor.host.Run(&e)
	}
}
