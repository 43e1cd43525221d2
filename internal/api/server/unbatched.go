package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

var journeySpec = kataSpec("journey")

// envelope is what KATA WITH or KATA JOURNEY adds to the reply of a command. At most one field is set.
type envelope struct {
	options *withOptions
	trace   *journey.Journey
}

// mayBlock reports whether an operation waits for elements, or reads streams in several slots.
func mayBlock(op *command.Operation) bool {
	return op.Wait != nil || op.Spec.StreamsAt > 0 && !op.OneSlot()
}

// runUnbatched executes a data command that cannot be part of a batch: a blocking command, a read of streams in several
// slots, a COPY to another database, or a command traced by KATA JOURNEY. It decides by the parsed operation, because
// the command's name may be that of a prefix such as KATA WITH.
func (r *request) runUnbatched() {
	op, err := r.parse(r.Spec, r.Args, r.Topology)
	var e envelope
	switch {
	case err != nil:
	case r.Spec == withSpec:
		e.options, err = (&workspace{}).parseWith(r.Args, r.Topology)
	case r.Spec == journeySpec:
		e.trace = journey.New()
	}
	switch {
	case r.Failed(err):
	case r.copiesElsewhere(&op, r.Topology):
		r.copyElsewhere(&op, e)
	case mayBlock(&op):
		r.runBlocking(op, e)
	case r.awaitPauseFor(router.Call{Operation: op}):
		calls := []router.Call{{Operation: op, Tracked: r.push.TracksReads()}}
		r.runTraced(calls, e.trace)
		r.estimateFrequencies(calls) // answers OBJECT FREQ where the shard keeps no LFU counters
		// KATA LAST reports how the call was served.
		r.reads.recordServed(&calls[0])
		e.write(r, &calls[0])
	default:
		r.closing = true
	}
}

// write answers the request with the reply of a call, wrapped in what KATA WITH or KATA JOURNEY adds. A redirect is not
// wrapped, so that cluster clients follow it.
func (e envelope) write(r *request, call *router.Call) {
	topology := r.server.config.Backend.Topology()
	reply := func() { r.writeAnswer(r.W, topology, call, e.options) }
	if e.trace == nil || call.Reply.Kind == command.ReplyError && call.Reply.Err.Code == katakv.CodeMoved {
		reply()
		return
	}
	r.writeJourney(e.trace, reply)
}

// runTraced executes one call for KATA JOURNEY, and records its steps in trace. Like [conn.run], it first waits for the
// reply budget and checks the permission again.
func (r *request) runTraced(calls []router.Call, trace *journey.Journey) {
	if !r.replies.awaitCapacity(calls) {
		r.recordFailures(calls, r.Topology) // later writes of the pipeline must not overtake a refused one
		return
	}
	if len(r.permittedCalls(calls)) == 0 {
		calls[0].Reply = command.ErrorReply(r.revocationError(&calls[0].Operation))
		return
	}
	r.runInOrder(router.Batch{
		Mode: r.mode(&calls[0].Operation, nil, r.Topology), Calls: calls, Read: r.consistency(r.Topology),
		Session: &r.reads.session, Client: r.net, Journey: trace,
	}, r.Topology)
	r.replies.hold(&calls[0].Reply) // charges a large reply to the port's budget for unread replies
}

// writeJourney writes the reply to KATA JOURNEY: a map with the command's own reply, which the function reply writes,
// the steps of its request trace, and the number of steps that were dropped.
func (r *request) writeJourney(trace *journey.Journey, reply func()) {
	report := trace.Report()
	r.W.MapHeader(3)
	r.W.BulkString("reply")
	reply()
	r.W.BulkString("steps")
	r.W.ArrayHeader(len(report.Steps))
	for i := range report.Steps {
		writeStep(r.W, &report.Steps[i])
	}
	r.W.IntField("dropped", int64(report.Dropped))
}

// writeStep writes one step of a request trace as a map.
func writeStep(w *resp.Writer, s *journey.Step) {
	fields := s.Fields(nil)
	w.MapHeader(len(fields))
	for _, f := range fields {
		w.BulkString(f.Name)
		if f.Word != "" {
			w.BulkString(f.Word)
		} else {
			w.Int(f.Number)
		}
	}
}
