package e2e

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestCommandsBehindAbandonedWait checks that, as in Redis, a client that leaves while it is blocked gets no reply, and
// that its later commands are dropped.
func TestCommandsBehindAbandonedWait(t *testing.T) {
	t.Parallel()
	addr := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0].Plain
	observer := harness.Dial(t, addr)
	harness.Do(t, observer, "RPUSH", "jobs", "job")
	for _, blocking := range []string{"BLPOP token 0", "BLPOP a b 0", "BLMOVE token taken LEFT LEFT 0", "XREAD BLOCK 0 STREAMS s $"} {
		conn, err := net.Dial("tcp", addr)
		check(t, err)
		check(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
		_, err = conn.Write(resp.AppendCommandStrings(resp.AppendCommandStrings(nil, strings.Fields(blocking)...), "LPOP", "jobs"))
		check(t, err)
		tcp, _ := conn.(*net.TCPConn)
		check(t, tcp.CloseWrite())
		replies, err := io.ReadAll(conn)
		check(t, err)
		check(t, conn.Close())
		if jobs := harness.Do(t, observer, "LLEN", "jobs").Int; len(replies) > 0 || jobs != 1 {
			t.Fatalf("%s: got the replies %q and %d jobs, want none and one", blocking, replies, jobs)
		}
	}
}
