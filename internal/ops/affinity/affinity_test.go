package affinity_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// cluster has three healthy nodes with sentinels.
type cluster struct {
	m       placement.Map
	reports []affinity.Report
	policy  affinity.Policy
	now     time.Duration
	changes int
}

func newCluster() *cluster {
	c := &cluster{m: placement.Map{Settings: placement.Settings{Replicas: 3}}}
	c.m.Affinity.Master = 1
	for id := katakv.NodeID(1); id <= 3; id++ {
		c.m.Nodes = append(c.m.Nodes, placement.Node{ID: id})
		c.reports = append(c.reports, affinity.Report{Node: id, Active: true, Heard: true, Clients: wire.Clients{Sentinel: "host:1"}})
	}
	return c
}

// run lets time pass, and returns the preferred node.
func (c *cluster) run(d time.Duration) katakv.NodeID {
	for end := c.now + d; c.now < end; c.now += time.Second {
		if change := c.policy.Plan(c.now, &c.m, c.reports); change != nil {
			c.m.Affinity.Preferred = change.Node
			c.changes++
		}
	}
	return c.m.Affinity.Preferred
}

func TestPreferredNode(t *testing.T) {
	for _, tc := range []struct {
		name         string
		change       func(c *cluster)
		gains, keeps bool
	}{
		{"all traffic", func(*cluster) {}, true, true},
		{"two thirds", func(c *cluster) { c.reports[1].Plain = 500 }, false, true},
		{"half", func(c *cluster) { c.reports[1].Plain = 1000 }, false, false},
		{"cluster clients", func(c *cluster) { c.reports[0].Other = 1000 }, false, false},
		{"last report of a silent node", func(c *cluster) { c.reports[1].Plain, c.reports[1].Silent = 5000, true }, true, true},
		{"little traffic", func(c *cluster) { c.reports[0].Plain = 50 }, false, true},
		{"idle", func(c *cluster) { c.reports[0].Plain = 1 }, false, false},
		{"idle cache", func(c *cluster) { c.reports[0].Plain, c.m.Settings.Limits[1].MaxBytes = 1, 1<<20 }, false, true},
		{"strained", func(c *cluster) { c.reports[0].Strained = true }, false, false},
		{"slow", func(c *cluster) { c.reports[0].Slow = true }, false, false},
		{"full disk", func(c *cluster) { c.reports[0].DiskNearlyFull = true }, false, false},
		{"draining", func(c *cluster) { c.reports[0].Active = false }, false, false},
		{"stopping", func(c *cluster) { c.reports[0].Leaving = true }, false, false},
		{"one cut link", func(c *cluster) { c.reports[0].Heard = false }, false, true},
		{"hold", func(c *cluster) { c.m.Settings.Hold = true }, false, true},
		{"turned off", func(c *cluster) { c.m.Settings.LeaderPlacement = placement.LeadersEven }, false, false},
	} {
		for before, want := range []bool{tc.gains, tc.keeps} {
			c := newCluster()
			c.reports[0].Plain, c.m.Affinity.Preferred = 1000, katakv.NodeID(before)
			tc.change(c)
			if got := c.run(time.Hour) == 1; got != want || c.changes > 1 {
				t.Errorf("%s, from node %d: preferred is %v after %d changes, want %v", tc.name, before, got, c.changes, want)
			}
		}
	}
}

// Whatever the period of the traffic, leaders move on average at most twice in ten minutes, after some first moves.
func TestNoOscillation(t *testing.T) {
	const day, limit = 24 * time.Hour, 2*24*6 + 20
	for period := time.Second; period < time.Hour; period *= 2 {
		c := newCluster()
		for c.reports[0].Plain = 1000; c.now < day; c.run(period) {
			c.reports[0].Load, c.reports[1].Load = c.reports[1].Load, c.reports[0].Load
		}
		if c.changes > limit {
			t.Errorf("traffic that shifts every %v: %d changes in a day, want at most %d", period, c.changes, limit)
		}
	}
	c := newCluster()
	for c.reports[0].Plain = 1000; c.now < day; {
		c.reports[0].Strained = c.run(time.Second) == 1
	}
	if c.changes > limit {
		t.Errorf("a node that is strained whenever it leads: %d changes in a day, want at most %d", c.changes, limit)
	}
}

