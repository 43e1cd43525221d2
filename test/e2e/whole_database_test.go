package e2e

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// repeaters are clients that each send one pipeline after the other, until the test ends.
type repeaters struct {
	t       *testing.T
	cluster *localcluster.Cluster
	rounds  []*atomic.Int64
	stopped atomic.Bool
	running sync.WaitGroup
}

func newRepeaters(t *testing.T, c *localcluster.Cluster) *repeaters {
	r := &repeaters{t: t, cluster: c}
	t.Cleanup(r.stop)
	return r
}

// start adds a client on the next node. check, unless nil, gets the last reply of each round. No reply may be an error.
func (r *repeaters) start(pipeline func(round int) [][]any, check func(client.Value) error) {
	conn := harness.Dial(r.t, r.cluster.Nodes[len(r.rounds)%len(r.cluster.Nodes)].Plain)
	rounds := new(atomic.Int64)
	r.rounds = append(r.rounds, rounds)
	r.running.Go(func() {
		for !r.stopped.Load() {
			commands := pipeline(int(rounds.Load()))
			last, err := lastReply(r.t, conn, commands)
			if r.t.Context().Err() != nil {
				return
			}
			if err == nil && check != nil {
				err = check(last)
			}
			if err != nil && !r.stopped.Swap(true) {
				r.t.Errorf("%v: %v", commands, err)
			}
			rounds.Add(1)
		}
		rounds.Add(1 << 32) // ends await
	})
}

// await waits until each client has made more rounds.
func (r *repeaters) await(rounds int64) {
	if !r.stopped.Load() {
		harness.WaitForMore(r.t, rounds, "rounds", r.rounds...)
	}
}

func (r *repeaters) stop() {
	r.stopped.Store(true)
	r.running.Wait()
}

func lastReply(t *testing.T, conn *client.Conn, commands [][]any) (last client.Value, err error) {
	for _, args := range commands {
		err = conn.Send(args...)
		if err != nil {
			return last, err
		}
	}
	err = conn.Flush(t.Context())
	for i := 0; i < len(commands) && err == nil; i++ {
		last, err = conn.Receive(t.Context())
	}
	return last, err
}

func samePipeline(commands ...[]any) func(int) [][]any {
	return func(int) [][]any { return commands }
}

// TestFlushIsAtomic flushes through all nodes at once, while transactions each fill the same number of new keys.
func TestFlushIsAtomic(t *testing.T) {
	const keysPerWriter = 8
	clients := newRepeaters(t, harness.Borrow(t))
	for writer := range 6 {
		transaction := [][]any{{"MULTI"}}
		for k := range keysPerWriter {
			transaction = append(transaction, []any{"INCR", fmt.Sprintf("count:%d:%d", writer, k)})
		}
		clients.start(samePipeline(append(transaction, []any{"EXEC"})...), func(reply client.Value) error {
			for _, count := range reply.Elems {
				if count.Int != reply.Elems[0].Int {
					return fmt.Errorf("got the counts %d and %d, want equal ones", reply.Elems[0].Int, count.Int)
				}
			}
			return nil
		})
	}
	for _, flush := range []string{"FLUSHDB", "FLUSHALL", "FLUSHDB", "FLUSHALL"} {
		clients.start(samePipeline([]any{flush}, []any{"DEBUG", "SLEEP", "0.01"}), nil)
	}
	clients.await(20)
	clients.stop()
}
