package main

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// needs names what a plan must contain to reach a mutant's code: kinds of fault, and keys of planFeatures.
type needs []string

// planFeatures tells for each name whether a plan has the feature.
var planFeatures = map[string]func(*sim.Plan) bool{
	"contention":    func(p *sim.Plan) bool { return p.Workload.Contended },
	"crashing-node": func(p *sim.Plan) bool { return p.Options.Capacity.Has(sim.CrashingNodeJoins) },
	"cuts":          func(p *sim.Plan) bool { return p.Options.Cuts },
	"databases":     func(p *sim.Plan) bool { return p.Workload.Database > 0 },
	"growth":        func(p *sim.Plan) bool { return len(p.Options.Growth) > 0 },
	"history":       func(p *sim.Plan) bool { return p.Options.History },
	"idle-shards":   func(p *sim.Plan) bool { return p.Workload.Think >= sim.IdleThink },
	"late-maps":     func(p *sim.Plan) bool { return p.Options.MapDelay > 0 },
	"leases":        func(p *sim.Plan) bool { return p.Options.StrongReads == placement.StrongReadsLease },
	"moves":         func(p *sim.Plan) bool { return p.Moves.Every > 0 },
	"no-pipelines":  func(p *sim.Plan) bool { return p.Workload.Pipeline == 1 },
	"pebble":        func(p *sim.Plan) bool { return p.Options.Pebble },
	"pipelines":     func(p *sim.Plan) bool { return p.Workload.Pipeline > 1 },
	"shared-syncs": func(p *sim.Plan) bool {
		return p.Options.Nodes == 1 && p.Options.Shards == 1 && !p.Options.DeferredSyncs
	},
	"cold-reads":      func(p *sim.Plan) bool { return p.Options.Misses > 0 },
	"read-index":      func(p *sim.Plan) bool { return p.Options.StrongReads == placement.StrongReadsIndex },
	"read-levels":     func(p *sim.Plan) bool { return p.Workload.Levels > 0 },
	"request-ids":     func(p *sim.Plan) bool { return p.Workload.Idempotent > 0 },
	"retained-log":    func(p *sim.Plan) bool { return p.Options.RetainedBytes > 0 },
	"short-retention": func(p *sim.Plan) bool { return p.Options.RequestRetention > 0 },
	"single-replica":  func(p *sim.Plan) bool { return p.Options.Replicas == 1 },
	"small":           isSmall,
	"snapshots":       func(p *sim.Plan) bool { return p.Options.WindowBytes == sim.SmallestWindow },
	"splits":          func(p *sim.Plan) bool { return p.Moves.Splits > 0 },
	"standby":         func(p *sim.Plan) bool { return p.Options.Standby },
	"transactions":    func(p *sim.Plan) bool { return p.Workload.Transactions },
}

// isSmall reports whether a plan has a replicated cluster that is cheap to simulate.
func isSmall(p *sim.Plan) bool {
	o, w := &p.Options, &p.Workload
	return o.Replicas == 3 && o.Nodes <= 4 && o.Shards <= 4 && !o.Pebble && w.LargeBytes == 0 && !w.Contended &&
		w.Think < sim.IdleThink
}

func (n needs) metBy(p *sim.Plan) bool {
	return !slices.ContainsFunc(n, func(name string) bool {
		if has := planFeatures[name]; has != nil {
			return !has(p)
		}
		return !slices.ContainsFunc(p.Faults, func(f sim.Fault) bool { return f.Name == name })
	})
}

// maxSkippedSeeds ends the search for a plan that cannot exist. The rarest fault is in about one plan of fifty.
const maxSkippedSeeds = 100_000

// nextSeed returns the first seed, starting at from, whose plan meets the needs.
func (n needs) nextSeed(c *planChanges, from uint64) (uint64, error) {
	for skipped := range uint64(maxSkippedSeeds) {
		if p, err := c.plan(from + skipped); err != nil || n.metBy(&p) {
			return from + skipped, err
		}
	}
	return 0, fmt.Errorf("none of %d plans contains all of %v", maxSkippedSeeds, n)
}
