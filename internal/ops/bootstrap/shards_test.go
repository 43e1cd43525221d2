package bootstrap_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
)

func TestPlanShardsOnDemand(t *testing.T) {
	for _, test := range []struct {
		nodes, option int
		shards        int
		onDemand      bool
	}{
		{1, 0, 1, true},
		{1, 4, 4, false},
		{3, 0, 12, false},
		{3, bootstrap.AutoShards, 1, true},
	} {
		nodes := make([]placement.Node, test.nodes)
		for i := range nodes {
			nodes[i].Addresses.Peer = fmt.Sprint("127.0.0.1:", 7100+i)
		}
		m, err := bootstrap.Plan(nodes, bootstrap.Options{Cluster: 1, Shards: test.option})
		if err != nil {
			t.Fatalf("%+v: %v", test, err)
		}
		if len(m.Shards)-1 != test.shards || m.Growth.Shards != test.onDemand || m.Settings.AutoSplit != (test.option <= 0) {
			t.Errorf("%+v: got %d shards, %+v, %+v", test, len(m.Shards)-1, m.Growth, m.Settings)
		}
	}
}
