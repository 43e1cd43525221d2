package peermemory_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/peermemory"
	"github.com/katakv/katakv/internal/raft/wire"
)

const budget, batchBytes = 1 << 20, 4 << 20

type node struct {
	id       katakv.NodeID
	hub      *activity.Hub
	memory   *account.Account
	lender   *peermemory.Lender
	borrower *peermemory.Borrower
	// silent makes the node's messages get lost.
	silent atomic.Bool
}

var everyNode = []katakv.NodeID{1, 2, 3}

func newCluster(t *testing.T) map[katakv.NodeID]*node {
	t.Helper()
	nodes := map[katakv.NodeID]*node{}
	for _, id := range everyNode {
		n := &node{id: id, memory: account.New(account.Limits{Total: 2 * batchBytes, Operations: budget})}
		n.hub = activity.New(activity.Config{
			Send: func(to katakv.NodeID, m wire.Message) bool {
				message, _ := m.(*wire.Activity)
				if !n.silent.Load() {
					nodes[to].hub.Receive(id, message)
				}
				return true
			},
			Go: func(f func(context.Context)) bool {
				go f(t.Context())
				return true
			},
		})
		n.lender = peermemory.NewLender(n.hub, &n.memory.Operations, func() {})
		n.borrower = peermemory.NewBorrower(n.hub)
		nodes[id] = n
	}
	return nodes
}

// reserve reserves a batch of the node on all nodes.
func (n *node) reserve(ctx context.Context) (release func(), err error) {
	own := n.memory.Operations.Reserve()
	reserveOwn := func() error { return own.Resize(ctx, batchBytes, time.Hour) }
	releasePeers, err := n.borrower.Reserve(ctx, everyNode, n.id, batchBytes, reserveOwn)
	return func() {
		own.Release()
		releasePeers()
	}, err
}

func checkUsed(t *testing.T, nodes map[katakv.NodeID]*node, want ...int) {
	t.Helper()
	synctest.Wait()
	for i, id := range everyNode {
		if got := nodes[id].memory.Used(); got != want[i] {
			t.Errorf("node %v has reserved %d bytes, want %d", id, got, want[i])
		}
	}
}

func TestBatchesOfAllNodesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		var running atomic.Int32
		var clients sync.WaitGroup
		for i := range 12 {
			clients.Go(func() {
				release, err := nodes[everyNode[i%len(everyNode)]].reserve(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				if running.Add(1) > 1 {
					t.Error("two batches run at a time")
				}
				time.Sleep(3 * time.Second) // the others must ask several times
				running.Add(-1)
				release()
			})
		}
		clients.Wait()
		checkUsed(t, nodes, 0, 0, 0)
	})
}

func TestCanceledBatchLeavesTheQueues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		release, _ := nodes[1].reserve(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := nodes[3].reserve(ctx)
		if err == nil {
			t.Error("the second batch runs")
		}
		synctest.Wait()
		release()
		checkUsed(t, nodes, 0, 0, 0)
	})
}

func TestSilentNodeIsSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes[1].silent.Store(true)
		release, err := nodes[2].reserve(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		release()
		checkUsed(t, nodes, 0, 0, 0)
	})
}

func TestReservationsOfFailedNodeEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		release, _ := nodes[2].reserve(t.Context())
		nodes[2].silent.Store(true)
		release()
		checkUsed(t, nodes, batchBytes, 0, batchBytes)
		nodes[1].lender.PeerDown(2)
		checkUsed(t, nodes, 0, 0, batchBytes)
		time.Sleep(time.Minute)
		checkUsed(t, nodes, 0, 0, 0)
	})
}
