package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// kataJourney is KATA JOURNEY command [argument ...]. It executes the command as usual, and returns a map of its reply
// and the steps of its execution. A redirect is returned as such, for cluster clients to follow.
func (r *request) kataJourney() {
	op, err := r.parse(r.spec, r.args, r.topology)
	if err != nil {
		writeError(r.w, r.topology, err)
		return
	}
	calls := []router.Call{{Operation: op, Tracked: r.tracksReads()}}
	trace := journey.New()
	r.runTraced(calls, trace)
	r.reads.noteServed(&calls[0])
	topology := r.server.config.Backend.Topology()
	if reply := &calls[0].Reply; reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeMoved {
		writeError(r.w, topology, reply.Err)
		return
	}
	r.writeJourney(trace, func() { writeAnswer(r.w, topology, &calls[0], nil) })
}

// runTraced executes one call and records its steps.
func (r *request) runTraced(calls []router.Call, trace *journey.Journey) {
	r.runBatch(router.Batch{
		Mode: r.mode(&calls[0].Operation, nil, r.topology), Calls: calls, Read: r.consistency(r.topology),
		Session: &r.reads.session, Journey: trace,
	}, r.topology)
}

// writeJourney writes a map of a reply and the steps of its command.
func (r *request) writeJourney(trace *journey.Journey, reply func()) {
	report := trace.Report()
	r.w.MapHeader(3)
	r.w.BulkString("reply")
	reply()
	r.w.BulkString("steps")
	r.w.ArrayHeader(len(report.Steps))
	for i := range report.Steps {
		writeStep(r.w, &report.Steps[i])
	}
	r.w.BulkString("dropped")
	r.w.Int(int64(report.Dropped))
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
