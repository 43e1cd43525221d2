package server_test

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
)

// coverage counts how often each slot is named by CLUSTER SLOTS.
func coverage(reply resp.Value) (covered [katakv.SlotCount]int) {
	for _, entry := range reply.Elems {
		for slot := entry.Elems[0].Int; slot <= entry.Elems[1].Int; slot++ {
			covered[slot]++
		}
	}
	return covered
}

func TestClusterSlotsCoverEverySlotOnce(t *testing.T) {
	for _, shards := range []int{1, 3, 7, 48} {
		nodes := startCluster(t, router.Redirect, shards)
		for _, n := range nodes {
			reply := connect(t, n.address()).value("CLUSTER", "SLOTS")
			for slot, times := range coverage(reply) {
				if times != 1 {
					t.Fatalf("%d shards: slot %d is named %d times", shards, slot, times)
				}
			}
			if shards < 3 { // see TestNodeThatLeadsNothing
				continue
			}
			for i, entry := range reply.Elems[3:] {
				if len(entry.Elems) != 5 {
					t.Fatalf("%d shards: entry %s has %d nodes, want 3", shards, show(entry), len(entry.Elems)-2)
				}
				checkSlotsNode(t, entry.Elems[2], nodes[i%3].address())
			}
		}
	}
}

// TestLeadersAreMastersToClients reads CLUSTER SLOTS as clients do that keep for each node the role in which they met it.
func TestLeadersAreMastersToClients(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 48)
	reply := connect(t, nodes[1].address()).value("CLUSTER", "SLOTS")
	masters := map[string]bool{}
	for _, entry := range reply.Elems {
		for i, node := range entry.Elems[2:] {
			if id := string(node.Elems[2].Bytes); i == 0 {
				masters[id] = true
			} else if !masters[id] {
				t.Fatalf("%s follows before it leads: clients take it for a replica", show(node))
			}
		}
	}
	if len(masters) != 3 {
		t.Errorf("%d masters, want 3", len(masters))
	}
	c := connect(t, nodes[1].address())
	c.do("CLIENT", "SETINFO", "LIB-NAME", "node-redis")
	for _, entry := range c.value("CLUSTER", "SLOTS").Elems {
		if len(entry.Elems) != 3 {
			t.Fatalf("node-redis is told of followers: %s", show(entry))
		}
	}
}

// TestMastersHaveAsManyReplicasForEachSlot: redis-py goes through the nodes of a slot in turn, with one place for each master. Where a slot of that
// master has fewer, it fails.
func TestMastersHaveAsManyReplicasForEachSlot(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 7)
	b := nodes[0].backend
	fewer := *b.Topology().Map
	fewer.Shards = slices.Clone(fewer.Shards)
	for i := range fewer.Shards {
		if s := &fewer.Shards[i]; s.ID%3 == 0 { // as while replicas move
			s.Replicas = slices.DeleteFunc(slices.Clone(s.Replicas), func(r placement.Replica) bool { return r.Node == 3 })
		}
	}
	all := b.Topology()
	for _, topology := range []*router.Topology{all, router.NewTopology(1, &fewer, func(s katakv.ShardID) katakv.NodeID { return katakv.NodeID(1 + s%2) })} {
		b.setTopology(topology)
		counts := map[string]int{}
		for _, entry := range connect(t, nodes[0].address()).value("CLUSTER", "SLOTS").Elems {
			master, count := string(entry.Elems[2].Elems[2].Bytes), len(entry.Elems)-2
			if before := counts[master]; before != 0 && before != count {
				t.Errorf("%s has %d nodes for some slots, and %d for others", master, before, count)
			}
			counts[master] = count
		}
	}
}

