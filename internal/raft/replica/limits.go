package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/traces"
)

// DatabaseSizes says how large the databases with a limit are in a shard. A leader reports them after each change, and
// an empty report when it leads no more.
type DatabaseSizes struct {
	Shard     katakv.ShardID
	Databases []kv.DatabaseSize
	// Evicted is how many keys were evicted since the last report.
	Evicted uint64
	// Traces is the leader's eviction history. It is nil until the first count has determined its size.
	Traces *traces.Table
}

// limits records what a leader has reported of the databases with a limit.
type limits struct {
	reported []kv.DatabaseSize
	evicted  uint64 // by the present evaluator
	traces   *traces.Table
}

// followLimits passes the limits on databases to the evaluator, and asks for a count of what they hold if it needs one.
// The engine must hold exactly what is applied.
func (r *Replica) followLimits(out *Output) {
	if r.evaluator != nil {
		before := r.state.Traces()
		r.evaluator.SetLimits(r.members.target.Limits)
		r.evaluator.GrowTraces()
		if r.state.RecordLastUses(r.clocks.keys.highest(r.now())) || r.state.Traces() != before {
			r.RenewTicket() // readers leave their traces where the ticket says
		}
		if m := r.evaluator.BeginMeasure(r.cfg.Engine.NewSnapshot); m != nil {
			out.Measures = append(out.Measures, m)
		}
	}
	r.reportSizes(out)
}

// reportSizes adds the sizes of databases to out if they have changed.
func (r *Replica) reportSizes(out *Output) {
	l := &r.limits
	var sizes []kv.DatabaseSize
	evicted := l.evicted
	if r.evaluator != nil {
		sizes, evicted = r.evaluator.Sizes()
	}
	var table *traces.Table
	if t := r.state.Traces(); t != nil && (len(sizes) > 0 || l.traces != nil) {
		table = t.Table
	}
	if slices.Equal(sizes, l.reported) && table == l.traces && evicted == l.evicted {
		return
	}
	out.Sizes = append(out.Sizes,
		DatabaseSizes{Shard: r.shard, Databases: sizes, Evicted: evicted - l.evicted, Traces: table})
	l.reported, l.evicted, l.traces = sizes, evicted, table
}

// Measured takes the count that Output.Measures asked for.
func (r *Replica) Measured(m *kv.Measured) {
	if r.evaluator != nil {
		r.evaluator.Measured(m)
	}
}
