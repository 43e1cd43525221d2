package usage_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

func TestAddNodes(t *testing.T) {
	m, err := placement.Bootstrap(1, make([]placement.Node, 3), 2, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	ample, short := wire.Disk{FreeBytes: 1000, ReserveBytes: 100}, wire.Disk{FreeBytes: 110, ReserveBytes: 100}
	reports := map[katakv.NodeID]*wire.Measured{
		1: {Disk: ample, Usages: []wire.Usage{{Shard: 1, Bytes: 100, Reads: 60}, {Shard: 2, Bytes: 7, Writes: 30}}},
		2: {Disk: short, Usages: []wire.Usage{{Shard: 1, Bytes: 300}}},
		3: {Disk: ample, Usages: []wire.Usage{{Shard: 1, Bytes: 10}}},
	}
	var s usage.Survey
	add := func() { s.AddNodes(m, func(id katakv.NodeID) *wire.Measured { return reports[id] }) }

	m.FeatureLevel = katakv.MinFeatureLevel
	add()
	want := placement.NodeUsage{Disk: placement.Disk(ample), ReplicaBytes: 107, ReadsPerSecond: 2, WritesPerSecond: 1}
	if s.Nodes[1] != want || s.Placement.Nodes != nil {
		t.Errorf("during an upgrade, got %+v and %+v, want %+v and nothing for placement", s.Nodes[1], s.Placement, want)
	}

	m.FeatureLevel = katakv.MaxFeatureLevel
	add()
	if want := map[katakv.ShardID]int64{1: 100}; !maps.Equal(s.Placement.Sizes, want) {
		t.Errorf("got the sizes %v, want the median of the shard that most nodes have measured", s.Placement.Sizes)
	}
	if len(s.Placement.Nodes[2].Stored) != 1 || len(s.Placement.Nodes[3].Stored) != 0 {
		t.Errorf("got %+v, want the data still to arrive only on node 3", s.Placement.Nodes)
	}
	if !slices.Equal(s.Placement.Full, []katakv.NodeID{2}) {
		t.Errorf("got the full nodes %v, want node 2", s.Placement.Full)
	}

	s.Suspects = []katakv.NodeID{2, 3}
	add()
	if s.Placement.Sizes[2] != 7 || s.Placement.Nodes[3].Disk != placement.Disk(ample) {
		t.Errorf("got %+v, want the sizes of node 1 and the last known disks", s.Placement)
	}
}

// The size of a shard can be unknown for a moment, as when one voter is new and another is unreachable.
func TestCopyOfUnmeasuredShardKeepsItsRoom(t *testing.T) {
	nodes := slices.Repeat([]placement.Node{{FeatureLevel: katakv.MaxFeatureLevel}}, 4)
	m, err := placement.Bootstrap(1, nodes, 2, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	const target = katakv.NodeID(5)
	m, err = m.Apply(placement.Change{AddNode: &placement.AddNode{Token: "t", FeatureLevel: katakv.MaxFeatureLevel}})
	if err != nil {
		t.Fatal(err)
	}
	reports := map[katakv.NodeID]*wire.Measured{}
	for _, n := range m.Nodes {
		reports[n.ID] = &wire.Measured{Disk: wire.Disk{FreeBytes: 1000}}
	}
	for _, r := range m.Shard(2).Replicas {
		reports[r.Node].Usages = []wire.Usage{{Shard: 2, Bytes: 600}}
	}
	source := m.Shard(1).Replicas[0].Node
	reports[source].Usages = append(reports[source].Usages, wire.Usage{Shard: 1, Bytes: 600})
	var s usage.Survey
	s.AddNodes(m, func(id katakv.NodeID) *wire.Measured { return reports[id] })

	second := &placement.BeginMove{Shard: 2, Target: target}
	if !s.Placement.Fits(m, second) {
		t.Fatal("one shard does not fit on the empty disk")
	}
	m, err = m.Apply(placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: source, Target: target}})
	if err != nil {
		t.Fatal(err)
	}
	if s.Placement.Fits(m, second) {
		t.Error("two shards of 600 bytes fit into 1000")
	}
}
