package sim

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
)

// control lets the node's controller take its next steps.
func (n *Node) control() {
	n.controller.NoSplits, n.controller.NoAudits = n.cluster.splitsEnded, n.cluster.auditsEnded
	n.controller.Look()
}

// controlSoon calls control at once, because something has changed.
func (n *Node) controlSoon() {
	if n.cluster.opts.Controlled {
		n.after(0, kindMove, n.control)
	}
}

// Run sends the controller's proposals to the router.
func (h host) Run(e *reactor.Task) {
	n, c := h.Node, h.cluster
	n.after(0, kindMove, func() {
		n.Execute(&e.Batch, func() {
			for i, change := range e.Changes {
				err := e.Batch.Calls[i].Reply.Err
				c.logf("%v has proposed: %v: %v", n.id, change, outcome(err))
				if err == nil && change.FinishMove != nil {
					c.moved++
				}
			}
			if e.Done != nil {
				e.Done()
				n.controlSoon()
			}
		})
	})
}

// outcome describes the result of a change for the event log.
func outcome(err *katakv.Error) string {
	if err != nil {
		return err.Error()
	}
	return "done"
}
