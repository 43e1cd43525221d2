package server_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

func startAtomic(t *testing.T, mode router.Mode) fakeNode {
	return startNode(t, mode, func(_ *server.Config, b *fakeBackend) { b.topo.Map.FeatureLevel = katakv.MinFeatureLevel })
}

func TestTransactionOverSlots(t *testing.T) {
	n := startAtomic(t, router.Forward)
	c, other := connect(t, n.address()), connect(t, n.address())
	runSteps(t, c, []step{
		{"MSET a 1 b 2", "+OK"},
		{"KATA ONCE id MSETNX c 1 d 2", ":1"},
		{"KATA JOURNEY MSETNX e 1 f 2", `["reply" :1 "steps" [] "dropped" :0]`},
		{"WATCH a b missing", "+OK"},
		{"MULTI", "+OK"},
		{"INCR a", "+QUEUED"},
		{"PING", "+QUEUED"},
		{"MGET b a", "+QUEUED"},
		{"SELECT 3", "+QUEUED"},
		{"SET a 9", "+QUEUED"},
		{"EXEC", `[:2 +PONG ["2" "2"] +OK +OK]`},
		{"GET a", `"9"`},
		{"SELECT 0", "+OK"},
		{"WATCH a b", "+OK"},
	})
	runSteps(t, other, []step{{"SET b 5", "+OK"}})
	runSteps(t, c, []step{
		{"MULTI", "+OK"},
		{"SET a 7", "+QUEUED"},
		{"EXEC", "nil"},
		{"GET a", `"2"`},
		{"WATCH a b", "+OK"},
		{"MULTI", "+OK"},
		{"EXEC", "[]"},
		{"DEL a b", ":2"},
	})
}

// TestOneSlotNeedsNoCoordinator sends what a shard can execute alone.
func TestOneSlotNeedsNoCoordinator(t *testing.T) {
	n := startAtomic(t, router.Forward)
	c := connect(t, n.address())
	runSteps(t, c, []step{
		{"MSET {t}a 1 {t}b 2", "+OK"},
		{"DEL {t}a", ":1"},
		{"MGET a b", "[nil nil]"},
		{"EXISTS a b", ":0"},
		{"KATA EACH MSET a 1 b 2", "+OK"},
		{"KATA ONCE id KATA EACH DEL a b", ":2"},
		{"KATA EACH RENAME a b", "-ERR KATA EACH takes MSET, DEL, UNLINK, MGET, EXISTS or TOUCH, not 'RENAME'"},
		{"SELECT 1", "+OK"},
		{"WATCH a b", "+OK"},
		{"MULTI", "+OK"},
		{"MSET a 1 b 2", "+QUEUED"},
		{"EXEC", "[+OK]"},
	})
	if got := n.backend.spread.Load(); got != 0 {
		t.Errorf("%d transactions over several slots", got)
	}
}

// TestPipelineOverSlots sends commands on several slots in one pipeline. They share one transaction.
func TestPipelineOverSlots(t *testing.T) {
	n := startAtomic(t, router.Forward)
	c := connect(t, n.address())
	c.send("MSET a 0 b 0\r\nMSET a 1 b 2\r\nDEL a c\r\nSETNX c 2\r\nINCR e\r\nGET b\r\nGET c\r\n")
	for i, want := range []string{"+OK", "+OK", ":1", ":1", ":1", `"2"`, `"2"`} {
		if got := c.next(); got != want {
			t.Fatalf("reply %d is %s, want %s", i, got, want)
		}
	}
	if got := n.backend.spread.Load(); got != 1 {
		t.Errorf("%d transactions, want 1", got)
	}
}

// TestWholeTransactionOverSlots sends KATA TRANSACTION, which takes any keys on both ports.
func TestWholeTransactionOverSlots(t *testing.T) {
	for _, mode := range []router.Mode{router.Forward, router.Redirect} {
		n := startAtomic(t, mode)
		c := connect(t, n.address())
		const twice = "KATA ONCE id KATA TRANSACTION a 2 a ABSENT c ABSENT 2 INCR a 3 APPEND b xy"
		runSteps(t, c, []step{
			{twice, "[:1 :2]"},
			{twice, "[:1 :2]"},
			{"KATA TRANSACTION a 0 2 GET a 2 GET b", `["1" "xy"]`},
			{"KATA TRANSACTION a 1 c ABSENT 2 INCR b 2 INCR a", "[-ERR value is not an integer or out of range :2]"},
			{"KATA TRANSACTION a 1 b ABSENT 2 INCR a", "nil"},
		})
		if got := c.do("KATA", "JOURNEY", "KATA", "TRANSACTION", "a", "0", "2", "GET", "a", "2", "GET", "b"); !strings.HasPrefix(got, `["reply" ["2" "xy"] `) {
			t.Errorf("as a journey: got %s", got)
		}
		with := c.value("KATA", "WITH", "eventual", "", "KATA", "TRANSACTION", "a", "0", "2", "GET", "a", "2", "GET", "b")
		if len(with.Elems) != 3 || len(with.Elems[0].Elems) != 2 || len(with.Elems[1].Elems) != 2 {
			t.Errorf("as a part of a session: got %v", with)
		}
		if got := n.backend.spread.Load(); got != 7 {
			t.Errorf("%d transactions over several slots", got)
		}
	}
}

