package node

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// attend is called on the core, in the middle of a pass that a long script prolongs. It does what cannot wait for the
// script's end: it keeps the node's leaderships, answers status queries, and refuses clients' requests with busy unless
// that is nil.
func (l *coreLoop) attend(busy *katakv.Error) {
	l.markBusy(replica.BusyGrace)
	l.dropRaftBacklog()
	var refused []replica.Completion
	urgent := func(e reactor.Event) bool { return e.Observes || busy != nil && fromClient(e.Request) }
	for _, e := range l.takeIf(urgent) {
		if e.Observes {
			l.node.Fail(e.Do(l.core))
		} else {
			refused = append(refused, replica.Completion{Request: e.Request, Err: busy})
		}
	}
	l.node.coreAnswered(refused)
}

// fromClient reports whether a request, which may be nil, has a client's commands. That includes the prepare of a
// transaction, whose locks on other shards then end. Other requests between nodes wait for a script instead.
func fromClient(r *replica.Request) bool {
	return r != nil && r.Cancels == nil && slices.ContainsFunc(r.Operations, func(op command.Operation) bool {
		return !op.Internal && (op.Spec.Group != "" || op.Spec.HasCommands)
	})
}
