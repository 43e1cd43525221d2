package e2e

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// replayLines sends commands on a new connection, and returns the last reply or the first error.
func replayLines(t *testing.T, address string, lines ...string) (reply client.Value, err error) {
	conn := harness.Dial(t, address)
	defer conn.Close()
	for _, line := range lines {
		var words []any
		for word := range strings.FieldsSeq(line) {
			words = append(words, word)
		}
		if reply, err = conn.Do(t.Context(), words...); err != nil {
			break
		}
	}
	return reply, err
}

// fieldOf returns a value from a flat list of names and values.
func fieldOf(fields client.Value, name string) string {
	for pair := range slices.Chunk(fields.Elems, 2) {
		if pair[0].Text() == name {
			return pair[1].Text()
		}
	}
	return ""
}

// listedAddresses replays commands at a sentinel, and returns the addresses of the instances in the last reply.
func listedAddresses(t *testing.T, n *localcluster.Node, lines ...string) (addresses []string) {
	var reply client.Value
	harness.Eventually(t, func() (err error) {
		reply, err = replayLines(t, n.Sentinel, lines...)
		return err
	})
	for _, instance := range reply.Elems {
		addresses = append(addresses, net.JoinHostPort(fieldOf(instance, "ip"), fieldOf(instance, "port")))
	}
	return addresses
}

// awaitLettuce replays Lettuce's lookup in both protocols until it finds one of the nodes in want. Lettuce asks only
// the first sentinel that completes the handshake.
func awaitLettuce(t *testing.T, sentinels, want []*localcluster.Node) {
	t.Helper()
	for _, handshake := range []string{"HELLO 3", "PING"} {
		harness.Eventually(t, func() error {
			for _, n := range sentinels {
				if _, err := replayLines(t, n.Sentinel, handshake, "CLIENT SETINFO lib-name Lettuce"); err != nil {
					continue
				}
				got, err := askMaster(t, n)
				if err == nil && !slices.ContainsFunc(want, func(n *localcluster.Node) bool { return n.Plain == got }) {
					err = fmt.Errorf("got the wrong master %s", got)
				}
				return err
			}
			return errors.New("no sentinel completes the handshake")
		})
	}
}

func TestLettuceSkipsAnIsolatedSentinel(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1, Sentinel: true, Gated: []int{1, 2, 3}})
	noError(t, c.Nodes[0].Cut())
	harness.Eventually(t, func() error {
		if _, err := replayLines(t, c.Nodes[0].Sentinel, "SENTINEL CKQUORUM mymaster"); !strings.Contains(fmt.Sprint(err), "NOQUORUM") {
			return errors.Join(err, errors.New("want NOQUORUM"))
		}
		return nil
	})
	awaitLettuce(t, c.Nodes, c.Nodes[1:])
}

// multiplexer models how StackExchange.Redis chooses the connections over which it spreads writes round-robin.
type multiplexer struct {
	endpoints, selectable []string
}

// switchPrimary follows a lookup. An unknown master replaces the endpoints, and the first of them that reports to be a
// master is elected. Earlier connections take no part in that election, and stay selectable.
func (m *multiplexer) switchPrimary(t *testing.T, master *localcluster.Node) {
	if slices.Contains(m.endpoints, master.Plain) {
		return
	}
	m.endpoints = append([]string{master.Plain}, listedAddresses(t, master, "SENTINEL MASTERS", "INFO replication",
		"INFO server", "PING", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "SENTINEL REPLICAS mymaster")...)
	for _, address := range m.endpoints {
		harness.WantTold(t, "INFO", harness.Do(t, harness.Dial(t, address), "INFO", "replication").Text(), "role:master")
	}
	m.selectable = append(m.selectable, m.endpoints[0])
}

