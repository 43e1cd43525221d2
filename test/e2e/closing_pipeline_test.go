package e2e

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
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
