package server_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/pubsub"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// budgetedNode is a node with a budget for undelivered messages. It runs in virtual time.
type budgetedNode struct {
	fakeNode
	t      *testing.T
	budget *pubsub.Budget
	memory *account.Account // of the budget
	log    bytes.Buffer
	admin  *testClient
}

// testWithBudget runs a test, and then checks that closed connections hold nothing of the budget.
func testWithBudget(t *testing.T, budgetBytes int64, test func(t *testing.T, n *budgetedNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &budgetedNode{t: t, memory: account.New(account.Limits{Total: 1 << 30})}
		n.budget = pubsub.NewBudget(budgetBytes, n.memory, slog.New(slog.NewTextHandler(&n.log, nil)))
		n.fakeNode = startNodeOn(t, memnet.Listen(), router.Forward, func(c *server.Config, b *fakeBackend) {
			c.Pushes = n.budget
		})
		n.admin = connect(t, n.address())
		test(t, n)
		n.Stop()
		if used := n.budget.UsedBytes(); used != 0 {
			t.Errorf("%d bytes are in use without clients", used)
		}
	})
}

// clients connects so many clients, and sends each the commands. A client's number replaces # in them.
func (n *budgetedNode) clients(count int, commands ...string) (all []*testClient) {
	for i := range count {
		c := connect(n.t, n.address())
		for _, line := range commands {
			c.do(strings.Fields(strings.ReplaceAll(line, "#", fmt.Sprint(i)))...)
		}
		all = append(all, c)
	}
	return all
}

func (n *budgetedNode) publish(channel string, messages, size int) (receivers string) {
	for range messages {
		receivers = n.admin.do("PUBLISH", channel, strings.Repeat("m", size))
	}
	return receivers
}

func (n *budgetedNode) wantDisconnections(want int) {
	n.t.Helper()
	infoHas(n.t, n.admin, "stats", fmt.Sprintf("client_output_buffer_limit_disconnections:%d", want))
}

// wantMessages reads messages whose last element has this size.
func wantMessages(c *testClient, messages, size int) {
	c.t.Helper()
	for range messages {
		v, err := c.receive()
		if err != nil || len(v.Elems[len(v.Elems)-1].Bytes) != size {
			c.t.Fatalf("got %.80s and %v, want a message of %d bytes", show(v), err, size)
		}
	}
}

func TestSharedMessageCountsOnce(t *testing.T) {
	const size = 300_000
	testWithBudget(t, 4*size, func(t *testing.T, n *budgetedNode) {
		all := n.clients(100, "SUBSCRIBE news")
		all = append(all, n.clients(100, "HELLO 3", "SUBSCRIBE news")...)
		all = append(all, n.clients(100, "PSUBSCRIBE [n#]ews")...)
		if got := n.publish("news", 2, size); got != ":300" {
			t.Errorf("got %s receivers, want 300", got)
		}
		for _, c := range all {
			wantMessages(c, 2, size)
		}
		n.wantDisconnections(0)
	})
}

func TestHungSubscribersAreClosedBeforePromptOnes(t *testing.T) {
	const size = 50_000
	testWithBudget(t, 2<<20, func(t *testing.T, n *budgetedNode) {
		n.clients(40, "SUBSCRIBE news")
		prompt := n.clients(60, "SUBSCRIBE news")
		for i := 0; n.publish("news", 1, size) != ":60"; i++ {
			if used := n.budget.UsedBytes(); used > 2<<20 || i == 500 {
				t.Fatalf("%d bytes wait after %d messages", used, i)
			}
			for _, c := range prompt {
				wantMessages(c, 1, size)
			}
		}
		n.wantDisconnections(40)
	})
}

func TestLargestBacklogIsClosedFirst(t *testing.T) {
	const size = 1 << 20
	testWithBudget(t, 16*size, func(t *testing.T, n *budgetedNode) {
		all := n.clients(3, "SUBSCRIBE #")
		n.publish("0", 4, size)
		n.publish("1", 10, size)
		n.publish("2", 6, size)
		n.wantDisconnections(1)
		wantMessages(all[0], 4, size)
		wantMessages(all[2], 6, size)
	})
}

func TestMonitorsShareTheirLines(t *testing.T) {
	testWithBudget(t, 8<<20, func(t *testing.T, n *budgetedNode) {
		n.clients(activity.MaxMonitors, "MONITOR")
		for i := range 300 {
			n.admin.do("SET", fmt.Sprint(i), strings.Repeat("v", 16<<10))
		}
		if n.budget.UsedBytes() < 1<<20 {
			t.Error("the monitors have no backlog")
		}
		n.wantDisconnections(0)
	})
}

