package etcd

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/failover"
)

// writerCount is how many clients write, each its own key.
const writerCount = 64

// node is a process of a store.
type node interface {
	Kill() error
	Pause() error
	Resume() error
	Terminate() error
	Start() error
}

// store is a cluster under test.
type store interface {
	// nodes returns the processes, and addrs where clients reach each.
	nodes() []node
	addrs() []string
	// keys returns what the writers write.
	keys(t *testing.T) []failover.Key
	dial() failover.Dial
	// victim returns which node to strike in a trial, and which groups it leads.
	victim(t *testing.T, trial int) (index int, groups []int)
	// waitReady waits until every group has a leader and every node answers.
	waitReady(t *testing.T)
}
