package server_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

func encodePipeline(commands string) string {
	var text strings.Builder
	for line := range strings.SplitSeq(commands, "; ") {
		text.WriteString(encode(strings.Fields(line)...))
	}
	return text.String()
}

// startStallingNode starts a node whose first batch after stalled is set waits until disk is closed.
func startStallingNode(t *testing.T) (n fakeNode, stalled *atomic.Bool, disk chan struct{}) {
	t.Helper()
	stalled, disk = new(atomic.Bool), make(chan struct{})
	n = startNodeOn(t, memnet.Listen(), router.Forward, func(_ *server.Config, b *fakeBackend) {
		b.before = func(context.Context, int) {
			stalls := stalled.Swap(false)
			if stalls {
				<-disk
			}
		}
	})
	return n, stalled, disk
}

// A cutover pauses writes, kills the clients, and ends the pause.
func TestKilledClientsPausedWritesNeverRun(t *testing.T) {
	for _, held := range []string{"INCR n", "MULTI; INCR n; EXEC", "PING; INCR n; INCR n"} {
		synctest.Test(t, func(t *testing.T) {
			n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
			operator, victim := run(t, n.address(), "CLIENT PAUSE 60000 WRITE => +OK"), run(t, n.address(), "PING => +PONG")
			victim.send(encodePipeline(held))
			synctest.Wait()
			runSteps(t, operator, []step{{"CLIENT KILL TYPE normal", ":1"}, {"CLIENT UNPAUSE", "+OK"}})
			synctest.Wait()
			if got := operator.do("GET", "n"); got != "nil" {
				t.Errorf("%s: got the value %s, want no write", held, got)
			}
		})
	}
}

// The write that is running ends before CLIENT KILL replies, and the rest of its pipeline is dropped.
func TestKillAwaitsRunningWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, stalled, disk := startStallingNode(t)
		operator, victim := run(t, n.address(), "PING => +PONG"), run(t, n.address(), "PING => +PONG")
		stalled.Store(true)
		victim.send(encodePipeline("INCR n; READWRITE; INCR n"))
		synctest.Wait()
		operator.send(encodePipeline("CLIENT KILL TYPE normal; GET n"))
		synctest.Wait()
		close(disk)
		killed, atReply := operator.next(), operator.next()
		synctest.Wait()
		if later := operator.do("GET", "n"); killed != ":1" || atReply != `"1"` || later != `"1"` {
			t.Errorf("got %s, then the values %s and %s, want :1 and twice the first write", killed, atReply, later)
		}
	})
}
