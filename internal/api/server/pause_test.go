package server_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

func TestPauseOfWritesLetsStreamsBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
		operator, reader := run(t, n.address(), "CLIENT PAUSE 3600000 WRITE => +OK"), connect(t, n.address())
		began := time.Now()
		reply := reader.do("XREAD", "BLOCK", "1", "STREAMS", "a", "0")
		if waited := time.Since(began); !strings.Contains(reply, "nil") || waited > time.Minute {
			t.Errorf("got %s after %v, want nil during the pause", reply, waited)
		}
		operator.do("CLIENT", "UNPAUSE")
	})
}

// TestPauseAwaitsRunningPops checks a blocking pop that finds an element, and so is a running write.
func TestPauseAwaitsRunningPops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, stalled, disk := startStallingNode(t)
		worker, operator := run(t, n.address(), "RPUSH jobs a => :1"), connect(t, n.address())
		stalled.Store(true)
		worker.send(encode("BLPOP", "jobs", "0"))
		synctest.Wait()
		operator.send(encode("CLIENT", "PAUSE", "60000", "WRITE") + encode("LLEN", "jobs"))
		synctest.Wait()
		close(disk)
		if paused, length := operator.next(), operator.next(); paused != "+OK" || length != ":0" {
			t.Errorf("got %s and %s, want +OK and an empty list", paused, length)
		}
		operator.do("CLIENT", "UNPAUSE")
	})
}

// TestBlockedPopTimesOutInAPause also checks that a pop which has not seen its element waits for the end of the pause.
func TestBlockedPopTimesOutInAPause(t *testing.T) {
	for key, want := range map[string]time.Duration{"absent": 2 * time.Second, "jobs": 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
			worker, operator := run(t, n.address(), "RPUSH jobs a => :1"), connect(t, n.address())
			began := time.Now()
			n.backend.parks.Store(true)
			worker.send(encode("BLPOP", key, "2"))
			synctest.Wait()
			runSteps(t, operator, []step{{"CLIENT PAUSE 4000 WRITE", "+OK"}})
			reply := worker.next()
			waited := time.Since(began).Truncate(time.Second) // virtual time
			if popped := strings.Contains(reply, "jobs"); waited != want || popped != (key == "jobs") {
				t.Errorf("%s: got %s after %v, want %v", key, reply, waited, want)
			}
		})
	}
}

// TestPauseAwaitsTheWritesOfOtherNodes also checks that a write which outlasts the wait prevents OK.
func TestPauseAwaitsTheWritesOfOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, disk := startLinked(t), make(chan struct{})
		operator, _ := l.connect(1, "operator")
		writer, _ := l.connect(2, "writer")
		l.nodes[1].backend.before = func(context.Context, int) { <-disk }
		writer.send(encodePipeline("INCR n"))
		synctest.Wait()
		runSteps(t, operator, []step{{
			"CLIENT PAUSE 60000 WRITE",
			"-UNKNOWN the pause has begun, but nodes [n2] may still execute writes: retry, or send CLIENT UNPAUSE",
		}})
		close(disk)
		runSteps(t, operator, []step{{"CLIENT PAUSE 60000 WRITE", "+OK"}, {"CLIENT UNPAUSE", "+OK"}})
	})
}

func TestPauseFailsWithoutEffectIfANodeIsUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLinked(t)
		operator, _ := l.connect(1, "operator")
		l.cut.Store(true)
		paused := operator.do("CLIENT", "PAUSE", "3600000", "WRITE")
		runSteps(t, operator, []step{{"SET a 1", "+OK"}})
		unpaused := operator.do("CLIENT", "UNPAUSE")
		if !strings.HasPrefix(paused, "-CLUSTERDOWN") || !strings.HasPrefix(unpaused, "-UNKNOWN") {
			t.Errorf("got %s and %s, want -CLUSTERDOWN and -UNKNOWN", paused, unpaused)
		}
	})
}
