package node_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestWritesAfterOpening writes to every shard as soon as the cluster is open again. Some leaders are on nodes that hear
// of the new map later than the node that was asked.
func TestWritesAfterOpening(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	for round := range 5 {
		c.change(placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: true}})
		c.change(placement.Change{SetReadOnly: &placement.SetReadOnly{}})
		for i := range 20 {
			if reply := c.do(0, set(fmt.Sprint("key ", i), "1"))[0]; reply.Err != nil {
				t.Fatalf("round %d: %v", round, reply.Err)
			}
		}
	}
}

// TestBecomeFirstWithoutANode lets a cluster take writes that has followed another one, while one of its own nodes is
// down.
func TestBecomeFirstWithoutANode(t *testing.T) {
	c := newClusterWithTimeout(t, katakv.DefaultRequestTimeout)
	c.bootstrap()
	other, err := net.Listen("tcp", "127.0.0.1:0") // it never answers
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	c.change(placement.Change{SetFollow: &placement.SetFollow{Follow: "katakv://" + other.Addr().String()}})
	c.nodes[2].Stop()
	none := placement.Change{SetFollow: &placement.SetFollow{}}
	c.change(none)
	if reply := c.do(0, set("a", "1"))[0]; reply.Err != nil {
		t.Errorf("it takes no writes: %v", reply.Err)
	}
	c.change(placement.Change{SetReadOnly: &placement.SetReadOnly{}}) // changes nothing
}

// TestCloseWithoutANode closes a cluster for writes while one of its nodes is down, but not yet taken for dead. When the
// node is back, it takes none either.
func TestCloseWithoutANode(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.write(2, "a", 20)
	c.nodes[2].Stop()
	ctx, cancel := context.WithTimeout(t.Context(), patience) // which is less than until a node is taken for dead
	defer cancel()
	closing := placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: true}}
	if err := c.nodes[0].Changes.Change(ctx, closing); err != nil {
		t.Fatal(err)
	}
	c.start(2)
	c.awaitReady(2)
	for through := range c.nodes {
		for i := range 20 {
			if reply := c.do(through, set(fmt.Sprint("a", i), "2"))[0]; reply.Err == nil {
				t.Fatalf("a%d was written through node %d", i, through+1)
			}
		}
		c.check(through, "a", 20)
	}
	c.change(placement.Change{SetReadOnly: &placement.SetReadOnly{}})
	c.write(2, "b", 20)
}

// TestClosedWhileTransactionsEnd closes the cluster while clients move elements between slots. Once it is closed nothing
// changes any more, and no key stays locked.
func TestClosedWhileTransactionsEnd(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	for i := range c.nodes {
		c.awaitReady(i)
	}
	run := func(i int, ops ...command.Operation) []command.Reply {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		replies := make([]command.Reply, len(ops))
		calls := make([]router.Call, len(ops))
		for j := range ops {
			calls[j].Operation = ops[j]
		}
		batch := router.Batch{Mode: router.Forward, Calls: calls}
		if ops[0].Spec.Name == "lmove" {
			batch.Atomic = &router.Atomic{}
		}
		c.nodes[i].Run(ctx, batch)
		for j := range calls {
			replies[j] = calls[j].Reply
		}
		return replies
	}
	const lists, elements = 6, 60
	name := func(i int) []byte { return fmt.Appendf(nil, "list %d", i%lists) }
	for i := range elements {
		run(0, command.New("rpush", name(i), []byte("x")))
	}
	for range 3 {
		c.change(placement.Change{SetReadOnly: &placement.SetReadOnly{}})
		var group sync.WaitGroup
		var moved atomic.Int64
		stop := make(chan struct{})
		for w := range 8 {
			group.Go(func() {
				for i := w; ; i++ {
					select {
					case <-stop:
						return
					default:
						move := command.New("lmove", name(i), name(i+1+w%(lists-1)), []byte("left"), []byte("right"))
						if run(w%len(c.nodes), move)[0].Err == nil {
							moved.Add(1)
						}
					}
				}
			})
		}
		require.Eventually(t, patience, func() error {
			if n := moved.Load(); n < elements/2 {
				return fmt.Errorf("only %d moves have succeeded", n)
			}
			return nil
		})
		c.change(placement.Change{SetReadOnly: &placement.SetReadOnly{ReadOnly: true}})
		var lengths [2]string
		for round := range lengths {
			left := int64(0)
			for i := range lists {
				reply := run(round, command.New("llen", name(i)))[0]
				if reply.Kind != command.ReplyInt {
					t.Fatalf("%s: %+v", name(i), reply)
				}
				left += reply.Int
				lengths[round] += fmt.Sprint(reply.Int, " ")
			}
			if left != elements {
				t.Errorf("%d elements are left of %d", left, elements)
			}
		}
		if lengths[0] != lengths[1] {
			t.Errorf("the lists have lengths %s, and later %s", lengths[0], lengths[1])
		}
		close(stop)
		group.Wait()
	}
}
