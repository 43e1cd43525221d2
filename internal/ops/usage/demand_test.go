package usage_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/ops/usage"
)

func TestDemand(t *testing.T) {
	const steps = int(usage.Window / usage.Interval)
	type load struct {
		multiSlot, redirected uint64  // of 1,000 operations
		busy, cpus            float64 // of one of six write threads, and of the process
	}
	large, three := usage.Resources{Nodes: 1, CPUs: 16, Shards: 1}, usage.Resources{Nodes: 3, CPUs: 2, Shards: 1}
	for _, test := range []struct {
		name string
		load load
		has  usage.Resources
		want usage.Demand
	}{
		{"saturated", load{busy: 0.95, cpus: 4}, large, usage.SaturatedCore},
		{"busy", load{busy: 0.7, cpus: 4}, large, usage.NoDemand},
		{"saturated by scripts", load{multiSlot: 100, busy: 0.95, cpus: 4}, large, usage.NoDemand},
		{"no idle CPU", load{busy: 0.95, cpus: 15}, large, usage.NoDemand},
		{"no idle write thread", load{busy: 0.95, cpus: 4}, usage.Resources{Nodes: 1, CPUs: 16, Shards: 6}, usage.NoDemand},
		{"cluster clients", load{redirected: 900, busy: 0.3, cpus: 1}, three, usage.ClusterClients},
		{"cluster clients of one node", load{redirected: 900, busy: 0.3, cpus: 1}, large, usage.NoDemand},
		{"mostly standalone clients", load{redirected: 200, busy: 0.3, cpus: 1}, three, usage.NoDemand},
	} {
		var meter usage.DemandMeter
		var total usage.Activity
		var busy time.Duration
		step := func(l load) usage.Demand {
			total.At, total.Operations = total.At+usage.Interval, total.Operations+1000
			total.MultiSlot, total.Redirected = total.MultiSlot+l.multiSlot, total.Redirected+l.redirected
			total.CPU += time.Duration(l.cpus * float64(usage.Interval))
			busy += time.Duration(l.busy * float64(usage.Interval))
			total.Cores = []time.Duration{0, busy, 0, 0, 0, 0}
			return meter.Step(total, test.has)
		}
		step(load{})
		for range 2 { // a pause begins the window anew
			for i := 1; i < steps; i++ {
				if got := step(test.load); got != usage.NoDemand {
					t.Errorf("%s: %q after only %d intervals", test.name, got, i)
				}
			}
			if got := step(test.load); got != test.want {
				t.Errorf("%s: got %q, want %q", test.name, got, test.want)
			}
			step(load{})
		}
	}
}