func TestStackExchangeKeepsWritesInOrder(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1, Sentinel: true})
	var m multiplexer
	first := awaitMaster(t, c.Nodes...)
	m.switchPrimary(t, first)
	noError(t, first.Terminate())
	m.switchPrimary(t, awaitMaster(t, allBut(c, first)...))
	noError(t, first.Start())
	harness.WaitReady(t, c)
	awaitMaster(t, c.Nodes...)

	harness.Eventually(t, func() error { // the former master may dismiss its clients once
		var conns []*client.Conn
		for _, address := range m.selectable {
			conns = append(conns, harness.Dial(t, address))
		}
		var errs []error
		for i := range 100 {
			errs = append(errs, conns[i%len(conns)].Send("RPUSH", "list", i))
		}
		for _, conn := range conns {
			errs = append(errs, conn.Flush(t.Context()))
		}
		var lengths []int64
		for i := range 100 {
			reply, err := conns[i%len(conns)].Receive(t.Context())
			lengths, errs = append(lengths, reply.Int), append(errs, err)
		}
		err := errors.Join(errs...)
		if err == nil && !slices.IsSorted(lengths) {
			t.Errorf("writes over %v were executed in the order %v", m.selectable, lengths)
		}
		return err
	})
	if got := listedAddresses(t, first, "SENTINEL MASTERS", "SENTINEL SLAVES mymaster"); len(got) != 0 {
		t.Errorf("another client: got the replicas %v, want none", got)
	}
}

func TestRestartedSentinelsListAPeerThatIsDown(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1, Sentinel: true})
	up, down := c.Nodes[:2], c.Nodes[2]
	for _, n := range up {
		harness.Eventually(t, func() error {
			stored, err := os.ReadFile(filepath.Join(n.Data, "MAP"))
			if err == nil && !strings.Contains(string(stored), down.Sentinel) {
				err = fmt.Errorf("the cluster map of n%d lacks %s", n.ID, down.Sentinel)
			}
			return err
		})
	}
	harness.KillAll(t, c)
	noError(t, up[0].Start(), up[1].Start())
	for _, n := range up {
		noError(t, n.WaitAnswering(t.Context()))
		if got := listedAddresses(t, n, "SENTINEL SENTINELS mymaster"); !slices.Contains(got, down.Sentinel) {
			t.Errorf("n%d: got the sentinels %v, want %s among them", n.ID, got, down.Sentinel)
		}
	}
}

// A client that lists the sentinels of both clusters follows a switchover.
func TestStandbyIsNotAMaster(t *testing.T) {
	t.Parallel()
	options := localcluster.Options{Nodes: 1, Shards: 1, Sentinel: true}
	a, b := harness.Start(t, options), harness.Start(t, options)
	harness.Change(t, a, "set", "feed=true")
	harness.Change(t, b, "set", "follow=katakv://"+a.Nodes[0].Plain)
	awaitRoles := func(primary, standby *localcluster.Node) {
		for address, want := range map[string]string{
			primary.Plain:   "master master",
			standby.Plain:   "replica slave " + primary.Plain + " connected",
			standby.Cluster: "replica slave " + primary.Plain + " connected",
		} {
			harness.Eventually(t, func() error {
				hello, helloErr := replayLines(t, address, "HELLO 2")
				role, err := replayLines(t, address, "ROLE")
				if err := errors.Join(helloErr, err); err != nil {
					return err
				}
				got := fieldOf(hello, "role") + " " + role.Elems[0].Text()
				if len(role.Elems) == 5 {
					got += fmt.Sprintf(" %s:%d %s", role.Elems[1].Text(), role.Elems[2].Int, role.Elems[3].Text())
				}
				if got != want {
					return fmt.Errorf("HELLO and ROLE: got %q, want %q", got, want)
				}
				return nil
			})
		}
		if got, err := askMaster(t, standby); err == nil {
			t.Errorf("the standby's sentinel names %s", got)
		}
		awaitLettuce(t, []*localcluster.Node{standby, primary}, []*localcluster.Node{primary})
	}
	awaitRoles(a.Nodes[0], b.Nodes[0])
	idle, subscriber := harness.Dial(t, a.Nodes[0].Plain), harness.Dial(t, a.Nodes[0].Sentinel)
	harness.Do(t, subscriber, "SUBSCRIBE", "+switch-master")
	harness.Change(t, b, "switchover")
	awaitRoles(b.Nodes[0], a.Nodes[0])
	for _, conn := range []*client.Conn{idle, subscriber} {
		harness.Eventually(t, func() error {
			if _, err := conn.Do(t.Context(), "PING"); err == nil {
				return errors.New("the former primary keeps a Sentinel client")
			}
			return nil
		})
	}
}
