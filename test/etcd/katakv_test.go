package etcd

import (
	"context"
	"fmt"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// katakvStore is KataKV. Its groups are its shards.
type katakvStore struct{ cluster *localcluster.Cluster }

func startKataKV(t *testing.T) *katakvStore {
	t.Helper()
	binary := build(t, "../..", "./cmd/katakv")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: binary, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Stop)
	return &katakvStore{c}
}

func (s *katakvStore) nodes() []node {
	var nodes []node
	for _, n := range s.cluster.Nodes {
		nodes = append(nodes, n)
	}
	return nodes
}

func (s *katakvStore) addrs() []string {
	var addrs []string
	for _, n := range s.cluster.Nodes {
		addrs = append(addrs, n.Plain)
	}
	return addrs
}

func (s *katakvStore) view(t *testing.T, n *localcluster.Node) *adminapi.ClusterView {
	t.Helper()
	view := &adminapi.ClusterView{}
	if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/cluster", view); err != nil {
		t.Fatal(err)
	}
	return view
}

// keys gives every shard a writer, and some two.
func (s *katakvStore) keys(t *testing.T) []failover.Key {
	t.Helper()
	var shards []adminapi.ShardRow
	for _, row := range s.view(t, s.cluster.Nodes[0]).Shards {
		if row.Slots != nil {
			shards = append(shards, row)
		}
	}
	var keys []failover.Key
	for i := range writerCount {
		row := shards[i%len(shards)]
		keys = append(keys, failover.Key{Name: row.Slots.Key(fmt.Sprint("writer:", i)), Group: int(row.ID)})
	}
	return keys
}

// victim takes the nodes in turn, each once it leads its share.
func (s *katakvStore) victim(t *testing.T, trial int) (index int, groups []int) {
	t.Helper()
	index = trial % len(s.cluster.Nodes)
	victim := s.cluster.Nodes[index]
	require.Eventually(t, patience, func() error {
		groups = nil
		shards := s.view(t, victim).Shards
		for _, row := range shards {
			if row.Slots != nil && row.Leader == katakv.NodeID(victim.ID) {
				groups = append(groups, int(row.ID))
			}
		}
		if len(groups) < (len(shards)-1)/len(s.cluster.Nodes) { // but for the meta shard
			return fmt.Errorf("node %d leads %d of %d shards", victim.ID, len(groups), len(shards))
		}
		return nil
	})
	return index, groups
}

func (s *katakvStore) waitReady(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.cluster.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
}

func (s *katakvStore) dial() failover.Dial { return failover.DialKataKV }
