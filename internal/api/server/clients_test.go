package server_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/clusterinfo"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/memnet"
)

// linkedNodes are the plain ports of two nodes that can ask each other. They must run in a synctest bubble.
type linkedNodes struct {
	t     *testing.T
	nodes [2]fakeNode
	hubs  [2]*activity.Hub
	// cut drops all messages.
	cut atomic.Bool
}

type linkedBackend struct {
	*fakeBackend
	peer katakv.NodeID
}

func (b linkedBackend) Peers() []clusterinfo.Peer { return []clusterinfo.Peer{{Node: b.peer}} }

func startLinked(t *testing.T) *linkedNodes {
	l, m := &linkedNodes{t: t}, fakeMap([]string{"a:1", "b:1"}, 1)
	for i := range l.nodes {
		self, peer := katakv.NodeID(i+1), katakv.NodeID(2-i)
		send := func(to katakv.NodeID, message wire.Message) bool {
			if !l.cut.Load() {
				l.hubs[to-1].Receive(self, message.(*wire.Activity))
			}
			return true
		}
		l.nodes[i] = startNodeOn(t, memnet.Listen(), router.Forward, func(c *server.Config, b *fakeBackend) {
			b.topo = router.NewTopology(self, m, noLeader)
			l.hubs[i] = activity.New(activity.Config{Shards: b, Send: send})
			c.Backend, c.Activity = linkedBackend{b, peer}, l.hubs[i]
		})
	}
	return l
}

// connect returns a named RESP3 client of node 1 or 2, and its id.
func (l *linkedNodes) connect(node int, name string) (c *testClient, id string) {
	c = connect(l.t, l.nodes[node-1].address())
	c.do("HELLO", "3", "SETNAME", name)
	return c, c.do("CLIENT", "ID")[1:]
}

func wantNames(t *testing.T, c *testClient, options, want string) {
	t.Helper()
	var names []string
	for line := range strings.Lines(string(c.value(strings.Fields("CLIENT LIST " + options)...).Bytes)) {
		fields, _ := fieldsOf(line)
		names = append(names, fields["name"])
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		t.Errorf("CLIENT LIST %s: got %q, want %q", options, got, want)
	}
}

func (c *testClient) wantNext(want string) {
	c.t.Helper()
	if got := c.next(); got != want {
		c.t.Fatalf("got %s, want %s", got, want)
	}
}

func (c *testClient) wantClosed() {
	c.t.Helper()
	if v, err := c.receive(); err == nil || isTimeout(err) {
		c.t.Fatalf("got %s and error %v, want a closed connection", show(v), err)
	}
}

func TestClientsOfAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLinked(t)
		a, idA := l.connect(1, "a")
		b, idB := l.connect(2, "b")
		c, _ := l.connect(2, "c")
		d, _ := l.connect(2, "d")
		d.do("SUBSCRIBE", "news")
		for options, want := range map[string]string{
			"": "a b c d", "TYPE pubsub": "d", "ID " + idA + " " + idB: "a b",
			"NODE MYSELF": "a", "NODE n2": "b c d", "NODE 2 TYPE normal": "b c", "NODE 1 ID " + idB: "",
		} {
			wantNames(t, a, options, want)
		}
		runSteps(t, a, []step{
			{"CLIENT LIST NODE 3", "-ERR No such node '3': use MYSELF, or an id from `katakv status`"},
			{"CLIENT KILL TYPE pubsub NODE MYSELF", ":0"},
			{"CLIENT KILL TYPE pubsub", ":1"},
			{"CLIENT KILL ID " + idB, ":1"},
		})
		d.wantClosed()
		b.wantClosed()
		if got := a.do("CLIENT", "KILL", "ADDR", ""); got != ":0" {
			t.Errorf("an empty address: got %s, want :0", got)
		}
		synctest.Wait() // the goroutines of closed connections unregister them
		l.cut.Store(true)
		wantNames(t, c, "", "c")
	})
}

func TestKillReportsASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLinked(t)
		a, idA := l.connect(1, "a")
		b, _ := l.connect(2, "b")
		runSteps(t, a, []step{{"CLIENT KILL " + b.conn.LocalAddr().String(), "+OK"}})
		b.wantClosed()
		l.cut.Store(true)
		runSteps(t, a, []step{
			{"CLIENT KILL TYPE normal", "-UNKNOWN nodes [n2] have not answered, so their clients may be unaffected: retry"},
			{"CLIENT UNBLOCK " + idA, ":0"},
		})
	})
}

func TestConfigSetReachesOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := startLinked(t)
		a, _ := l.connect(1, "a")
		b := connect(t, l.nodes[1].address())
		runSteps(t, a, []step{{"CONFIG SET slowlog-max-len 7", "+OK"}})
		runSteps(t, b, []step{{"CONFIG GET slowlog-max-len", `["slowlog-max-len" "7"]`}})
		l.cut.Store(true)
		runSteps(t, a, []step{
			{"CONFIG SET slowlog-max-len 8", "-UNKNOWN CONFIG SET has changed some nodes, but not n2: it does not answer: retry"},
		})
	})
}

// redirected returns a client of node 1 that redirects to one of node 2. The fake leaders report no writes, so each
// read is invalidated at once.
func (l *linkedNodes) redirected() (reader, target *testClient, targetID string) {
	reader, _ = l.connect(1, "reader")
	target, targetID = l.connect(2, "target")
	runSteps(l.t, reader, []step{{"CLIENT TRACKING ON REDIRECT " + targetID, "+OK"}})
	synctest.Wait() // until an idle target has its queue, it gets an invalidation of all keys
	runSteps(l.t, reader, []step{{"GET a", "nil"}})
	target.wantNext(`>"invalidate" ["a"]`)
	synctest.Wait() // for the acknowledgment, which a test could otherwise drop
	return reader, target, targetID
}

const invalidateAll = `>"invalidate" nil`

func TestRedirectToAnotherNode(t *testing.T) {
	for name, test := range map[string]func(t *testing.T, l *linkedNodes, reader, target *testClient, targetID string){
		"idle and then off": func(t *testing.T, _ *linkedNodes, reader, target *testClient, _ string) {
			time.Sleep(20 * time.Second)
			runSteps(t, reader, []step{{"GET b", "nil"}, {"CLIENT TRACKING OFF", "+OK"}})
			target.wantNext(`>"invalidate" ["b"]`)
			time.Sleep(20 * time.Second)
			runSteps(t, target, []step{{"PING", "+PONG"}})
		},
		"the target closes": func(_ *testing.T, _ *linkedNodes, reader, target *testClient, targetID string) {
			_ = target.conn.Close()
			reader.wantNext(fmt.Sprintf(`>"tracking-redir-broken" :%s`, targetID))
		},
		"the reader's node stops": func(_ *testing.T, l *linkedNodes, _, target *testClient, _ string) {
			l.nodes[0].Stop()
			target.wantNext(invalidateAll)
		},
		"a batch is lost": func(t *testing.T, l *linkedNodes, reader, target *testClient, _ string) {
			l.cut.Store(true)
			runSteps(t, reader, []step{{"GET b", "nil"}})
			synctest.Wait()
			l.cut.Store(false)
			target.wantNext(invalidateAll)
			runSteps(t, reader, []step{{"GET c", "nil"}})
			target.wantNext(`>"invalidate" ["c"]`)
		},
		"a partition": func(t *testing.T, l *linkedNodes, reader, target *testClient, _ string) {
			l.cut.Store(true)
			target.wantNext(invalidateAll)
			if n := l.nodes[0].Connections(); n != 0 {
				t.Errorf("%d tracking connections can still read after the last invalidation", n)
			}
			reader.wantClosed()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startLinked(t)
				reader, target, targetID := l.redirected()
				test(t, l, reader, target, targetID)
			})
		})
	}
}
