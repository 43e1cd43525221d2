package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
)

// Version is the version of reports and plans.
const Version = 2

// Report describes one surviving data directory.
type Report struct {
	Version int              `json:"version"`
	Cluster katakv.ClusterID `json:"cluster,string"`
	Node    katakv.NodeID    `json:"node"`
	// Suspect is the reason why the node may have acknowledged more than the directory holds, or empty.
	Suspect string `json:"suspect,omitempty"`
	// Map is the newest cluster map in the directory.
	Map *placement.Map `json:"map"`
	// Replicas are the replicas that have any state, sorted by shard.
	Replicas []Replica `json:"replicas"`
}

// Replica describes a surviving replica.
type Replica struct {
	Shard   katakv.ShardID   `json:"shard"`
	Replica katakv.ReplicaID `json:"replica"`
	Slots   *slot.Range      `json:"slots,omitempty"`
	// Term and Index are those of the last entry in its log.
	Term  katakv.Term  `json:"term"`
	Index katakv.Index `json:"index"`
	// Quorums are lists of voters, at least one. If a majority of each list survives, no acknowledged write is lost.
	Quorums [][]katakv.ReplicaID `json:"quorums"`
}

// Reasons not to recover.
var (
	// ErrNothingLost says that no recovery is needed: the cluster works as soon as the nodes run.
	ErrNothingLost = errors.New("every shard has a majority of its voters among these nodes, so no recovery is " +
		"needed: start them. " +
		"If their addresses have changed, start them with --join HOST:PORT, the new peer address of one of them")
	errNoReports = errors.New("there is no report")
)

// checkReports returns an error unless the survivors' reports can be combined into one recovery plan: they must be
// complete, of this version, and from distinct nodes of one cluster. They must be sorted by node.
func checkReports(reports []*Report) error {
	if len(reports) == 0 {
		return errNoReports
	}
	for i, r := range reports {
		switch {
		case r.Version != Version:
			return fmt.Errorf("the report has version %d, expected %d: create it again with this release", r.Version,
				Version)
		case r.Map == nil || r.Map.Cluster != r.Cluster:
			return fmt.Errorf("the report of node %v has no map of its cluster", r.Node)
		case r.Cluster != reports[0].Cluster:
			return fmt.Errorf("node %v belongs to cluster %v and node %v to cluster %v: if one of them was recovered "+
				"already, apply the same plan to the other", reports[0].Node, reports[0].Cluster, r.Node, r.Cluster)
		case i > 0 && r.Node == reports[i-1].Node:
			return fmt.Errorf("there are two reports of node %v: leave the older one out", r.Node)
		}
		if err := r.Map.Validate(); err != nil {
			return fmt.Errorf("the report of node %v has an invalid map: %w", r.Node, err)
		}
		for i := range r.Replicas {
			if len(r.Replicas[i].Quorums) == 0 {
				return fmt.Errorf("the report of node %v does not say which voters shard %v had: make it again with "+
					"'katakv recover inspect'", r.Node, r.Replicas[i].Shard)
			}
		}
	}
	return nil
}

// newestMap returns the map with the highest epoch. It may come from any node: nodes only learn of committed maps.
func newestMap(reports []*Report) *placement.Map {
	return slices.MaxFunc(reports, func(a, b *Report) int { return cmp.Compare(a.Map.Epoch, b.Map.Epoch) }).Map
}
