package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
)

func TestInADatabase(t *testing.T) {
	n := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) {
		b.topo.Map.Settings.PlainDatabase0 = placement.DatabaseSingle
	})
	runSteps(t, connect(t, n.address()), []step{
		{"SET a single", "+OK"},
		{"KATA IN 0 SET a spread", "+OK"},
		{"KATA IN 3 KATA ONCE id SET a three", "+OK"},
		{"kata in 3 kata with default x GET a", "-ERR the session token is truncated or malformed: get a new one with KATA SESSION, or from the HTTP response to a request without one"},
		{"GET a", `"single"`},
		{"KATA IN 0 GET a", `"spread"`},
		{"KATA IN 3 MGET a b", `["three" nil]`},
		{"KATA IN 16 GET a", "-ERR DB index is out of range"},
		{"KATA IN x GET a", "-ERR DB index is out of range"},
		{"KATA IN 3 KATA IN 4 GET a", "-ERR KATA IN takes a command on keys or on a whole database, not 'KATA'"},
		{"KATA IN 3 PING", "-ERR KATA IN takes a command on keys or on a whole database, not 'PING'"},
		{"KATA IN 3 FUNCTION FLUSH", "-ERR KATA IN takes a command on keys or on a whole database, not 'FUNCTION'"},
		{"KATA IN 3 GET", "-ERR wrong number of arguments for 'get' command"},
		{"MULTI", "+OK"},
		{"KATA IN 3 GET a", "-ERR Command not allowed inside a transaction"},
		{"DISCARD", "+OK"},
		{"SELECT 3", "+OK"},
		{"GET a", `"three"`},
	})
}

// Behind KATA IN the cluster port has all databases, and whole ones.
func TestInADatabaseOnTheClusterPort(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 3)
	all := manyKeys(nodes[0].backend.store)
	c := connect(t, nodes[0].address())
	moved := 0
	for _, n := range nodes {
		got := connect(t, n.address()).do("KATA", "IN", "3", "MSET", "a", "1", "b", "2")
		if strings.HasPrefix(got, "-MOVED 2891 ") {
			moved++
		} else if got != "+OK" {
			t.Errorf("got %s", got)
		}
	}
	if moved != 2 {
		t.Errorf("%d nodes of 3 redirect", moved)
	}
	if got := c.do("KATA", "IN", "0", "DBSIZE"); got != ":1400" {
		t.Errorf("got %s of %d keys", got, len(all))
	}
	var found []string
	for cursor := "0"; ; {
		reply := c.value("KATA", "IN", "0", "SCAN", cursor, "MATCH", "key:*", "COUNT", "100")
		for _, key := range reply.Elems[1].Elems {
			found = append(found, string(key.Bytes))
		}
		if cursor = string(reply.Elems[0].Bytes); cursor == "0" {
			break
		}
	}
	if slices.Sort(found); len(found) != 700 || len(slices.Compact(found)) != 700 {
		t.Errorf("found %d keys", len(found))
	}
}

func TestTransactionAsOneCommand(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	runSteps(t, connect(t, n.address()), []step{
		{"SET a 1", "+OK"},
		{"KATA TRANSACTION a 1 a 11-0 2 INCR a 2 GET {a}b 2 INCR {a}b", `[:2 nil :1]`},
		{"KATA TRANSACTION a 1 a 11-0 2 INCR a", "nil"},
		{"KATA TRANSACTION a 1 a ABSENT 2 INCR a", "nil"},
		{"KATA ONCE id KATA TRANSACTION a 0 3 SET a x 2 INCR a", "[+OK -ERR value is not an integer or out of range]"},
		{"KATA TRANSACTION a 0 2 GET a", `["x"]`},
		{"KATA TRANSACTION a 0", "[]"},
		{"KATA IN 3 KATA TRANSACTION a 0 2 INCR a 2 INCR b", "[:1 :1]"},
		{"KATA TRANSACTION a 2 a ABSENT", "-ERR KATA TRANSACTION: the number of watched keys is wrong"},
		{"KATA TRANSACTION a 0 3 GET a", "-ERR KATA TRANSACTION: the number of arguments of command 1 is wrong"},
		{"KATA TRANSACTION a 0 1 PING", "-ERR KATA TRANSACTION takes commands that one shard executes, not 'PING'"},
		{"KATA TRANSACTION a 0 1 GET", "-ERR wrong number of arguments for 'get' command"},
		{"KATA TRANSACTION a 1 a x", `-ERR "x" is no revision, which looks like 4711-0`},
		{"KATA TRANSACTION a 1 a =x", "-ERR KATA TRANSACTION: a condition other than a revision or ABSENT needs ROLLBACK"},
		{"KATA TRANSACTION a ROLLBACK 1 a >=x", `-ERR >= needs a 64-bit integer, not "x"`},
		{"KATA TRANSACTION a ROLLBACK 2 a =x a absent", "-ROLLEDBACK condition 2 does not hold"},
		{"KATA TRANSACTION a rollback 0 3 SET a y 2 INCR a", "-ROLLEDBACK operation 2 failed (invalid): value is not an integer or out of range"},
		{"KATA TRANSACTION a ROLLBACK 0 3 SET a y 4 SET a y SIDEWAYS", "-ROLLEDBACK operation 2 failed (invalid): syntax error"},
		{"KATA TRANSACTION a ROLLBACK 1 a =x 2 GET a", `["x"]`},
	})
}

// Options that older nodes do not know wait until there are none.
func TestOptionsHaveLevels(t *testing.T) {
	n := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) { b.topo.Map.FeatureLevel = 16 })
	c := connect(t, n.address())
	for _, line := range []string{
		"BF.INSERT a ITEM x", "KATA TRANSACTION a 0 4 BF.INSERT a ITEM x",
		"KATA TRANSACTION a ROLLBACK 0 2 INCR a", "KATA SET a x IF =y", "KATA DEL a IF >=1",
	} {
		if got := c.do(strings.Fields(line)...); !strings.Contains(got, "needs feature level 17, but the cluster is at 16") {
			t.Errorf("%s: got %s", line, got)
		}
	}
}
