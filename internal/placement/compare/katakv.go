package compare

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// table is a cluster map as a layout: by slot, the nodes that hold it.
type table [katakv.SlotCount][]int

// newTable turns a cluster map into a lookup table from each slot to the nodes that hold it, as indexes in m.Nodes.
func newTable(m *placement.Map) *table {
	t := &table{}
	position := map[katakv.NodeID]int{}
	for i := range m.Nodes {
		position[m.Nodes[i].ID] = i
	}
	for _, s := range m.Shards[1:] {
		var owners []int
		for _, r := range s.Replicas {
			owners = append(owners, position[r.Node])
		}
		for at := int(s.Slots.First); at <= int(s.Slots.Last); at++ {
			t[at] = owners
		}
	}
	return t
}

func (t *table) appendOwners(owners []int, key digest) []int { return append(owners, t[key.slot]...) }

// newMaps returns the cluster maps with which KataKV's placement is compared with hashing, keyed by their number of
// active nodes: as created, after o.Add nodes have joined, and after o.Remove nodes were drained. The last two are
// rebalanced from the first by the real planner, so that the comparison counts the moves of a real cluster.
func newMaps(o Options) (map[int]*placement.Map, error) {
	created, err := placement.Bootstrap(1, make([]placement.Node, o.Nodes), o.Shards,
		placement.Settings{Replicas: o.Copies})
	if err != nil {
		return nil, err
	}
	joined, left := created, created
	for i := range o.Add {
		joined, err = joined.Apply(placement.Change{AddNode: &placement.AddNode{Token: fmt.Sprint(i)}})
		if err != nil {
			return nil, err
		}
	}
	for i := range o.Remove {
		id := created.Nodes[o.Nodes-1-i].ID
		left, err = left.Apply(placement.Change{
			SetNodeState: &placement.SetNodeState{ID: id, State: placement.NodeDraining},
		})
		if err != nil {
			return nil, err
		}
	}
	maps := map[int]*placement.Map{o.Nodes: created}
	for _, m := range []*placement.Map{joined, left} {
		if m != created {
			maps[m.ActiveNodes()] = placement.After(m, placement.Plan(m))
		}
	}
	return maps, nil
}