// TestSilentNode: clients are not sent to a follower that does not answer, and see which node it is.
func TestSilentNode(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 6)
	b := nodes[0].backend
	b.setTopology(router.NewTopology(1, b.Topology().Map, func(s katakv.ShardID) katakv.NodeID { return katakv.NodeID(1 + s%2) }))
	b.suspect(3)
	c := connect(t, nodes[0].address())
	id := string(connect(t, nodes[2].address()).value("CLUSTER", "MYID").Bytes)
	if got := c.do("CLUSTER", "SLOTS"); strings.Contains(got, id) {
		t.Errorf("CLUSTER SLOTS names it: %s", got)
	}
	line := fmt.Sprintf("%s %s@17002 master,fail? - 0 0 3 disconnected\n", id, nodes[2].address())
	if got := string(c.value("CLUSTER", "NODES").Bytes); !strings.Contains(got, line) {
		t.Errorf("got %q, want %q", got, line)
	}
	if got := c.do("CLUSTER", "SHARDS"); strings.Count(got, `"health" "fail"`) != 3 || strings.Count(got, `"health" "online"`) != 4 {
		t.Errorf("got %s", got)
	}
	if got := string(c.value("INFO", "replication").Bytes); !strings.Contains(got, "connected_slaves:1\r\n") {
		t.Errorf("got %q", got)
	}
	if got := c.do("ROLE"); strings.Contains(got, nodes[2].address()[len("127.0.0.1:"):]) {
		t.Errorf("got %s", got)
	}
}

func checkSlotsNode(t *testing.T, node resp.Value, address string) {
	t.Helper()
	got := net.JoinHostPort(string(node.Elems[0].Bytes), fmt.Sprint(node.Elems[1].Int))
	if got != address || len(node.Elems[2].Bytes) != 40 {
		t.Errorf("got node %s, want 40 hex digits at %s", show(node), address)
	}
}

func TestClusterNodes(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 6)
	ids := map[string]bool{}
	for i, n := range nodes {
		c := connect(t, n.address())
		id := string(c.value("CLUSTER", "MYID").Bytes)
		ids[id] = true
		lines := strings.Split(strings.TrimSuffix(string(c.value("CLUSTER", "NODES").Bytes), "\n"), "\n")
		if len(lines) != 3 {
			t.Fatalf("got %q", lines)
		}
		want := fmt.Sprintf("%s %s@%d myself,master - 0 0 3 connected %s",
			id, n.address(), 17000+i, []string{"0-2730 8192-10922", "2731-5460 10923-13652", "5461-8191 13653-16383"}[i])
		if lines[i] != want {
			t.Errorf("\n got %s\nwant %s", lines[i], want)
		}
	}
	if len(ids) != 3 {
		t.Errorf("ids are not distinct: %v", ids)
	}
}

// TestNodeThatLeadsNothing shows it as the master of its anchor, and the others' slots joined where they touch.
func TestNodeThatLeadsNothing(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 4)
	b := nodes[0].backend
	b.setTopology(router.NewTopology(1, b.Topology().Map, func(s katakv.ShardID) katakv.NodeID {
		if s <= 2 {
			return 1
		}
		return 2
	}))
	c := connect(t, nodes[0].address())
	text := string(c.value("CLUSTER", "NODES").Bytes)
	var slots []string
	for line := range strings.Lines(text) {
		_, after, _ := strings.Cut(strings.TrimSpace(line), "connected")
		slots = append(slots, after)
	}
	if got := fmt.Sprintf("%q", slots); got != `[" 0-2 4-8191" " 8192-16383" " 3"]` {
		t.Errorf("got %s in\n%s", got, text)
	}
	info := c.do("CLUSTER", "INFO")
	for _, want := range []string{"cluster_state:ok", "cluster_slots_assigned:16384", "cluster_known_nodes:3", "cluster_size:3"} {
		if !strings.Contains(info, want) {
			t.Errorf("got %s, want %s", info, want)
		}
	}
	b.suspect(3)
	if info = c.do("CLUSTER", "INFO"); !strings.Contains(info, "cluster_size:2") {
		t.Errorf("got %s, want no slot for an unreachable node", info)
	}
	b.mu.Lock()
	b.down = []katakv.ShardID{1}
	b.mu.Unlock()
	info = c.do("CLUSTER", "INFO")
	for _, want := range []string{"cluster_state:fail", "cluster_slots_assigned:16384", "cluster_slots_ok:12288", "cluster_slots_fail:4096"} {
		if !strings.Contains(info, want) {
			t.Errorf("while a shard takes no writes: got %s, want %s", info, want)
		}
	}
}

