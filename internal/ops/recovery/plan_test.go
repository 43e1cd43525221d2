package recovery_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/placement"
)

const old katakv.ClusterID = 7

// newMap returns a map of three nodes with a replica of every shard each: s0 has r1 to r3, s1 r4 to r6, s2 r7 to r9.
func newMap(t *testing.T) *placement.Map {
	t.Helper()
	m, err := placement.Bootstrap(old, make([]placement.Node, 3), 2, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// at is where a replica's log ends.
type at struct {
	term  katakv.Term
	index katakv.Index
}

// report returns that of a node whose replicas of s0, s1 and so on end there; the zero value: it has none.
func report(m *placement.Map, node katakv.NodeID, ends ...at) *recovery.Report {
	r := &recovery.Report{Version: recovery.Version, Cluster: m.Cluster, Node: node, Map: m}
	for i, end := range ends {
		s := &m.Shards[i]
		var voters []katakv.ReplicaID
		for _, v := range s.Replicas {
			voters = append(voters, v.ID)
		}
		if here, ok := s.ReplicaOn(node); ok && end != (at{}) {
			r.Replicas = append(r.Replicas, recovery.Replica{
				Shard: s.ID, Replica: here.ID, Slots: s.Slots, Term: end.term, Index: end.index, Quorums: [][]katakv.ReplicaID{voters},
			})
		}
	}
	return r
}

func TestDecide(t *testing.T) {
	m := newMap(t)
	type row struct {
		node  katakv.NodeID
		loss  recovery.Loss
		term  katakv.Term
		index katakv.Index // of the survivor
	}
	suspect := report(m, 2, at{2, 11}, at{2, 50}, at{2, 60})
	suspect.Suspect = "its disk failed"
	joint := report(m, 1, at{2, 10}, at{2, 50}, at{2, 60})
	joint.Replicas[1].Quorums = append(joint.Replicas[1].Quorums, []katakv.ReplicaID{4, 21, 22})
	const none, writes, shard = recovery.LossNone, recovery.LossWrites, recovery.LossShard
	tests := []struct {
		name    string
		reports []*recovery.Report
		want    []row
	}{
		{"one survivor", []*recovery.Report{report(m, 2, at{2, 10}, at{3, 50}, at{2, 60})}, []row{{2, writes, 2, 10}, {2, writes, 3, 50}, {2, writes, 2, 60}}},
		{
			"the higher term wins, then the higher index, and a majority loses nothing",
			[]*recovery.Report{report(m, 3, at{}, at{3, 40}, at{2, 60}), report(m, 1, at{2, 10}, at{2, 50}, at{2, 61})},
			[]row{{1, writes, 2, 10}, {3, none, 3, 40}, {1, none, 2, 61}},
		},
		{
			"of equal ones the node goes on that has less",
			[]*recovery.Report{report(m, 1, at{2, 10}, at{2, 50}, at{2, 60}), report(m, 2, at{}, at{2, 50}, at{2, 60})},
			[]row{{1, writes, 2, 10}, {2, none, 2, 50}, {1, none, 2, 60}},
		},
		{
			"who is suspect counts for no majority",
			[]*recovery.Report{report(m, 1, at{2, 10}, at{2, 50}, at{2, 60}), suspect},
			[]row{{2, writes, 2, 11}, {1, writes, 2, 50}, {1, writes, 2, 60}},
		},
		{
			"both halves of a joint configuration count",
			[]*recovery.Report{joint, report(m, 2, at{2, 10}, at{2, 49}, at{2, 59})},
			[]row{{1, none, 2, 10}, {1, writes, 2, 50}, {1, none, 2, 60}},
		},
		{
			"no survivor: data begins empty, the map is known to every node",
			[]*recovery.Report{report(m, 1, at{}, at{2, 50}, at{})},
			[]row{{1, writes, 1, 50}, {1, writes, 2, 50}, {1, shard, 1, 50}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p, err := recovery.Decide(test.reports)
			if err != nil {
				t.Fatal(err)
			}
			var got []row
			for _, s := range p.Shards {
				got = append(got, row{s.Node, s.Loss, s.Term, s.Index - 10_000_000_000})
			}
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
			checkMap(t, m, p)
		})
	}
}

// checkMap checks what the new cluster must not share with the old one.
func checkMap(t *testing.T, before *placement.Map, p *recovery.Plan) {
	t.Helper()
	if p.Map.Cluster == before.Cluster || p.Map.Continues != before.Cluster || p.Map.Epoch <= before.Epoch || len(p.Map.Nodes) != len(p.Survivors) {
		t.Errorf("got cluster %v at epoch %d with %d nodes", p.Map.Cluster, p.Map.Epoch, len(p.Map.Nodes))
	}
	for i, s := range p.Map.Shards {
		if len(s.Replicas) != 1 || s.Replicas[0].ID < before.NextReplica || s.Replicas[0].Node != p.Shards[i].Node {
			t.Errorf("shard %v has replicas %+v, want a new one on %v", s.ID, s.Replicas, p.Shards[i].Node)
		}
	}
}

func TestDecideRefuses(t *testing.T) {
	m := newMap(t)
	full := func(node katakv.NodeID) *recovery.Report { return report(m, node, at{2, 10}, at{2, 50}, at{2, 60}) }
	other := newMap(t)
	other.Cluster = 8
	smaller := *m
	smaller.Epoch, smaller.Nodes = 9, m.Nodes[:2]
	smaller.Shards = nil
	for _, s := range m.Shards {
		s.Replicas, s.Leader = s.Replicas[:2], 1
		smaller.Shards = append(smaller.Shards, s)
	}
	moved := full(1)
	moved.Replicas[1].Slots = m.Shards[2].Slots
	voterless := full(1)
	voterless.Replicas[1].Quorums = nil
	future := full(1)
	future.Version++
	tests := []struct {
		name    string
		reports []*recovery.Report
		want    string
	}{
		{"nothing", nil, "no report"},
		{"a majority of everything", []*recovery.Report{full(1), full(2)}, "no recovery is needed"},
		{"one node twice", []*recovery.Report{full(1), full(1)}, "two reports of node n1"},
		{"two clusters", []*recovery.Report{full(1), report(other, 2)}, "belongs to cluster 0000000000000007 and node n2 to cluster 0000000000000008"},
		{"a node that was removed", []*recovery.Report{report(&smaller, 1), full(3)}, "node n3 was removed"},
		{"other slots", []*recovery.Report{moved}, "has other slots"},
		{"no voters", []*recovery.Report{voterless}, "does not say which voters shard s1 had"},
		{"another version", []*recovery.Report{future}, "version 3"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			p, err := recovery.Decide(test.reports)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %+v, %v; want an error with %q", p, err, test.want)
			}
		})
	}
	if _, err := recovery.Decide([]*recovery.Report{full(1), full(2), full(3)}); !errors.Is(err, recovery.ErrNothingLost) {
		t.Errorf("got %v, want ErrNothingLost", err)
	}
}

