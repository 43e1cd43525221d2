package server

import (
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// runTraced executes one call and records its steps.
func (r *request) runTraced(calls []router.Call, trace *journey.Journey) {
	if !r.replies.awaitRoom(calls) {
		r.noteFailures(calls, r.Topology)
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
	r.replies.hold(&calls[0].Reply)
}

// writeJourney writes a map of a reply and the steps of its command.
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

// writeStep writes a step as a map.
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
