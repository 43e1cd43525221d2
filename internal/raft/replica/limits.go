package replica

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/lrustats"
	"github.com/katakv/katakv/internal/store/quota"
)

// DatabaseSizes says how large the databases with a limit are in a shard. A leader reports them after each change, and
// an empty report when it leads no more.
type DatabaseSizes struct {
	Shard     katakv.ShardID
	Databases []kv.DatabaseSize
	// Evicted is how many keys were evicted since the last report.
	Evicted uint64
	// AccessStats has the leader's access statistics for eviction. It is nil until the first count has determined its
	// size.
	AccessStats *lrustats.Table
	// Usage is what counts toward a limit that all databases share. Without one it has no databases.
	Usage quota.Usage
}

// limits records what a leader has reported of the databases with a limit.
type limits struct {
	reported    []kv.DatabaseSize
	evicted     uint64 // by the present evaluator
	accessStats *lrustats.Table
	usage       []quota.Database
	// usages are those of all shards.
	usages []quota.Usage
}

// updateLimits maintains what a leader needs to evict keys at the databases' memory limits. It passes the current
// limits and the sizes of all shards to the evaluator, updates the tables of access statistics, and requests a count of
// the databases' sizes outside the core if one is needed. It then reports changed sizes. The engine must hold exactly
// what is applied.
func (w *writePath) updateLimits(out *Output) {
	if w.evaluator != nil {
		before := w.raft.state.AccessStats()
		l := w.evaluator.Limits()
		l.Set(w.target.Limits)
		l.Evictor().SetUsages(w.limits.usages)
		l.GrowAccessStats()
		if w.raft.state.RecordLastUses(w.clocks.keys.highest(w.cfg.now())) || w.raft.state.AccessStats() != before {
			w.lease.ResetReadLease() // readers record key accesses in the tables that the read lease names
		}
		m := l.BeginMeasure(w.cfg.Engine.NewSnapshot)
		if m != nil {
			out.Measures = append(out.Measures, m)
		}
	}
	w.reportSizes(out)
}

// reportSizes reports to the node the sizes of this shard's databases that have a memory limit, with the number of
// evicted keys and the access statistics, if any of these has changed. A replica that stops leading has no evaluator,
// and so reports no sizes, once.
func (w *writePath) reportSizes(out *Output) {
	l := &w.limits
	var sizes []kv.DatabaseSize
	var usage quota.Usage
	evicted := l.evicted
	if w.evaluator != nil {
		sizes, evicted = w.evaluator.Limits().Sizes()
		usage = w.evaluator.Limits().Evictor().Usage()
	}
	var table *lrustats.Table
	if t := w.raft.state.AccessStats(); t != nil && (len(sizes) > 0 || l.accessStats != nil) {
		table = t.Table
	}
	if slices.Equal(sizes, l.reported) && table == l.accessStats && evicted == l.evicted &&
		slices.Equal(usage.Databases, l.usage) {
		return
	}
	out.Sizes = append(out.Sizes, DatabaseSizes{
		Shard: w.raft.shard, Databases: sizes, Evicted: evicted - l.evicted, AccessStats: table, Usage: usage,
	})
	l.reported, l.evicted, l.accessStats, l.usage = sizes, evicted, table, usage.Databases
}

// SetUsages sets the sizes of all shards, by which a leader decides whether to evict for a memory limit that all
// databases share. Afterwards the replica may have work.
func (r *Replica) SetUsages(all []quota.Usage) {
	r.writes.limits.usages = all
	if r.writes.evaluator != nil {
		r.writes.evaluator.Limits().Evictor().SetUsages(all)
	}
}

// Measured passes the evaluator the database sizes that were counted outside the core for Output.Measures.
func (r *Replica) Measured(m *dbsize.Measured) {
	if r.writes.evaluator != nil {
		r.writes.evaluator.Limits().Measured(m)
	}
}
