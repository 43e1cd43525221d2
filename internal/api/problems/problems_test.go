package problems_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
)

var now = time.Date(2026, 12, 22, 14, 5, 0, 0, time.UTC)

type facts = problems.Facts

// healthy returns a cluster with one shard for each node. Shard i has replicas on the nodes from i+1 on.
func healthy(nodes, replicas int) *facts {
	f := &facts{Now: now, Settings: placement.Settings{Replicas: replicas}}
	for i := range nodes {
		f.Nodes = append(f.Nodes, problems.Node{ID: katakv.NodeID(i + 1), Replicas: replicas, Version: "1.0"})
		s := problems.Shard{ID: katakv.ShardID(i)}
		for r := range replicas {
			s.Replicas = append(s.Replicas, placement.Replica{Node: katakv.NodeID((i+r)%nodes + 1)})
		}
		f.Shards = append(f.Shards, s)
	}
	return f
}

func TestFind(t *testing.T) {
	const down = "node-down under-replicated"
	lose := func(f *facts) { f.Nodes[2].Unreachable = true }
	standby := func(s problems.Standby) func(*facts) {
		return func(f *facts) { f.Settings.Follow, f.Settings.ReadOnly, f.Standby = "katakv://a:1", true, s }
	}
	covered := map[problems.Kind]bool{}
	for _, c := range []struct {
		name            string
		nodes, replicas int
		stage           func(*facts)
		kinds, text     string
	}{
		{"single node", 1, 1, func(*facts) {}, "", ""},
		{"move in progress", 4, 3, func(f *facts) {
			f.Nodes[1].Draining = true
			f.Shards[1].Replicas = append(f.Shards[1].Replicas, placement.Replica{Node: 1, Learner: true})
		}, "", ""},
		{"listed node missing", 1, 1, func(f *facts) { f.MissingPeers = []string{"b:7100"} }, "under-replicated", "b:7100 has not joined"},
		{"no spare node", 3, 3, lose, down, "make 3 shards unavailable. Restart the node. If the data is lost, run 'katakv dead n3'"},
		{"last quorum", 3, 3, lose, down, "quorum permanently, and with it recent writes. Restart or replace n3"},
		{"spare nodes", 6, 3, lose, down, "make 2 shards unavailable. Restart the node. After 5m0s"},
		{"five replicas", 5, 5, lose, down, "can tolerate one more"},
		{"only replica", 3, 1, lose, down, "no healthy replica"},
		{"moves paused", 4, 3, func(f *facts) { lose(f); f.Settings.Hold = true }, down, "hold=false"},
		{"rebuilding", 4, 3, func(f *facts) { f.Nodes[2].Dead = true }, down, "are being rebuilt"},
		{"rebuilt", 3, 3, func(f *facts) { f.Nodes = append(f.Nodes, problems.Node{ID: 4, Dead: true}) }, "node-down", "katakv remove n4'."},
		{"quorum lost", 12, 3, func(f *facts) {
			for i := range 8 {
				f.Nodes[i].Unreachable, f.Shards[i].Unavailable = true, true
			}
		}, "shards-unavailable " + down, "s4 and 3 more Quorum is lost"},
		{"election", 3, 3, func(f *facts) { f.Shards[1].Unavailable = true }, "shards-unavailable", "No leader"},
		{"no space", 2, 1, func(f *facts) {
			f.Shards[1].Unavailable, f.Nodes[1].DiskNearlyFull = true, true
		}, "shards-unavailable disk-nearly-full", "Too few replicas have disk space"},
		{"too few nodes", 3, 3, func(f *facts) { f.Settings.Replicas = 5 }, "under-replicated", "Start 2 more nodes"},
		{"quarantine", 3, 3, func(f *facts) { f.Shards[1].Replicas[0].Quarantined = true }, "under-replicated", "quarantined a replica of s1"},
		{"two zones", 3, 3, func(f *facts) {
			f.Nodes[0].Zone, f.Nodes[1].Zone, f.Nodes[2].Zone = "a", "a", "b"
		}, "critical-zone", "loss of zone a would stop 3 of 3 shards"},
		{"too few zones", 4, 3, func(f *facts) {
			f.Nodes[0].Zone, f.Nodes[1].Zone, f.Nodes[2].Zone, f.Nodes[3].Zone = "a", "a", "b", "b"
		}, "critical-zone", "Add a node in another zone"},
		{"new zone", 4, 3, func(f *facts) {
			f.Nodes[0].Zone, f.Nodes[1].Zone, f.Nodes[2].Zone, f.Nodes[3].Zone = "a", "a", "b", "c"
		}, "critical-zone", "are being moved"},
		{"no space to rebuild", 4, 3, func(f *facts) {
			f.Shards[1].Replicas[0].Quarantined, f.Moves = true, problems.Moves{Waiting: 2, MissingBytes: 3 << 30}
		}, "under-replicated moves-lack-space", "enlarge the disks"},
		{"new zone without space", 4, 3, func(f *facts) {
			f.Nodes[0].Zone, f.Nodes[1].Zone, f.Nodes[2].Zone, f.Nodes[3].Zone = "a", "a", "b", "c"
			f.Moves = problems.Moves{Waiting: 2, MissingBytes: 3 << 30}
		}, "critical-zone moves-lack-space", "until the zone returns. Add"},
		{"diverged", 3, 3, func(f *facts) { f.Shards[2].Diverged = true }, "replicas-diverged", "katakv audit s2"},
		{"read-only", 3, 3, func(f *facts) { f.Settings.ReadOnly = true }, "read-only", "read-only=false"},
		{"full", 3, 3, func(f *facts) {
			f.Nodes[0].FullDatabases, f.Nodes[1].FullDatabases = []int{3}, []int{0, 3}
		}, "database-full", "Databases 0, 3 are full"},
		{"refusals", 3, 3, func(f *facts) {
			f.Nodes[0].Refusals, f.Nodes[2].Refusals = []string{"set: a", "get: b"}, []string{"set: a", "get: b"}
		}, "limit-refusals", "n1, n3: set: a. get: b"},
		{"locks", 3, 3, func(f *facts) {
			f.Shards[1].LockedSince, f.Shards[2].LockedSince = now, now.Add(-time.Minute)
		}, "stuck-locks", "14:04:00"},
		{"archive", 4, 3, func(f *facts) {
			f.Settings.Archive = "/archive"
			for i, cause := range []string{"full", "bad\x1b[2J", "full"} {
				f.Nodes[i].ArchivedUntil, f.Nodes[i].ArchiveError = now, cause
			}
		}, "archive-lag", "n1, n3: full; n2: bad [2J"},
		{"standby", 3, 3, standby(problems.Standby{ReplicatedUntil: now}), "", ""},
		{"base copy", 3, 3, standby(problems.Standby{}), "standby-lag", "base copy"},
		{"slow standby", 3, 3, standby(problems.Standby{ReplicatedUntil: now.Add(-time.Minute)}), "standby-lag", "30s behind"},
		{"broken link", 3, 3, standby(problems.Standby{ReplicatedUntil: now, Error: "refused"}), "standby-lag", "interrupted refused"},
		{"excluded", 3, 3, standby(problems.Standby{ReplicatedUntil: now, Excluded: "functions"}), "standby-partial", "functions"},
		{"stalled copy", 3, 3, func(f *facts) { f.Shards[0].StalledCopyTo = 3 }, "copy-stalled", "to n3 makes no progress"},
		{"lag", 3, 3, func(f *facts) { f.Nodes[1].LaggingReplicas = 2 }, "replica-lag", "on n2"},
		{"slow", 3, 3, func(f *facts) {
			f.Nodes[1].SlowDisk, f.Nodes[2].SlowNetwork = &problems.Slowness{LatencyMillis: 300}, &problems.Slowness{}
		}, "slow-node", "n2: disk latency is about 300 ms; n3: the network was slow until recently"},
		{"unreliable", 3, 3, func(f *facts) {
			f.Nodes[1].UnreliableNetwork = &problems.Unreliability{LossPercent: 10}
			f.Nodes[2].UnreliableNetwork = &problems.Unreliability{Outages: 3}
		}, "slow-node", "n2: about 10% of its packets are lost; n3: it has recently lost contact with its peers 3 times"},
		{"held leap", 1, 1, func(f *facts) { f.Nodes[0].ClockHeld = time.Hour }, "clock-step", "1h0m0s forward, which"},
		{"recent step", 3, 3, func(f *facts) { f.Nodes[1].ClockStep = -time.Minute }, "clock-step", "n2: 1m0s back"},
		{"small skew", 3, 3, func(f *facts) { f.Nodes[1].ClockOffset = 2 * time.Second }, "", ""},
		{"own clock", 3, 3, func(f *facts) {
			f.Nodes[1].ClockOffset, f.Nodes[2].ClockOffset = time.Minute, time.Minute
		}, "clock-skew", "n1: 1m0s behind n2"},
		{"certificates", 3, 3, func(f *facts) {
			for i, days := range []int{-1, 3, 30} {
				f.Nodes[i].CertificateExpiry = now.AddDate(0, 0, days)
			}
		}, "certificate-expired certificate-expiring", "soon on n2  New TLS connections will fail after 2026-12-25"},
		{"unknown version", 3, 3, func(f *facts) { f.Nodes[1].Version = "" }, "", ""},
		{"versions", 3, 3, func(f *facts) { f.Nodes[1].Version = "1.1" }, "mixed-versions", "n1, n3: 1.0; n2: 1.1"},
		{"feature level", 3, 3, func(f *facts) { f.FeatureLevelNote = "pinned" }, "mixed-versions", "pinned"},
	} {
		f := healthy(c.nodes, c.replicas)
		c.stage(f)
		found := problems.Find(f)
		var kinds []string
		for _, p := range found {
			kinds, covered[p.Kind] = append(kinds, string(p.Kind)), true
			if p.Summary == "" || p.Risk == "" || p.Action == "" {
				t.Errorf("%s: incomplete problem %+v", c.name, p)
			}
		}
		if strings.Join(kinds, " ") != c.kinds || !strings.Contains(fmt.Sprint(found), c.text) {
			t.Errorf("%s: got %v, want %q with %q", c.name, found, c.kinds, c.text)
		}
	}
	manual, err := os.ReadFile("../../../docs/reference/failures.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range problems.Rules {
		if !covered[rule.Kind] || !strings.Contains(string(manual), fmt.Sprintf("| `%s` | %s |", rule.Kind, rule.Severity)) {
			t.Errorf("%s needs a case here and a row in docs/reference/failures.md", rule.Kind)
		}
	}
}

