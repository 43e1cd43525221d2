package server

import (
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// unbatched is a data command that cannot be part of a batch: a blocking command, a read of streams in several slots,
// or a COPY to another database.
type unbatched struct {
	op       command.Operation
	envelope envelope
}

// mayBlock reports whether an operation waits for elements, or reads streams in several slots.
func mayBlock(op *command.Operation) bool {
	return op.Wait != nil || op.Spec.StreamsAt > 0 && !op.OneSlot()
}

func (u *unbatched) handle(r *request) {
	if mayBlock(&u.op) {
		r.runBlocking(&u.op, u.envelope)
	} else {
		r.copyElsewhere(&u.op, u.envelope)
	}
}

// respond answers the request with the reply of a call.
func (r *request) respond(call *router.Call, e envelope) {
	r.output.writeAnswer(r.W, r.server.config.Backend.Topology(), call, e)
}