func TestClusterPortKeepsToSlots(t *testing.T) {
	n := startAtomic(t, router.Redirect)
	c := connect(t, n.address())
	const apart = "-CROSSSLOT Keys in request don't hash to the same slot"
	runSteps(t, c, []step{{"MSET a 1 b 2", apart}, {"DEL a b", apart}, {"MSETNX a 1 b 2", apart}, {"WATCH a b", apart}})
	runSteps(t, c, []step{
		{"KATA CROSSSLOT maybe", "-ERR syntax error"},
		{"KATA CROSSSLOT on", "+OK"},
		{"MSET a 1 b 2", "+OK"},
		{"MGET a b", `["1" "2"]`},
		{"WATCH a b", "+OK"},
		{"MULTI", "+OK"},
		{"INCR a", "+QUEUED"},
		{"DEL b c", "+QUEUED"},
		{"EXEC", "[:2 :1]"},
		{"KATA CONFLICTS", `[["key" "hot" "database" :3 "conflicts" :7]]`},
		{"RESET", "+RESET"},
		{"MSET a 1 b 2", apart},
	})
}

func TestSwapDatabases(t *testing.T) {
	n := startAtomic(t, router.Forward)
	c, watcher := connect(t, n.address()), connect(t, n.address())
	runSteps(t, watcher, []step{{"SELECT 2", "+OK"}, {"WATCH list", "+OK"}, {"MULTI", "+OK"}, {"PING", "+QUEUED"}})
	runSteps(t, c, []step{
		{"SWAPDB 4 5", "+OK"},
		{"SELECT 1", "+OK"},
		{"RPUSH list a b", ":2"},
		{"SET both 1 PXAT 4102444800000", "+OK"},
		{"SELECT 2", "+OK"},
		{"MSET both 2 text x", "+OK"},
		{"SWAPDB 1 2", "+OK"},
		{"MGET both text", `["1" nil]`},
		{"PEXPIRETIME both", ":4102444800000"},
		{"LRANGE list 0 -1", `["a" "b"]`},
		{"SELECT 1", "+OK"},
		{"MGET both text", `["2" "x"]`},
		{"PEXPIRETIME both", ":-1"},
		{"DBSIZE", ":2"},
		{"SWAPDB 1 1", "+OK"},
		{"SWAPDB a 1", "-ERR invalid first DB index"},
		{"SWAPDB 1 b", "-ERR invalid second DB index"},
		{"SWAPDB 1 16", "-ERR DB index is out of range"},
	})
	runSteps(t, watcher, []step{{"EXEC", "nil"}})
	if got := c.do("SWAPDB", "0", "1"); !strings.Contains(got, "database 0 is sharded") {
		t.Errorf("database 0: got %s", got)
	}
}

// TestSpreadAlone sends single commands on keys in several slots, also behind those that say how.
func TestSpreadAlone(t *testing.T) {
	n := startAtomic(t, router.Forward)
	c := connect(t, n.address())
	for i, line := range []string{
		"MSETNX a 1 b 2", "KATA JOURNEY MSETNX a 1 b 2", "KATA ONCE id MSETNX a 1 b 2", `KATA WITH strong "" MSETNX a 1 b 2`, "KATA IN 0 MSETNX a 1 b 2",
		"RENAME a b", "KATA JOURNEY RENAME a b", "SUNIONSTORE a b", "EVAL return 2 a b", "LMOVE a b left left",
	} {
		c.send(line + "\r\n")
		reply := c.next()
		if got := n.backend.spread.Load(); got != uint64(i+1) {
			t.Fatalf("%s: got %s after %d transactions, want %d", line, reply, got, i+1)
		}
	}
	for _, line := range []string{"KATA ONCE id BLPOP a b 1", "KATA ONCE id XREADGROUP GROUP g c STREAMS a b > >", "KATA GET a b"} {
		if c.send(line + "\r\n"); c.next()[0] != '-' {
			t.Errorf("%s is no error", line)
		}
	}
}

// TestBetweenDatabases moves and copies keys from one database to another.
func TestBetweenDatabases(t *testing.T) {
	n := startAtomic(t, router.Forward)
	c := connect(t, n.address())
	runSteps(t, c, []step{
		{"RPUSH l 1 2", ":2"},
		{"MOVE l 3", ":1"},
		{"MOVE l 3", ":0"},
		{"EXISTS l", ":0"},
		{"SET l 7 PX 100000", "+OK"},
		{"MOVE l 3", ":0"},
		{"COPY l l DB 3", ":0"},
		{"COPY l m DB 3", ":1"},
		{"COPY l l REPLACE DB 3", ":1"},
		{"MOVE l 0", "-ERR source and destination objects are the same"},
		{"MOVE l 16", "-ERR DB index is out of range"},
		{"MOVE l x", "-ERR value is not an integer or out of range"},
		{"COPY l l DB 16", "-ERR DB index is out of range"},
		{"SELECT 3", "+OK"},
		{"GET l", `"7"`},
		{"GET m", `"7"`},
		{"MOVE m 15", ":1"},
		{"SELECT 15", "+OK"},
		{"GETRANGE m 0 -1", `"7"`},
		{"EXPIRE m 10 LT", ":1"},
	})
}
