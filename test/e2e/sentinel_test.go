package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/test/harness"
)

// askMaster returns the address that a node's sentinel names.
func askMaster(t *testing.T, n *localcluster.Node) (string, error) {
	conn := harness.Dial(t, n.Sentinel)
	defer conn.Close()
	reply, err := conn.Do(t.Context(), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(reply.Elems[0].Text(), reply.Elems[1].Text()), nil
}

// awaitMaster waits until the sentinels of some nodes name the same one of these nodes, and returns it.
func awaitMaster(t *testing.T, nodes ...*localcluster.Node) (master *localcluster.Node) {
	t.Helper()
	harness.Eventually(t, func() error {
		votes := map[string]int{}
		for _, n := range nodes {
			address, err := askMaster(t, n)
			if err != nil {
				return err
			}
			votes[address]++
		}
		for _, master = range nodes {
			if votes[master.Plain] == len(nodes) {
				return nil
			}
		}
		return fmt.Errorf("the sentinels name %v", votes)
	})
	return master
}

func allBut(c *localcluster.Cluster, but *localcluster.Node) (others []*localcluster.Node) {
	for _, n := range c.Nodes {
		if n != but {
			others = append(others, n)
		}
	}
	return others
}

// wantClosed checks that the server closes a connection without another reply.
func wantClosed(t *testing.T, what string, conn *client.Conn) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	reply, err := conn.Receive(ctx)
	if _, answered := errors.AsType[*client.ReplyError](err); err == nil || answered || ctx.Err() != nil {
		t.Errorf("%s: got %v, %v, want the end of the connection", what, reply, err)
	}
}

// blockAt returns a connection that waits in a blocking command.
func blockAt(t *testing.T, n *localcluster.Node, args ...any) *client.Conn {
	t.Helper()
	conn := harness.Dial(t, n.Plain)
	harness.Do(t, conn, "PING")
	if err := errors.Join(conn.Send(args...), conn.Flush(t.Context())); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestSentinelMasterMoves(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 4, Shards: 4, Sentinel: true, Gated: []int{1, 2, 3, 4}})
	master := awaitMaster(t, c.Nodes...)
	harness.Eventually(t, func() error { // an overloaded cluster may refuse at first
		_, err := harness.Dial(t, master.Sentinel).Do(t.Context(), "SENTINEL", "FAILOVER", "mymaster")
		return err
	})
	master = awaitMaster(t, allBut(c, master)...)
	harness.WantTold(t, "status", harness.RunKatakv(t, "status", "--addr", master.HTTP).Stdout, "Sentinel master: n")

	awaitMaster(t, c.Nodes...)
	idle := harness.Dial(t, master.Plain)
	if err := master.Cut(); err != nil {
		t.Fatal(err)
	}
	awaitMaster(t, allBut(c, master)...)
	harness.Eventually(t, func() error {
		if address, err := askMaster(t, master); err == nil {
			return fmt.Errorf("the partitioned sentinel names %s", address)
		}
		return nil
	})
	harness.Eventually(t, func() error {
		if _, err := idle.Do(t.Context(), "PING"); err == nil {
			return errors.New("the partitioned node keeps its client")
		}
		return nil
	})
	if err := master.Heal(); err != nil {
		t.Fatal(err)
	}
	harness.Settled(t, c.Nodes[0])

	master = awaitMaster(t, c.Nodes...)
	harness.Change(t, c, "drain", fmt.Sprint("n", master.ID))
	awaitMaster(t, allBut(c, master)...)
}

// A manual failover skips a node that has just hung, and the former master sends its clients to the new one.
func TestSentinelFailoverSkipsAHungNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3, Sentinel: true})
	harness.Change(t, c, "set", "hold=true")
	master := awaitMaster(t, c.Nodes...)
	harness.WaitForLog(t, master, "sentinel-watchdog") // it knows that it has Sentinel clients
	blocked, others := blockAt(t, master, "BLPOP", "queue", 0), allBut(c, master)
	hung, healthy := others[1], others[0]
	for _, s := range harness.View(t, master).Shards[1:] { // the node with the most leaders is the first choice
		setLeader(t, master, s.ID, hung)
	}
	if err := hung.Pause(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = hung.Resume() }()
	harness.Eventually(t, func() error { // on an overloaded machine a failover can fail, or happen by itself
		if got, err := askMaster(t, master); err != nil || got == healthy.Plain {
			return err
		}
		_, err := harness.Dial(t, master.Sentinel).Do(t.Context(), "SENTINEL", "FAILOVER", "mymaster")
		if got, _ := askMaster(t, master); err == nil && got == hung.Plain {
			t.Fatalf("got the hung node as master, want %s", healthy.Plain)
		}
		return errors.Join(err, errors.New("the master has not moved"))
	})
	wantClosed(t, "a client of the former master", blocked)
}

