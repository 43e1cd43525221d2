package sim

import (
	"time"

	"github.com/katakv/katakv/internal/node/executor"
	stages "github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/engine"
)

// stepDelay is the time that a lane or a connection takes between two of its batches.
const stepDelay = 30 * time.Microsecond

// ClusterTime implements [executor.Host].
func (h host) ClusterTime() (now int64, agreed bool) { return h.reactor.ClusterTime() }

// Compute implements [executor.Host]. The engine does not change during an event, so it serves as its own snapshot.
func (h host) Compute(run func(engine.Reader)) { run(h.disk.engine) }

// Drive implements [executor.Host].
func (h host) Drive(l *executor.Lane) {
	h.after(stepDelay, kindRead, func() {
		if batch := l.Next(); batch != nil {
			h.Execute(batch, func() { h.Drive(l) })
		}
	})
}

// submitInStages is submit for a client of the plain port: packages pipeline and executor handle its batch.
func (n *Node) submitInStages(number int, b *router.Batch, done func([]router.Call)) {
	sequence := stages.New(*b)
	var next func()
	later := func() { n.after(stepDelay, kindRead, next) }
	next = func() {
		switch stage, more := sequence.Next(n.router.Topology()); {
		case !more:
			done(b.Calls)
		case executor.Needed(&stage):
			n.executor.Submit(stage, later)
		default:
			n.Execute(&stage, later)
		}
	}
	n.admit(sourceOfClient(number), next)
}