// TestSameReportsSamePlan orders the reports otherwise, and then changes one of them.
func TestSameReportsSamePlan(t *testing.T) {
	m := newMap(t)
	a, b := report(m, 1, at{2, 10}, at{}, at{2, 60}), report(m, 2, at{2, 10}, at{}, at{2, 61})
	decide := func(reports ...*recovery.Report) *recovery.Plan {
		p, err := recovery.Decide(reports)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	first := decide(a, b)
	if again := decide(b, a); !reflect.DeepEqual(first, again) {
		t.Errorf("got %+v and %+v", first, again)
	}
	b.Replicas[1].Index++
	if other := decide(a, b); other.Map.Cluster == first.Map.Cluster {
		t.Error("another report gives the same cluster")
	}
}

// TestAccept writes plans down and reads them.
func TestAccept(t *testing.T) {
	m := newMap(t)
	p, err := recovery.Decide([]*recovery.Report{report(m, 1, at{2, 10}, at{2, 50}, at{})})
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		accept []recovery.Loss
		want   string
	}{
		{nil, "lost-writes"},
		{[]recovery.Loss{recovery.LossWrites}, "empty-shards"},
		{[]recovery.Loss{"yes"}, "unknown kind of data loss"},
		{[]recovery.Loss{recovery.LossShard, recovery.LossWrites}, ""},
	}
	for _, test := range tests {
		err := p.Accept(test.accept)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("accept %v: got %v, want %q", test.accept, err, test.want)
		}
		encoded, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		read := &recovery.Plan{}
		if err := json.Unmarshal(encoded, read); err != nil {
			t.Fatal(err)
		}
		if err := read.Validate(); (err == nil) != (test.want == "") {
			t.Errorf("accepted %v: a plan that was read: %v", test.accept, err)
		}
	}
	if err := (&recovery.Plan{}).Validate(); err == nil {
		t.Error("an empty plan is valid")
	}
}

// Whoever was quarantined has the log of the others and another state: it is the last choice, also where that costs writes.
func TestQuarantinedSurvivorsAreTheLastChoice(t *testing.T) {
	m := newMap(t)
	for i := range m.Shards[1:] {
		m.Shards[1+i].Replicas[0].Quarantined = true // on node 1
	}
	p, err := recovery.Decide([]*recovery.Report{
		report(m, 1, at{2, 10}, at{2, 50}, at{2, 61}), report(m, 2, at{}, at{2, 50}, at{2, 60}),
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []recovery.Loss{recovery.LossNone, recovery.LossWrites} {
		if s := p.Shards[1+i]; s.Node != 2 || s.Loss != want || !s.Copies[1].Quarantined {
			t.Errorf("got %+v, want node 2 to go on, and to cost %s", s, want)
		}
	}
	p, err = recovery.Decide([]*recovery.Report{report(m, 1, at{2, 10}, at{2, 50}, at{2, 61})})
	if err != nil || p.Shards[1].Node != 1 || p.Shards[1].Loss != recovery.LossWrites {
		t.Errorf("the only survivor: got %+v, %v", p, err)
	}
	whole := []*recovery.Report{report(m, 1, at{2, 10}, at{2, 50}, at{2, 61}), report(m, 2, at{2, 10}, at{2, 50}, at{2, 60})}
	if _, err := recovery.Decide(whole); !errors.Is(err, recovery.ErrNothingLost) {
		t.Errorf("a majority of each shard: got %v, want that nothing is lost", err)
	}
}