// setLeader moves the leader of a shard to a node, and waits until asked knows it.
func setLeader(t *testing.T, asked *localcluster.Node, shard katakv.ShardID, to *localcluster.Node) {
	t.Helper()
	id := katakv.NodeID(to.ID)
	harness.Eventually(t, func() error {
		_, err := adminapi.Change(t.Context(), asked.HTTP, placement.Change{SetLeader: &placement.SetLeader{Shard: shard, Node: id}}, true)
		for _, s := range harness.View(t, asked).Shards {
			if s.ID == shard && s.Leader != id {
				return errors.Join(err, fmt.Errorf("%v leads %v, want %v", s.Leader, shard, id))
			}
		}
		return err
	})
}

func TestEvictionHistorySurvivesALeaderMove(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1})
	harness.Change(t, c, "set", "hold=true")
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "CONFIG", "SET", "maxmemory", "10mb", "maxmemory-policy", "allkeys-lfu")
	harness.Do(t, conn, "SET", "hot", "v")
	hasFrequency := func(least int64) error {
		got, err := conn.Do(t.Context(), "OBJECT", "FREQ", "hot")
		if err == nil && got.Int < least {
			err = fmt.Errorf("got frequency %d, want at least %d", got.Int, least)
		}
		return err
	}
	harness.Eventually(t, func() error {
		_, err := conn.Do(t.Context(), append([]any{"TOUCH"}, slices.Repeat([]any{"hot"}, 1000)...)...)
		return errors.Join(err, hasFrequency(20))
	})
	for _, n := range c.Nodes {
		setLeader(t, n, 1, n)
		harness.Eventually(t, func() error { return hasFrequency(10) }) // a key without history has 5
	}
}

func TestDrainedNodeHandsOffClients(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 4, Shards: 3})
	n := c.Nodes[3]
	awaitStatus := func(path string, want int) {
		harness.Eventually(t, func() error {
			got, err := harness.HTTPDo("GET", n.HTTP, path, nil)
			if err == nil && got.Status != want {
				err = fmt.Errorf("%s: got %d, want %d", path, got.Status, want)
			}
			return err
		})
	}
	blocked := blockAt(t, n, "BLPOP", "queue", 0)
	harness.Change(t, c, "drain", "n4", "--wait")
	awaitStatus("/readyz", 503)
	awaitStatus("/healthz", 200)
	wantClosed(t, "a client of the drained node", blocked)
	harness.WaitForLog(t, n, "this node is drained")

	blocked = blockAt(t, n, "BLPOP", "queue", 0)
	harness.Change(t, c, "undrain", "n4", "--wait")
	awaitStatus("/readyz", 200)
	harness.Change(t, c, "drain", "n4", "--wait")
	wantClosed(t, "a client after the second drain", blocked)
}

func TestSentinelAuthentication(t *testing.T) {
	t.Parallel()
	for required, anonymous := range map[bool]string{false: "", true: "NOAUTH"} {
		args := []string{"--sentinel-master-name", "shop", fmt.Sprint("--sentinel-auth=", required)}
		n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Sentinel: true, ServeArgs: args}).Nodes[0]
		admin, conn := harness.Dial(t, n.Plain), harness.Dial(t, n.Sentinel)
		harness.Do(t, admin, "ACL", "SETUSER", "app", "on", ">app-secret", "+sentinel|master")
		harness.Do(t, admin, "CONFIG", "SET", "requirepass", "secret")
		for _, step := range [][2]string{
			{"SENTINEL MASTER shop", anonymous},
			{"HELLO 2", anonymous},
			{"SENTINEL FAILOVER shop", "NOAUTH"},
			{"AUTH wrong", "WRONGPASS"},
			{"HELLO 2 AUTH app app-secret", ""},
			{"SENTINEL MASTER shop", ""},
			{"SENTINEL MASTER mymaster", "ERR No such master"},
			{"SENTINEL FAILOVER shop", "NOPERM"},
			{"SENTINEL MASTERS", strings.Replace(anonymous, "NOAUTH", "NOPERM", 1)},
			{"PING " + strings.Repeat("x", 20<<10), "ERR"},
			{"SUBSCRIBE " + strings.Repeat("x", 200), "ERR a client of the Sentinel port may have"},
			{"AUTH secret", ""},
			{"SENTINEL FAILOVER shop", "NOGOODSLAVE"},
		} {
			var words []any
			for word := range strings.FieldsSeq(step[0]) {
				words = append(words, word)
			}
			if _, err := conn.Do(t.Context(), words...); (err == nil) != (step[1] == "") || !strings.Contains(fmt.Sprint(err), step[1]) {
				t.Errorf("sentinel-auth=%v, %.40s: got %v, want %q", required, step[0], err, step[1])
			}
		}
	}
}

