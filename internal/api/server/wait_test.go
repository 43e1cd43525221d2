package server_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

// withFollowers gives each shard of a node two followers.
func withFollowers(c *server.Config, b *fakeBackend) {
	m := fakeMap([]string{c.Listener.Addr().String(), "127.0.0.1:2", "127.0.0.1:3"}, 8)
	b.topo = router.NewTopology(1, m, func(katakv.ShardID) katakv.NodeID { return 1 })
}

func TestWaitCountsOnlyExistingReplicas(t *testing.T) {
	n := startNode(t, router.Forward, nil) // its replication factor is 3
	runSteps(t, connect(t, n.address()), []step{{"WAIT 1 0", ":0"}, {"WAITAOF 1 1 0", "[:1 :0]"}})
}
