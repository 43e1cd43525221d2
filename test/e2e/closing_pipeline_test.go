package e2e

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/test/harness"
)

// A leader executes these pipelines in several steps, and their client has closed its sending side by the second one.
func TestHalfClosedPipelinesRunToTheirEnd(t *testing.T) {
	t.Parallel()
	large := fmt.Sprintf("SETRANGE {t}large %d x\r\nGETDEL {t}large\r\n", katakv.MaxReplyBytes/2)
	pipelines := map[string]string{
		"large":  large + large,
		"costly": "EVAL \"for i = 1, 40000 do redis.call('hset', KEYS[1], 'f', i) end\" 1 {t}hash\r\n",
	}
	for _, nodes := range []int{1, 3} {
		for i, node := range harness.Start(t, localcluster.Options{Nodes: nodes, Shards: 1}).Nodes {
			for name, middle := range pipelines {
				count := fmt.Sprintf("INCR {t}%s-%d\r\n", name, i)
				conn := dialTCP(t, node.Plain)
				send(conn, count+middle+count)
				check(t, conn.CloseWrite())
				replies, err := io.ReadAll(conn)
				if err != nil || !strings.HasSuffix(string(replies), "\r\n:2\r\n") {
					t.Errorf("%s on node %d of %d: the replies end with %q, %v",
						name, i+1, nodes, replies[max(len(replies)-200, 0):], err)
				}
			}
		}
	}
}

// The clients have no other node to which they could have sent their commands again.
func TestOnlyNodeRunsWritesOfClosedClientsBehindAScript(t *testing.T) {
	t.Parallel()
	const clients = 50
	addr := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2, ServeArgs: []string{"--cores", "1"}}).Nodes[0].Plain
	conn := harness.Dial(t, addr)
	harness.Do(t, conn, "CONFIG", "SET", "busy-reply-threshold", 60_000)
	harness.Do(t, conn, "MSET", "a", 0, "b", 0) // in different shards
	runner, idle := dialTCP(t, addr), usedCPU(t, conn)
	send(runner, "EVAL \"redis.call('incr', KEYS[1]) while true do end\" 1 a\r\n")
	harness.Eventually(t, func() error {
		if usedCPU(t, conn) < idle+0.3 {
			return errors.New("the script does not run yet")
		}
		return nil
	})
	for range clients {
		closing := dialTCP(t, addr)
		send(closing, "INCR a\r\nPING\r\nMULTI\r\nINCR a\r\nINCR b\r\nEXEC\r\n")
		check(t, closing.Close())
		closing = dialTCP(t, addr)
		send(closing, "EVAL \"redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2])\" 2 a b\r\n")
		check(t, closing.Close())
	}
	sent := time.Now()
	harness.Eventually(t, func() error {
		if time.Since(sent) < router.ProposeTimeout(katakv.DefaultRequestTimeout)+router.StaleTime {
			return errors.New("the writes are not overdue yet")
		}
		return nil
	})
	harness.Do(t, conn, "SCRIPT", "KILL")
	awaitClients(t, conn, "connected_clients", 2)
	harness.WantGet(t, addr, "a", fmt.Sprint(3*clients))
	harness.WantGet(t, addr, "b", fmt.Sprint(2*clients))
}
