package reactor

import (
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// Cuts finds consistent cuts (restore points) across all shards, while this node leads the meta shard. One goroutine at
// a time may use it, the same as the [Controller].
type Cuts struct {
	Reactor *Reactor
	// Wanted reports whether a cluster with this map wants cuts.
	Wanted func(*placement.Map) bool
	// Found receives each cut. It must not block.
	Found func(consistentcut.Cut)

	coordinator consistentcut.Coordinator
}

// Look starts an attempt to find a consistent cut (restore point) across all shards, if one is due and this node leads
// the meta shard. A first round makes every leader pause its writes and report its log index, and a second round
// resumes them. If no index has changed in between, Found gets the cut. Call it about each [ControlInterval].
func (c *Cuts) Look() {
	host := c.Reactor.host
	t := host.Topology()
	if t.Map == nil || t.Leaders[0] != t.Self || !c.Wanted(t.Map) {
		return
	}
	a := c.coordinator.Begin(host.Monotonic(), t.Map)
	if a == nil {
		return
	}
	c.ask(a.Hold(), func(held []consistentcut.Answer) {
		now, _ := c.Reactor.ClusterTime()
		c.ask(a.Resume(held, time.UnixMilli(now)), func(resumed []consistentcut.Answer) {
			if cut, ok := a.Cut(resumed); ok {
				c.Found(cut)
			}
		})
	})
}

// ask sends one round of a consistent cut to the shards' leaders in parallel. It does not block: answered is called
// with each leader's reply and log index once all have arrived.
func (c *Cuts) ask(ops []command.Operation, answered func([]consistentcut.Answer)) {
	e := Task{Batch: router.Batch{Mode: router.Forward, Calls: make([]router.Call, len(ops))}}
	for i := range ops {
		e.Batch.Calls[i].Operation = ops[i]
	}
	e.Done = func() {
		answers := make([]consistentcut.Answer, len(ops))
		for i := range e.Batch.Calls {
			answers[i] = consistentcut.Answer{Index: e.Batch.Calls[i].Served.Index, Reply: e.Batch.Calls[i].Reply}
		}
		answered(answers)
	}
	c.Reactor.host.Run(&e)
}
