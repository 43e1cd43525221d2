package server

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// envelope is what KATA WITH or KATA JOURNEY adds to a command and its reply. At most one field is set.
type envelope struct {
	options *withOptions
	trace   *journey.Journey
}

var withSpec, journeySpec = kataSpec("with"), kataSpec("journey")

func kataSpec(name string) *command.Spec {
	kata, _ := command.Lookup([]byte("kata"))
	spec, _ := kata.Subcommand([]byte(name))
	return spec
}

// withOptions are the options of KATA WITH. Neighbouring calls with equal options share one, and with it a session. The
// connection's own consistency and session stay as they are.
type withOptions struct {
	kata.With
	session session.Session
}

// parseEnvelope returns the envelope for the next call of the batch.
func (w *workspace) parseEnvelope(
	spec *command.Spec, args [][]byte, topology *router.Topology,
) (e envelope, err *katakv.Error) {
	switch spec {
	case withSpec:
		e.options, err = w.parseWith(args, topology)
	case journeySpec:
		e.trace = journey.New()
	}
	return e, err
}

// parseWith parses the options of KATA WITH (consistency level and session token) for the next call of the batch. If
// they equal those of the previous call, it returns the same pointer, so that both calls run as one batch and share a
// session.
func (w *workspace) parseWith(args [][]byte, topology *router.Topology) (*withOptions, *katakv.Error) {
	parsed, err := kata.ParseWith(args)
	if err != nil {
		return nil, err
	}
	if n := len(w.envelopes); n > 0 && w.envelopes[n-1].options.sameAs(&parsed) {
		return w.envelopes[n-1].options, nil
	}
	return newWithOptions(parsed, topology)
}

func newWithOptions(parsed kata.With, topology *router.Topology) (*withOptions, *katakv.Error) {
	options := &withOptions{With: parsed}
	if len(parsed.Token) > 0 {
		seen, err := session.Parse(parsed.Token, topology.Map.Cluster)
		if err != nil {
			return nil, err
		}
		options.session = *seen
	}
	return options, nil
}

func (options *withOptions) sameAs(other *kata.With) bool {
	return options != nil && options.Read == other.Read && options.Default == other.Default &&
		bytes.Equal(options.Token, other.Token)
}

// writeAnswer writes the reply to a call, in its envelope.
func (o *output) writeAnswer(w *resp.Writer, topology *router.Topology, call *router.Call, e envelope) {
	if e == (envelope{}) {
		o.writeReply(w, topology, &call.Reply)
		return
	}
	e.wrap(w, topology, call, func() { o.writeReply(w, topology, &call.Reply) })
}

// wrap writes the envelope around the command's own reply. KATA WITH adds which shards answered and how, and the epoch
// of the cluster map, except to errors. KATA JOURNEY adds the request trace, except to a redirect, which cluster
// clients must follow.
func (e envelope) wrap(w *resp.Writer, topology *router.Topology, call *router.Call, writeReply func()) {
	switch {
	case e.options != nil && call.Reply.Kind != command.ReplyError:
		w.ArrayHeader(3)
		writeReply()
		served := call.ServedByShard
		if call.Served.Index != 0 {
			served = []katakv.Served{call.Served}
		}
		writeServed(w, served)
		w.Int(int64(topology.Map.Epoch))
	case e.trace != nil && !failedWith(call, katakv.CodeMoved):
		report := e.trace.Report()
		w.MapHeader(3)
		w.BulkString("reply")
		writeReply()
		w.BulkString("steps")
		w.ArrayHeader(len(report.Steps))
		for i := range report.Steps {
			writeStep(w, &report.Steps[i])
		}
		w.IntField("dropped", int64(report.Dropped))
	default:
		writeReply()
	}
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