func TestTrackingClientsShareTheirInvalidations(t *testing.T) {
	testWithBudget(t, 4<<20, func(t *testing.T, n *budgetedNode) {
		n.clients(50, "HELLO 3", "CLIENT TRACKING ON BCAST")
		report := wire.Written{Shard: 1, Term: 1}
		n.backend.Tracking().Report(1, []wire.Written{report}, 0)
		report.Index++
		for i := range 40 {
			report.Keys = fmt.Appendf(binary.AppendUvarint(report.Keys, 50_000), "%050000d", i)
		}
		n.backend.Tracking().Report(1, []wire.Written{report}, 0)
		if n.budget.UsedBytes() < 1<<20 {
			t.Error("the clients have no backlog")
		}
		n.wantDisconnections(0)
	})
}

func TestRaisedOutputLimitKeepsABusySubscriber(t *testing.T) {
	testWithBudget(t, 1<<30, func(t *testing.T, n *budgetedNode) {
		n.admin.do("CONFIG", "SET", "client-output-buffer-limit", "pubsub 512mb 0 0")
		busy := n.clients(1, "SUBSCRIBE news")[0]
		n.publish("news", 40, 1<<20)
		time.Sleep(2 * server.DefaultWriteTimeout) // virtual time
		wantMessages(busy, 40, 1<<20)
		if n.log.Len() > 0 {
			t.Errorf("a limit within the budget: got %s", &n.log)
		}
	})
}

func TestSubscriberThatLeavesRepliesUnreadIsClosed(t *testing.T) {
	testWithBudget(t, 1<<30, func(t *testing.T, n *budgetedNode) {
		hung := n.clients(1, "SUBSCRIBE news")[0]
		n.publish("news", 4, 1<<20)
		hung.send(encode("PING"))
		time.Sleep(2 * server.DefaultWriteTimeout) // virtual time
		if got := n.publish("news", 1, 1); got != ":0" {
			t.Errorf("got %s receivers, want none", got)
		}
	})
}

func TestSoftOutputLimit(t *testing.T) {
	const size = 1 << 20
	testWithBudget(t, 1<<30, func(t *testing.T, n *budgetedNode) {
		n.admin.do("CONFIG", "SET", "client-output-buffer-limit", "pubsub 1gb 500kb 10")
		recovering := n.clients(2, "SUBSCRIBE news")[0]
		n.publish("news", 4, size)
		time.Sleep(9 * time.Second) // virtual time
		n.publish("news", 1, size)
		n.wantDisconnections(0)
		wantMessages(recovering, 5, size)
		time.Sleep(2 * time.Second) // virtual time
		n.publish("news", 1, size)
		wantMessages(recovering, 1, size)
		n.wantDisconnections(1)
	})
}

func TestOutputLimitParameter(t *testing.T) {
	const name = "client-output-buffer-limit"
	testWithBudget(t, 64<<20, func(t *testing.T, n *budgetedNode) {
		for value, want := range map[string]string{
			"pubsub 1mb 0": "Wrong number", "master 0 0 0": "Invalid client class",
			"normal 1mb 0 0 pubsub x 0 0": "Error in hard", "pubsub 0 0 -1": "Error in hard",
			"PUBSUB 512mb 1k 5 replica 1 2 3": "+OK",
		} {
			if got := n.admin.do("CONFIG", "SET", name, value); !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s", value, got, want)
			}
		}
		runSteps(t, n.admin, []step{
			{"CONFIG GET " + name, `["` + name + `" "normal 0 0 0 slave 1 2 3 pubsub 536870912 1000 5"]`},
		})
		if log := n.log.String(); strings.Count(log, "capped by the node's memory") != 1 {
			t.Errorf("got the log %q, want one warning", log)
		}
	})
}

func TestBacklogsYieldWhenMemoryIsShort(t *testing.T) {
	const budgetBytes, messageBytes = 8 << 20, 1 << 20
	testWithBudget(t, budgetBytes, func(t *testing.T, n *budgetedNode) {
		n.clients(1, "SUBSCRIBE news")
		n.publish("news", 4, messageBytes)
		n.wantDisconnections(0)
		n.memory.Observe(n.memory.Attainable() + 1)
		n.publish("news", 1, messageBytes)
		n.wantDisconnections(1)
	})
}