func TestPlanMaster(t *testing.T) {
	for _, tc := range []struct {
		name   string
		change func(r []affinity.Report)
		want   katakv.NodeID
	}{
		{"suspected by one node", func(r []affinity.Report) { r[0].Heard = false }, 0},
		{"silent", func(r []affinity.Report) { r[0].Silent = true }, 2},
		{"most leaders", func(r []affinity.Report) { r[0].Leaving, r[2].Leads = true, 5 }, 3},
		{"best connected", func(r []affinity.Report) { r[0].Active, r[1].Leads, r[1].Suspects = false, 5, 1 }, 3},
		{"no successor", func(r []affinity.Report) { r[0].Leaving, r[1].Leaving, r[2].Heard = true, true, false }, 0},
		{"no sentinels", func(r []affinity.Report) { r[0].Silent, r[0].Sentinel, r[1].Sentinel, r[2].Sentinel = true, "", "", "" }, 0},
	} {
		c, got := newCluster(), katakv.NodeID(0)
		tc.change(c.reports)
		if change := affinity.PlanMaster(&c.m, c.reports); change != nil {
			got = change.Node
		}
		if got != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestEmptyNodeOfGrowingClusterIsNoMaster(t *testing.T) {
	c := newCluster()
	c.m.Growth.Replicas, c.reports[0].Leaving = 3, true
	if change := affinity.PlanMaster(&c.m, c.reports); change != nil {
		t.Errorf("got %v, want that the node with the data stays master", change)
	}
	c.m.Shards = []placement.Shard{{Replicas: []placement.Replica{{Node: 3}}}}
	if change := affinity.PlanMaster(&c.m, c.reports); change == nil || change.Node != 3 {
		t.Errorf("got %v, want n3, which has a replica", change)
	}
}

func TestMeter(t *testing.T) {
	var meter affinity.Meter
	s := affinity.Sample{At: time.Second, Processors: 2}
	meter.Step(s)
	for _, step := range []struct {
		name                 string
		plain, other, misses uint64
		cpu                  time.Duration
		disk                 bool
		want                 wire.Load
	}{
		{name: "first rates", plain: 1000, other: 100, want: wire.Load{Plain: 1000, Other: 100}},
		{name: "small change", plain: 1050, other: 80, want: wire.Load{Plain: 1000, Other: 100}},
		{name: "busy with cheap operations", plain: 200_000, cpu: 2 * time.Second, want: wire.Load{Plain: 200_000}},
		{name: "busy with costly ones", plain: 2000, cpu: 2 * time.Second, want: wire.Load{Plain: 2000, Strained: true}},
		{name: "a spare processor", plain: 2000, cpu: time.Second, want: wire.Load{Plain: 2000}},
		{name: "absent keys", plain: 2000, misses: 2000, want: wire.Load{Plain: 2000}},
		{name: "reads from disk", plain: 2000, misses: 500, disk: true, want: wire.Load{Plain: 2000, Strained: true}},
		{name: "compacting without clients", cpu: 2 * time.Second},
	} {
		s.At, s.CPU, s.WaitsForDisk = s.At+time.Second, s.CPU+step.cpu, step.disk
		s.Plain, s.Operations, s.CacheMisses = s.Plain+step.plain, s.Operations+step.plain+step.other, s.CacheMisses+step.misses
		if got := meter.Step(s); got != step.want {
			t.Errorf("%s: got %+v, want %+v", step.name, got, step.want)
		}
	}
}

func TestSlowMaster(t *testing.T) {
	c := newCluster()
	c.reports[0].Slow, c.reports[1].Slow, c.reports[1].Leads = true, true, 9
	if got := affinity.PlanMaster(&c.m, c.reports); got == nil || got.Node != 3 {
		t.Errorf("got %v, want the fast node", got)
	}
	c.reports[2].Silent = true
	if got := affinity.PlanMaster(&c.m, c.reports); got != nil {
		t.Errorf("without a fast node: got %v, want no change", got)
	}
	c.reports[0].Leaving = true
	if got := affinity.PlanMaster(&c.m, c.reports); got == nil || got.Node != 2 {
		t.Errorf("when the master stops: got %v, want the other slow node", got)
	}
}
