package server_test

import (
	"testing"

	"github.com/katakv/katakv/internal/node/router"
)

// TestAuthenticationBeforeTheCluster checks that a connection from before the cluster's creation needs its password.
func TestAuthenticationBeforeTheCluster(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	run(t, n.address(), `CONFIG SET requirepass secret => +OK`)
	created := n.backend.Topology()
	for _, early := range [][]string{{"PING"}, {"AUTH", "default", "guess"}, {"HELLO", "2", "AUTH", "default", "guess"}, {"RESET"}} {
		n.backend.setTopology(router.NewTopology(0, nil, nil))
		c := connect(t, n.address())
		c.do(early...)
		n.backend.setTopology(created)
		runSteps(t, c, []step{{"SET a 1", "-NOAUTH Authentication required."}, {"AUTH secret", "+OK"}, {"SET a 1", "+OK"}})
	}
}
