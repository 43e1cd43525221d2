package otlp

import (
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
)

// span is a period of a journey, from a step that begins it to the step that ends it.
type span struct {
	name       string
	kind       ptrace.SpanKind
	node       katakv.NodeID
	parent     int // position of its parent, or -1 for the whole journey
	first      *journey.Step
	start, end time.Duration
	// unfinished is set if no step ended it before the answer. The span of a replica that the quorum did not need is an
	// example.
	unfinished bool
	// events are the steps of its node, if the span stands for all that the node did.
	events []*journey.Step
}

// spanRule says which step begins a span, and which steps of the same node and shard end it.
type spanRule struct {
	name  string
	kind  ptrace.SpanKind
	begin journey.Kind
	end   []journey.Kind
	// samePeer requires that both steps name the same peer. own requires that a Durable step is about the node's own
	// disk.
	samePeer, own bool
}

// spanRules are the rules for all spans. One step may begin several.
var spanRules = []spanRule{
	{
		name: "serve", kind: ptrace.SpanKindServer, begin: journey.Received, end: []journey.Kind{journey.Answered},
		samePeer: true,
	},
	{
		name: "forward", kind: ptrace.SpanKindClient, begin: journey.Forwarded,
		end: []journey.Kind{journey.Heard, journey.Refused, journey.Expired},
	},
	{
		name: "wait for a leader", kind: ptrace.SpanKindInternal, begin: journey.Waiting,
		end: []journey.Kind{journey.Queued, journey.Forwarded, journey.Expired},
	},
	{
		name: "wait for the core", kind: ptrace.SpanKindInternal, begin: journey.Queued,
		end: []journey.Kind{journey.Taken, journey.Refused, journey.Expired},
	},
	{
		name: "replicate", kind: ptrace.SpanKindInternal, begin: journey.Proposed,
		end: []journey.Kind{journey.Quorum, journey.Refused, journey.Expired},
	},
	{
		name: "sync the log", kind: ptrace.SpanKindInternal, begin: journey.Proposed,
		end: []journey.Kind{journey.Durable, journey.Refused, journey.Expired}, own: true,
	},
	{
		name: "append", kind: ptrace.SpanKindClient, begin: journey.Sent, end: []journey.Kind{journey.Durable},
		samePeer: true,
	},
	{
		name: "confirm the leadership", kind: ptrace.SpanKindInternal, begin: journey.QuorumAsked,
		end: []journey.Kind{journey.Confirmed, journey.Refused, journey.Expired},
	},
	{
		name: "ask the leader", kind: ptrace.SpanKindClient, begin: journey.LeaderAsked,
		end: []journey.Kind{journey.Told, journey.TooSlow, journey.Refused, journey.Expired},
	},
	{
		name: "wait until applied", kind: ptrace.SpanKindInternal, begin: journey.Behind,
		end: []journey.Kind{journey.Read, journey.TooSlow, journey.Refused, journey.Expired},
	},
}

// spansOf converts the steps of a request trace, which are points in time, into OpenTelemetry spans according to
// spanRules. The first span is the whole request, and each span lies within its parent. Every step also becomes an
// event of the span in which its node serves the request.
func spansOf(r journey.Report) []span {
	var spans []span
	for i := range r.Steps {
		s := &r.Steps[i]
		for k := range spanRules {
			if st := &spanRules[k]; st.begin == s.Kind {
				spans = append(spans, st.open(r.Steps, i, spans))
			}
		}
		if at := serveSpan(spans, s); at >= 0 {
			spans[at].events = append(spans[at].events, s)
		}
	}
	return spans
}

// open returns the OpenTelemetry span that begins with step i of a trace. It ends at the first later step that the rule
// accepts. Without such a step it is marked as unfinished, and lasts until the end of the trace. It never outlasts its
// parent. before has the spans that began earlier, among which the parent is.
func (rule *spanRule) open(steps []journey.Step, i int, before []span) span {
	s := &steps[i]
	sp := span{
		name: rule.name, kind: rule.kind, node: s.Node, parent: serveSpan(before, s), first: s, unfinished: true,
		start: s.At, end: steps[len(steps)-1].At,
	}
	// The span of a node that received a forwarded request is a child of the sender's forward span.
	if forward := forwardSpan(before, s); s.Kind == journey.Received && forward >= 0 {
		sp.parent = forward
	}
	for j := i + 1; j < len(steps); j++ {
		if rule.endsWith(s, &steps[j]) {
			sp.end, sp.unfinished = steps[j].At, false
			break
		}
	}
	if sp.parent >= 0 {
		sp.end = min(sp.end, before[sp.parent].end)
	}
	return sp
}

// endsWith reports whether the trace step later ends the span that the step first began under this rule. Both steps
// must be of the same node and shard. Replicas work in parallel, so some rules also check the peer: the sync of the
// node's own log must not end with a follower's acknowledgment, nor an append to one follower with another's.
func (rule *spanRule) endsWith(first, later *journey.Step) bool {
	if later.Node != first.Node || later.Shard != first.Shard || !slices.Contains(rule.end, later.Kind) {
		return false
	}
	switch {
	case rule.own && later.Kind == journey.Durable:
		return later.Peer == later.Node
	case rule.samePeer:
		return later.Peer == first.Peer
	}
	return true
}

// serveSpan returns the span that a step belongs to: the last one in which the step's node serves the request, for its
// shard or for all shards. Otherwise it returns the first span, which is the whole journey, or -1 if there is none yet.
func serveSpan(spans []span, s *journey.Step) int {
	for i := len(spans) - 1; i >= 0; i-- {
		sp := &spans[i]
		if sp.kind == ptrace.SpanKindServer && sp.node == s.Node &&
			(sp.first.Shard == s.Shard || sp.first.Shard == 0) && s.At <= sp.end {
			return i
		}
	}
	return min(0, len(spans)-1)
}

// forwardSpan returns the index of the span in which another node forwarded the request to the step's node, or -1. That
// span becomes the parent of the receiving node's span. The search runs backwards, so that it finds the latest attempt
// if the request was retried.
func forwardSpan(spans []span, s *journey.Step) int {
	for i := len(spans) - 1; i >= 0; i-- {
		sp := &spans[i]
		if sp.first.Kind == journey.Forwarded && sp.first.Peer == s.Node && sp.first.Shard == s.Shard &&
			s.At <= sp.end {
			return i
		}
	}
	return -1
}
