package tour

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// keyLocation is where a key is stored.
type keyLocation struct {
	key    string
	slot   katakv.Slot
	shard  katakv.ShardID
	leader katakv.NodeID
	nodes  []katakv.NodeID // with a replica, sorted
}

func (a *keyLocation) on(node int) bool { return slices.Contains(a.nodes, katakv.NodeID(node)) }

// replicas returns the names of the nodes with a replica.
func (a *keyLocation) replicas() string {
	names := make([]string, len(a.nodes))
	for i, n := range a.nodes {
		names[i] = n.String()
	}
	return strings.Join(names, " ")
}

// locate returns the slot, shard, leader and replica nodes of a key, according to a view of the cluster. The meta shard
// has no slots, and is skipped.
func locate(view *adminapi.ClusterView, key string) keyLocation {
	a := keyLocation{key: key, slot: slot.Of([]byte(key))}
	for i := range view.Shards {
		s := &view.Shards[i]
		if s.Slots == nil || !s.Slots.Contains(a.slot) {
			continue
		}
		a.shard, a.leader = s.ID, s.Leader
		for _, r := range s.Replicas {
			a.nodes = append(a.nodes, r.Node)
		}
		slices.Sort(a.nodes)
	}
	return a
}

// view returns the cluster as a node sees it.
func (t *tour) view(ctx context.Context, n *localcluster.Node) (*adminapi.ClusterView, error) {
	view := &adminapi.ClusterView{}
	return view, adminapi.Fetch(ctx, n.HTTP, "/v1/cluster", view)
}

// firstUser is the number of the first example key, "user:101". Steps that need another place for their key try the
// next ones.
const firstUser = 101

// find returns the location of the first key of user:101, user:102, ... that satisfies wanted. Steps use it to get an
// example key with a certain leader or replica.
func (t *tour) find(ctx context.Context, wanted func(*keyLocation) bool) (keyLocation, error) {
	view, err := t.view(ctx, t.cluster.Nodes[0])
	if err != nil {
		return keyLocation{}, err
	}
	for i := range 10_000 {
		if a := locate(view, fmt.Sprintf("user:%d", firstUser+i)); wanted(&a) {
			return a, nil
		}
	}
	return keyLocation{}, fmt.Errorf("no key lives where this step needs one")
}

// node returns the node with an id.
func (t *tour) node(id katakv.NodeID) *localcluster.Node { return t.cluster.Nodes[id-1] }