func TestShutdownClosesBlockedClients(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3})
	n, blocked := c.Nodes[0], map[string]*client.Conn{}
	local, remote := keyLedBy(t, c, 1, "a"), keyLedBy(t, c, 2, "b")
	for _, args := range [][]any{
		{"BLPOP", local, 0},
		{"BLPOP", remote, 0},
		{"BRPOP", local, remote, 600},
		{"BLMOVE", remote, local, "LEFT", "LEFT", 0},
		{"XREAD", "BLOCK", 0, "STREAMS", "s", "$"},
		{"XREAD", "BLOCK", 0, "STREAMS", "s", "t", "$", "$"},
	} {
		blocked[fmt.Sprint(args)] = blockAt(t, n, args...)
	}
	observer := harness.Dial(t, n.Plain)
	harness.Eventually(t, func() error {
		if info := harness.Do(t, observer, "INFO", "clients").Text(); !strings.Contains(info, fmt.Sprint("blocked_clients:", len(blocked))) {
			return errors.New(info)
		}
		return nil
	})
	if err := n.Terminate(); err != nil {
		t.Fatal(err)
	}
	for what, conn := range blocked {
		wantClosed(t, what, conn)
	}
	other := harness.Dial(t, c.Nodes[1].Plain)
	harness.Do(t, other, "RPUSH", remote, "job")
	if got := harness.Do(t, other, "LLEN", remote).Int; got != 1 {
		t.Errorf("got %d elements, want 1: a closed connection has taken it", got)
	}
}

func TestShutdownDelay(t *testing.T) {
	t.Parallel()
	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, ServeArgs: []string{"--shutdown-delay", "10m"}}).Nodes[0]
	ended := make(chan error)
	go func() { ended <- n.Terminate() }()
	harness.Eventually(t, func() error {
		if r := harness.RunKatakv(t, "health", "--ready", "--addr", n.HTTP); !strings.Contains(r.Stdout+r.Stderr, "shutting down") {
			return fmt.Errorf("health --ready: %+v", r)
		}
		return nil
	})
	harness.Do(t, harness.Dial(t, n.Plain), "SET", "still", "served")
	if err := errors.Join(n.Kill(), <-ended); err != nil {
		t.Fatal(err)
	}
}

func TestLeadersFollowThePlainPort(t *testing.T) {
	t.Parallel()
	const shards = 3
	c := harness.Start(t, localcluster.Options{Shards: shards})
	n := c.Nodes[1]
	ctx, stop := context.WithCancel(t.Context())
	conn, stopped := harness.Dial(t, n.Plain), make(chan struct{})
	defer func() { stop(); <-stopped }()
	go func() {
		defer close(stopped)
		for ctx.Err() == nil {
			for i := range 200 {
				_ = conn.Send("GET", i) // a broken connection shows below: the leaders stay
			}
			for _ = conn.Flush(ctx); conn.Pending() > 0 && conn.Err() == nil && ctx.Err() == nil; {
				_, _ = conn.Receive(ctx)
			}
			time.Sleep(10 * time.Millisecond) // real time: paces the load
		}
	}()
	awaitLeads := func(want int) {
		harness.Eventually(t, func() error {
			got := 0
			for _, s := range harness.View(t, n).Shards[1:] {
				if int(s.Leader) == n.ID {
					got++
				}
			}
			if got != want {
				return fmt.Errorf("n2 leads %d shards, want %d", got, want)
			}
			return nil
		})
	}
	awaitLeads(shards)
	harness.WantTold(t, "status", harness.RunKatakv(t, "status", "--addr", n.HTTP).Stdout, "Leaders are concentrated on n2")
	harness.Change(t, c, "set", "leader-placement=even")
	awaitLeads(1)
}