func TestClusterShards(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 6)
	c := connect(t, nodes[1].address())
	c.do("HELLO", "3")
	reply := c.value("CLUSTER", "SHARDS")
	if len(reply.Elems) != 3 {
		t.Fatalf("got %s", show(reply))
	}
	got := show(reply.Elems[0])
	host, port, _ := net.SplitHostPort(nodes[0].address())
	want := fmt.Sprintf(`{"slots": [:0 :2730 :8192 :10922] "nodes": [{"id": "%s" "port": :%s "ip": "%s" "endpoint": "%s"`+
		` "role": "master" "replication-offset": :0 "health": "online"} {`,
		connect(t, nodes[0].address()).value("CLUSTER", "MYID").Bytes, port, host, host)
	if !strings.HasPrefix(got, want) || strings.Count(got, `"replica"`) != 2 {
		t.Errorf("\n got %s\nwant %s...", got, want)
	}
	story := fmt.Sprintf("role:master\r\nconnected_slaves:2\r\nslave0:ip=%s,port=%s,state=online,", host, port)
	if got := string(c.value("INFO", "replication").Bytes); !strings.Contains(got, story) {
		t.Errorf("INFO tells another story: got %q, want %q", got, story)
	}
	if got := c.do("ROLE"); !strings.HasPrefix(got, fmt.Sprintf(`["master" :0 [["%s" "%s" "0"] [`, host, port)) {
		t.Errorf("ROLE tells another story: %s", got)
	}
}

// TestHostnames shows an advertised name as endpoint and as metadata.
func TestHostnames(t *testing.T) {
	n := startNode(t, router.Redirect, func(_ *server.Config, b *fakeBackend) {
		b.topo = router.NewTopology(1, fakeMap([]string{"kata-1.example:6379"}, 1), noLeader)
	})
	c := connect(t, n.address())
	if got := c.do("CLUSTER", "NODES"); !strings.Contains(got, " kata-1.example:6379@17000,kata-1.example myself,master ") {
		t.Errorf("got %s", got)
	}
	c.do("HELLO", "3")
	got := c.do("CLUSTER", "SLOTS")
	if !strings.Contains(got, `["kata-1.example" :6379 "`) || !strings.Contains(got, `{"hostname": "kata-1.example"}`) {
		t.Errorf("got %s", got)
	}
	if got := c.do("CLUSTER", "SHARDS"); !strings.Contains(got, `"endpoint": "kata-1.example" "hostname": "kata-1.example"`) {
		t.Errorf("got %s", got)
	}
}

// TestPlainPortIsNoCluster checks that clients which look for a cluster find one server.
func TestPlainPortIsNoCluster(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	for _, sub := range []string{
		"INFO", "MYID", "MYSHARDID", "KEYSLOT k", "SLOTS", "SHARDS", "NODES", "LINKS", "REPLICAS x", "SLAVES x", "COUNT-FAILURE-REPORTS x", "HELP",
	} {
		got := c.do(append([]string{"CLUSTER"}, strings.Fields(sub)...)...)
		if got != "-ERR This instance has cluster support disabled: this is the plain port, the cluster port is "+n.address() {
			t.Errorf("CLUSTER %s: got %s", sub, got)
		}
	}
	ours := connect(t, n.address()) // as the Go client of earlier releases, on any port
	ours.do("KATA", "SESSION")
	if got := ours.do("CLUSTER", "INFO"); !strings.Contains(got, "cluster_current_epoch:") {
		t.Errorf("after KATA SESSION: CLUSTER INFO gives %s", got)
	}
	runSteps(t, c, []step{{"SET foo x", "+OK"}, {"CLUSTER COUNTKEYSINSLOT 12182", ":1"}, {"CLUSTER GETKEYSINSLOT 12182 9", `["foo"]`}})
	info := string(c.value("INFO").Bytes)
	for _, want := range []string{"redis_mode:standalone\r\n", "cluster_enabled:0\r\n", "role:master\r\n", "loading:0\r\n"} {
		if !strings.Contains(info, want) {
			t.Errorf("INFO lacks %q:\n%s", want, info)
		}
	}
	info = string(connect(t, startNode(t, router.Redirect, nil).address()).value("INFO").Bytes)
	if !strings.Contains(info, "redis_mode:cluster\r\n") || !strings.Contains(info, "cluster_enabled:1\r\n") {
		t.Errorf("the cluster port denies that it is one:\n%s", info)
	}
}

