package server_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// TestPauseAwaitsRunningWrites checks that the data no longer changes once CLIENT PAUSE has replied.
func TestPauseAwaitsRunningWrites(t *testing.T) {
	for _, pipeline := range []string{"INCR n", "INCR n; PING", "MULTI; INCR n; EXEC"} {
		synctest.Test(t, func(t *testing.T) {
			n, stalled, disk := startStallingNode(t)
			writer, operator := run(t, n.address(), "PING => +PONG"), connect(t, n.address())
			stalled.Store(true)
			writer.send(encodePipeline(pipeline))
			synctest.Wait()
			operator.send(encode("CLIENT", "PAUSE", "60000", "WRITE") + encode("GET", "n"))
			synctest.Wait()
			close(disk)
			if paused, value := operator.next(), operator.next(); paused != "+OK" || value != `"1"` {
				t.Errorf("%s: got %s and %s, want +OK and the written value", pipeline, paused, value)
			}
			operator.do("CLIENT", "UNPAUSE")
		})
	}
}

func TestPauseHoldsBackNoEarlierReply(t *testing.T) {
	for _, held := range []string{"INCR n", "MULTI; INCR n; EXEC", "PUBLISH c m", "BLPOP list 1"} {
		synctest.Test(t, func(t *testing.T) {
			n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
			operator, c := run(t, n.address(), "CLIENT PAUSE 3600000 WRITE => +OK"), connect(t, n.address())
			c.send(encodePipeline("ECHO early; GET n; " + held))
			if got := c.next() + c.next(); got != `"early"nil` {
				t.Errorf("%s: got %s, want the replies before it", held, got)
			}
			synctest.Wait()
			clients := operator.do("INFO", "clients")
			if !strings.Contains(clients, "blocked_clients:1") {
				t.Errorf("%s: got %s, want it to be paused still", held, clients)
			}
			operator.do("CLIENT", "UNPAUSE")
		})
	}
}
