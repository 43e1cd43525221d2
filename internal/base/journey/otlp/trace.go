package otlp

import (
	"encoding/binary"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/journey"
)

// Trace identifies a journey in a tracing system.
type Trace struct {
	// ID is random and not zero.
	ID [16]byte
	// Start is when the request was received, by the wall clock of the client that asked for the trace, in nanoseconds
	// since 1970.
	Start int64
	// Name is the name of the whole trace: the command.
	Name string
	// Version is the version of KataKV.
	Version string
}

// scopeName identifies the instrumentation library to tracing systems.
const scopeName = "github.com/katakv/katakv/internal/base/journey/otlp"

// Encode returns a report as a trace in OTLP/JSON. Collectors accept that over HTTP at /v1/traces, and from files. Each
// node becomes a resource. Periods become spans, and every step becomes an event in a span of its node.
func Encode(t Trace, r journey.Report) []byte {
	traces, byNode := ptrace.NewTraces(), make(map[katakv.NodeID]ptrace.SpanSlice)
	for i, sp := range spansOf(r) {
		spans, ok := byNode[sp.node]
		if !ok {
			spans = t.addNode(traces, sp.node)
			byNode[sp.node] = spans
		}
		t.fill(spans.AppendEmpty(), &sp, i)
	}
	encoded, err := (&ptrace.JSONMarshaler{}).MarshalTraces(traces)
	invariant.NoError(err, "encode a trace") // plain text and numbers
	return encoded
}

// addNode adds an OpenTelemetry resource for a node, so that tracing systems show each node as an instance of the
// service "katakv". It returns the list to which the node's spans are appended.
func (t *Trace) addNode(traces ptrace.Traces, node katakv.NodeID) ptrace.SpanSlice {
	r := traces.ResourceSpans().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", "katakv")
	r.Resource().Attributes().PutStr("service.instance.id", node.String())
	scope := r.ScopeSpans().AppendEmpty()
	scope.Scope().SetName(scopeName)
	scope.Scope().SetVersion(t.Version)
	return scope.Spans()
}

// fill converts span number i of a request trace into the OpenTelemetry span out, with its steps as events. Span ids
// are derived from span numbers, so a child can name its parent. The root span is named after the command.
func (t *Trace) fill(out ptrace.Span, sp *span, i int) {
	out.SetTraceID(t.ID)
	out.SetSpanID(t.spanID(i))
	out.SetName(sp.name)
	out.SetKind(sp.kind)
	out.SetStartTimestamp(t.time(sp.start))
	out.SetEndTimestamp(t.time(sp.end))
	if sp.parent >= 0 {
		out.SetParentSpanID(t.spanID(sp.parent))
	} else {
		out.SetName(t.Name)
	}
	describe(out.Attributes(), sp.first)
	if sp.unfinished {
		out.Attributes().PutBool("katakv.unfinished", true)
	}
	for _, s := range sp.events {
		event := out.Events().AppendEmpty()
		event.SetTimestamp(t.time(s.At))
		event.SetName(s.Kind.String())
		describe(event.Attributes(), s)
	}
}

// spanID returns the id of span number i. Ids are derived from the trace's id, unique within the trace, and never zero.
func (t *Trace) spanID(i int) (id pcommon.SpanID) {
	binary.BigEndian.PutUint64(id[:], binary.BigEndian.Uint64(t.ID[8:])>>16<<16|uint64(i+1))
	return id
}

func (t *Trace) time(at time.Duration) pcommon.Timestamp {
	return pcommon.Timestamp(t.Start + int64(at))
}

// describe adds the properties of a trace step as OpenTelemetry attributes with the prefix "katakv.". It omits the time
// and the kind, which a span or event already has as its timestamp and name.
func describe(attributes pcommon.Map, s *journey.Step) {
	for _, f := range s.Fields(nil) {
		switch {
		case f.Name == journey.FieldAt, f.Name == journey.FieldStep:
		case f.Word != "":
			attributes.PutStr("katakv."+f.Name, f.Word)
		default:
			attributes.PutInt("katakv."+f.Name, f.Number)
		}
	}
}