func TestTracker(t *testing.T) {
	var tracker problems.Tracker
	for _, step := range []struct {
		second   time.Duration
		readOnly bool
		lagging  int
		want     string
	}{
		{0, true, 0, "read-only 0s true;"},
		{20, true, 1, "read-only 0s true;"},
		{25, false, 0, ""},
		{30, true, 1, "read-only 30s false;"},
		{40, true, 1, "read-only 30s false;replica-lag 30s false;"},
	} {
		f, got := healthy(3, 3), ""
		f.Settings.ReadOnly, f.Nodes[0].LaggingReplicas = step.readOnly, step.lagging
		for _, p := range tracker.Observe(now.Add(step.second*time.Second), problems.Find(f)) {
			got += fmt.Sprintf("%s %v %v;", p.Kind, p.Since.Sub(now), p.OrEarlier)
		}
		if got != step.want {
			t.Errorf("second %d: got %q, want %q", step.second, got, step.want)
		}
	}
}

func TestTrackerDatesEachNode(t *testing.T) {
	var tracker problems.Tracker
	for minute, step := range []struct {
		down []int
		want time.Duration
	}{{[]int{0}, 0}, {[]int{0, 1}, 0}, {[]int{1}, time.Minute}, {[]int{2}, 3 * time.Minute}} {
		f := healthy(5, 5)
		for _, i := range step.down {
			f.Nodes[i].Unreachable = true
		}
		p := tracker.Observe(now.Add(time.Duration(minute)*time.Minute), problems.Find(f))[0]
		if got := p.Since.Sub(now); got != step.want {
			t.Errorf("%s since %v, want %v", p.Summary, got, step.want)
		}
	}
}