func TestInfoSections(t *testing.T) {
	n := startNode(t, router.Redirect, func(_ *server.Config, b *fakeBackend) {
		b.info = []monitoring.InfoSection{
			{Name: "Replication", Fields: []monitoring.InfoField{{Name: "connected_slaves", Value: "2"}}},
			{Name: "Shards", Fields: []monitoring.InfoField{{Name: "shards_led", Value: "16"}}},
		}
	})
	c := connect(t, n.address())
	if got, want := c.do("INFO", "replication", "SHARDS"),
		`"# Replication\r\nrole:master\r\nconnected_slaves:2\r\n\r\n# Shards\r\nshards_led:16\r\n"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := c.do("INFO", "nope"); got != `""` {
		t.Errorf("got %s", got)
	}
}

func TestConfigGet(t *testing.T) {
	n := startNode(t, router.Redirect, nil)
	c := connect(t, n.address())
	c.do("HELLO", "3")
	runSteps(t, c, []step{
		{"CONFIG GET maxmemory", `{"maxmemory": "0"}`},
		{"CONFIG GET append* SAVE", `{"appendfsync": "always" "appendonly": "yes" "SAVE": ""}`},
		{"CONFIG GET TIMEOUT time* timeout", `{"TIMEOUT": "0"}`},
		{"CONFIG GET proto-max-bulk-len", `{"proto-max-bulk-len": "1048576"}`},
		{"CONFIG GET nope [", `{}`},
	})
}

func TestCommandIntrospection(t *testing.T) {
	n := startNode(t, router.Redirect, nil)
	c := connect(t, n.address())
	const want = "*2\r\n$-1\r\n$-1\r\n" // not *-1, which is no null to every client
	c.send(encode("COMMAND", "INFO", "nope", "GET|x"))
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c.conn, got); err != nil || string(got) != want {
		t.Errorf("commands that do not exist: got %q, %v, want %q", got, err, want)
	}
	c.do("HELLO", "3")
	runSteps(t, c, []step{
		{"COMMAND INFO get nope", `[["get" :2 ~(+readonly +fast) :1 :1 :1 ~(+@read +@string +@fast) ~()` +
			` ~({"flags": ~(+RO +access) "begin_search": {"type": "index" "spec": {"index": :1}}` +
			` "find_keys": {"type": "range" "spec": {"lastkey": :0 "keystep": :1 "limit": :0}}}) ~()] nil]`},
		{"COMMAND INFO CONFIG|HELP", `[["config|help" :2 ~(+loading +stale) :0 :0 :0 ~(+@slow) ~() ~() ~()]]`},
		{"COMMAND GETKEYS MSET a 1 b 2", `["a" "b"]`},
		{"COMMAND GETKEYS GET a b", "-ERR Invalid number of arguments specified for command"},
		{"COMMAND GETKEYS PING x", "-ERR The command has no key arguments"},
		{"COMMAND GETKEYS CONFIG GET", "-ERR The command has no key arguments"},
		{"COMMAND GETKEYS CONFIG NOPE", "-ERR Invalid command specified"},
		{"COMMAND GETKEYS NOPE x", "-ERR Invalid command specified"},
		{"COMMAND LIST FILTERBY PATTERN G?TS*", `~("getset")`},
		{"COMMAND LIST FILTERBY PATTERN config|*", `~("config|get" "config|help" "config|resetstat" "config|set")`},
		{"COMMAND LIST FILTERBY ACLCAT nope", "~()"},
		{"COMMAND LIST FILTERBY MODULE json", "~()"},
		{"COMMAND LIST PATTERN get", "-ERR syntax error"},
		{"COMMAND DOCS nope", "{}"},
		{"COMMAND DOCS get", `{"get": {"summary": "Returns the value of a key." "since": "1.0.0" "group": "string" "complexity": "O(1)"` +
			` "arguments": [{"name": "key" "type": "string"}]}}`},
	})
	count := c.value("COMMAND", "COUNT").Int
	if got := len(c.value("COMMAND").Elems); int64(got) != count {
		t.Errorf("COMMAND has %d entries, COMMAND COUNT says %d", got, count)
	}
	if got := c.do("COMMAND", "LIST"); !strings.Contains(got, `"cluster|slots"`) || !strings.Contains(got, `"strlen"`) {
		t.Errorf("COMMAND LIST: got %s", got)
	}
}
