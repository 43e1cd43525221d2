package server_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/memnet"
	"github.com/katakv/katakv/internal/testbed/require"
)

// patience bounds every wait: far longer than anything takes on a busy machine.
const patience = time.Minute

// infoHas checks that sections of INFO have lines that fit patterns.
func infoHas(t *testing.T, c *testClient, section string, patterns ...string) {
	t.Helper()
	text := string(c.value("INFO", section).Bytes)
	for _, pattern := range patterns {
		if !regexp.MustCompile(`(?m)^` + pattern + "\r$").MatchString(text) {
			t.Errorf("INFO %s has no line %s:\n%s", section, pattern, text)
		}
	}
}

func TestInfoCountsWhatClientsDo(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	runSteps(t, c, []step{
		{"SET a 1", "+OK"},
		{"GET a", `"1"`},
		{"MGET a x y", `["1" nil nil]`},
		{"INCR a", ":2"},
		{"SET b word", "+OK"},
		{"INCR b", "-ERR value is not an integer or out of range"},
		{"GET", "-ERR wrong number of arguments for 'get' command"},
		{"NOPE", "-ERR unknown command 'NOPE', with args beginning with: "},
		{"CLIENT KILL 1.2.3.4:5", "-ERR No such client"},
	})
	infoHas(t, c, "commandstats",
		`cmdstat_get:calls=1,usec=\d+,usec_per_call=\d+\.\d\d,rejected_calls=1,failed_calls=0`,
		`cmdstat_incr:calls=2,usec=\d+,usec_per_call=\d+\.\d\d,rejected_calls=0,failed_calls=1`,
		`cmdstat_client\|kill:calls=1,.*,failed_calls=1`)
	infoHas(t, c, "errorstats", "errorstat_ERR:count=4")
	infoHas(t, c, "latencystats", `latency_percentiles_usec_incr:p50=\d+\.000,p99=\d+\.000,p99.9=\d+\.000`)
	infoHas(t, c, "stats", "keyspace_hits:2", "keyspace_misses:2", "total_error_replies:4", "total_net_input_bytes:[1-9].*",
		"total_net_output_bytes:[1-9].*", "total_connections_received:1", "total_reads_processed:[1-9].*",
		"total_writes_processed:[1-9].*")
	infoHas(t, c, "keyspace", "db0:keys=2,expires=0,avg_ttl=0")
	infoHas(t, c, "memory", "used_memory:[1-9].*", "used_memory_peak:[1-9].*", "maxmemory_policy:noeviction")
	infoHas(t, c, "cpu", `used_cpu_user:\d+\.\d{6}`)
	infoHas(t, c, "server", "run_id:[0-9a-f]{40}", "process_id:[1-9].*", "redis_version:8.8.0")
	for _, want := range []string{"# Commandstats", "# Latencystats"} {
		if strings.Contains(c.do("INFO"), want) || !strings.Contains(c.do("INFO", "everything"), want) {
			t.Errorf("%s belongs to INFO everything, and not to INFO", want)
		}
	}
	runSteps(t, c, []step{{"CONFIG RESETSTAT", "+OK"}, {"INFO errorstats", `"# Errorstats\r\n"`}, {"GET a", `"2"`}})
	infoHas(t, c, "stats", "keyspace_hits:1", "keyspace_misses:0", "total_connections_received:0")
}

func TestHitsInTransactions(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	c.doAll("MULTI; SET a 1; GET a; EXEC; MULTI; MGET a {a}absent; STRLEN a; EXEC")
	infoHas(t, c, "stats", "keyspace_hits:2", "keyspace_misses:1")
}

func TestSlowRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(-clock.Monotonic()) // virtual time begins long before the start of the process
		n := startNodeOn(t, memnet.Listen(), router.Forward, nil)
		c := connect(t, n.address())
		long := strings.Repeat("x", 200)
		runSteps(t, c, []step{
			{"SLOWLOG LEN", ":0"},
			{"CLIENT SETNAME me", "+OK"},
			{"CONFIG SET slowlog-log-slower-than 0 latency-monitor-threshold 1", "+OK"},
			{"SET a " + long, "+OK"},
			{"MGET" + strings.Repeat(" k", 40), "[" + strings.TrimSpace(strings.Repeat("nil ", 40)) + "]"},
			{"DEBUG SLEEP 0.002", "+OK"},
			{"CONFIG SET slowlog-log-slower-than -1", "+OK"},
			{"SLOWLOG GET -2", "-ERR count should be greater than or equal to -1"},
		})
		got := c.value("SLOWLOG", "GET", "-1").Elems
		if len(got) != 4 {
			t.Fatalf("got %d entries, want 4: %s", len(got), showAll(got))
		}
		if e := got[0].Elems; e[2].Int < 2000 || show(e[3]) != `["DEBUG" "SLEEP" "0.002"]` || show(e[5]) != `"me"` || len(e) != 6 {
			t.Errorf("got %s", show(got[0]))
		}
		if args := got[1].Elems[3].Elems; len(args) != 32 || show(args[31]) != `"... (10 more arguments)"` {
			t.Errorf("got %s", showAll(args))
		}
		if args := got[2].Elems[3].Elems; show(args[2]) != fmt.Sprintf("%q", long[:128]+"... (72 more bytes)") {
			t.Errorf("got %s", showAll(args))
		}
		if got := c.value("LATENCY", "LATEST").Elems; len(got) != 1 || got[0].Elems[3].Int < 2 {
			t.Errorf("LATENCY LATEST: got %s", showAll(got))
		}
		if got := c.value("LATENCY", "HISTORY", "command").Elems; len(got) == 0 {
			t.Error("LATENCY HISTORY is empty")
		}
		if got := c.do("LATENCY", "DOCTOR"); !strings.Contains(got, "took 1 ms or longer") {
			t.Errorf("LATENCY DOCTOR: got %s", got)
		}
		runSteps(t, c, []step{
			{"LATENCY RESET nope", ":0"},
			{"LATENCY RESET", ":1"},
			{"LATENCY LATEST", "[]"},
			{"CONFIG SET slowlog-max-len 1", "+OK"},
			{"SLOWLOG LEN", ":1"},
			{"SLOWLOG RESET", "+OK"},
			{"SLOWLOG GET", "[]"},
		})
		c.do("HELLO", "3")
		if got := c.do("LATENCY", "HISTOGRAM", "set", "nope", "getset"); !regexp.MustCompile(
			`^{"set": {"calls": :1 "histogram_usec": {:\d+: :1}}}$`).MatchString(got) {
			t.Errorf("got %s", got)
		}
	})
}

func TestConfigSet(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	const failed = "-ERR CONFIG SET failed (possibly related to argument "
	runSteps(t, connect(t, n.address()), []step{
		{"CONFIG SET maxmemory-policy noeviction maxmemory 0 appendonly yes", "+OK"},
		{"CONFIG SET replicas 5", failed + "'replicas') - can't set it here: it is a setting of the whole cluster: use `katakv set replicas=VALUE`"},
		{"CONFIG SET nope 1", "-ERR Unknown option or number of arguments for CONFIG SET - 'nope'"},
		{"CONFIG SET timeout", "-ERR wrong number of arguments for 'config|set' command"},
		{"CONFIG SET slowlog-max-len 5 slowlog-max-len 6", failed + "'slowlog-max-len') - duplicate parameter"},
		{"CONFIG SET slowlog-max-len 5 slowlog-log-slower-than x", failed + "'slowlog-log-slower-than') - argument couldn't be parsed into an integer"},
		{"CONFIG SET slowlog-max-len -1", failed + "'slowlog-max-len') - argument must be between 0 and 10000 inclusive"},
		{"CONFIG GET slowlog-max-len", `["slowlog-max-len" "128"]`},
		{"CONFIG SET SlowLog-Max-Len 5", "+OK"},
		{"CONFIG GET slowlog-max-len replicas", `["replicas" "3" "slowlog-max-len" "5"]`},
		{"CONFIG GET hash-max-*-value", `["hash-max-listpack-value" "64" "hash-max-ziplist-value" "64"]`},
		{"CONFIG SET hash-max-ziplist-value 100 list-max-listpack-size -5", "+OK"},
		{"CONFIG GET hash-max-listpack-value", `["hash-max-listpack-value" "100"]`},
		{"CONFIG SET set-max-intset-entries -1", failed + "'set-max-intset-entries') - argument must be between 0 and 9223372036854775807 inclusive"},
		{"CONFIG SET latency-tracking maybe", failed + "'latency-tracking') - argument must be 'yes' or 'no'"},
		{"CONFIG SET latency-tracking no", "+OK"},
		{"GET a", "nil"},
		{"LATENCY HISTOGRAM get", "[]"},
	})
}

// Clients that use a Redis as a cache set its size when they start: that of the database that they have selected.
func TestMaxMemory(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	const failed = "-ERR CONFIG SET failed (possibly related to argument "
	runSteps(t, c, []step{
		{"CONFIG GET maxmemory*", `["maxmemory" "0" "maxmemory-policy" "noeviction"]`},
		{"CONFIG SET maxmemory 100mb maxmemory-policy allkeys-lru", "+OK"},
		{"CONFIG SET maxmemory 100MB maxmemory-policy ALLKEYS-LRU", "+OK"},
		{"CONFIG GET maxmemory*", `["maxmemory" "104857600" "maxmemory-policy" "allkeys-lru"]`},
		{"SELECT 3", "+OK"},
		{"CONFIG GET maxmemory*", `["maxmemory" "0" "maxmemory-policy" "noeviction"]`},
		{"CONFIG SET maxmemory 2g", "+OK"},
		{"CONFIG GET maxmemory", `["maxmemory" "2000000000"]`},
		{"SELECT 0", "+OK"},
		{"CONFIG SET maxmemory 10%", failed + "'maxmemory') - argument must be a memory value"},
		{"CONFIG SET maxmemory -1", failed + "'maxmemory') - argument must be a memory value"},
		{"CONFIG SET maxmemory 9999999999gb", failed + "'maxmemory') - argument must be a memory value"},
		{"CONFIG SET maxmemory 100", failed + "'maxmemory') - argument must be 0, for no limit, or at least 1048576"},
		{"CONFIG SET maxmemory-policy lru", failed + "'maxmemory-policy') - argument(s) must be one of the following: noeviction, " +
			"allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random, volatile-ttl"},
	})
	infoHas(t, c, "memory", "maxmemory:104857600", "maxmemory_human:100.00M", "maxmemory_policy:allkeys-lru")
	runSteps(t, c, []step{{"CONFIG SET maxmemory 0", "+OK"}, {"CONFIG GET maxmemory", `["maxmemory" "0"]`}})
}

func TestDeferredSyncs(t *testing.T) {
	synced := make(chan error, 1)
	n := startNode(t, router.Forward, func(c *server.Config, b *fakeBackend) {
		withFollowers(c, b)
		c.SyncMode = func() string { return "everysec" }
		c.AwaitSync = func(ctx context.Context) error {
			select {
			case err := <-synced:
				return err
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	})
	synced <- nil
	runSteps(t, connect(t, n.address()), []step{
		{"CONFIG GET appendfsync", `["appendfsync" "everysec"]`},
		{"WAITAOF 1 0 0", "[:1 :1]"},
		{"WAITAOF 1 0 1", "[:0 :1]"},
	})
}

func TestCommandsOfTools(t *testing.T) {
	const noFiles = " is not supported: every acknowledged write is on disk already, and only `katakv redis-server` " +
		"writes Redis's files; for a copy of the data use `katakv backup` or `redis-cli --rdb`"
	n := startNode(t, router.Forward, withFollowers)
	runSteps(t, connect(t, n.address()), []step{
		{"CLIENT TRACKING OFF", "+OK"},
		{"CLIENT TRACKINGINFO", `["flags" ["off"] "redirect" :-1 "prefixes" []]`},
		{"CLIENT CACHING YES", "-ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"},
		{"CLIENT GETREDIR", ":-1"},
		{"CLIENT NO-EVICT ON", "+OK"},
		{"CLIENT NO-TOUCH maybe", "-ERR syntax error"},
		{"CLIENT UNBLOCK 1 ERROR", ":0"},
		{"CLIENT UNBLOCK 1 NOW", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"},
		{"SAVE", "-ERR SAVE" + noFiles},
		{"LASTSAVE", "-ERR LASTSAVE" + noFiles},
		{"BGSAVE", "-ERR BGSAVE" + noFiles},
		{"BGREWRITEAOF", "-ERR BGREWRITEAOF" + noFiles},
		{"WAITAOF 1 1 0", "[:1 :1]"},
		{"WAITAOF 2 1 0", "-ERR value is out of range, value must between 0 and 1"},
		{"WAITAOF 1 -1 0", "-ERR value is out of range, must be positive"},
		{"MODULE LIST", `[["name" "ReJSON" "ver" :80800 "path" "" "args" []] ["name" "bf" "ver" :80800 "path" "" "args" []] ["name" "search" "ver" :80800 "path" "" "args" []]]`},
		{"MEMORY USAGE a", "nil"},
		{"SET abc 12345", "+OK"},
		{"MEMORY USAGE abc SAMPLES 0", ":8"},
		{"MEMORY USAGE abc SAMPLES", "-ERR syntax error"},
		{"MEMORY PURGE", "+OK"},
		{"DEBUG PROTOCOL array", "[:0 :1 :2]"},
		{"DEBUG PROTOCOL attrib", `"Some real reply following the attribute"`},
		{"DEBUG PROTOCOL push", "-ERR RESP2 is not supported by this command"},
		{"DEBUG PROTOCOL bignum", `"1234567999999999999999999999999999999"`},
		{"DEBUG SET-ACTIVE-EXPIRE 0", "+OK"},
		{"FUNCTION FLUSH ASYNC", "+OK"},
		{"FUNCTION FLUSH NOW", "-ERR FUNCTION FLUSH only supports SYNC|ASYNC option"},
		{"FUNCTION LIST", "[]"},
		{"DEBUG ERROR MINE", "-MINE"},
		{"DEBUG SLEEP -1", "-ERR seconds must be a number from 0 to 60"},
		{"COMMAND GETKEYSANDFLAGS MSET a 1 b 2", `[["a" [+OW +update]] ["b" [+OW +update]]]`},
		{"COMMAND GETKEYSANDFLAGS PING", "-ERR The command has no key arguments"},
	})
}

func TestClientKill(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	killer := connect(t, n.address())
	killer.do("PING")
	dead := func(c *testClient) {
		t.Helper()
		if v, err := c.receive(); err == nil {
			t.Errorf("the connection lives: %s", show(v))
		}
	}
	victim := func() *testClient {
		c := connect(t, n.address())
		c.do("PING")
		return c
	}
	one := victim()
	runSteps(t, killer, []step{
		{"CLIENT KILL " + one.conn.LocalAddr().String(), "+OK"},
		{"CLIENT KILL ID 0", "-ERR client-id should be greater than 0"},
		{"CLIENT KILL TYPE nope", "-ERR Unknown client type 'nope'"},
		{"CLIENT KILL USER joe", "-ERR No such user 'joe'"},
		{"CLIENT KILL ID 1 ADDR", "-ERR syntax error"},
		{"CLIENT KILL TYPE pubsub", ":0"},
		{"CLIENT KILL MAXAGE 3600", ":0"},
		{"CLIENT KILL MAXAGE 0", "-ERR maxage should be greater than 0"},
		{"CLIENT KILL MAXAGE x", "-ERR maxage is not an integer or out of range"},
		{"CLIENT KILL ID 1", ":0"},
	})
	dead(one)
	two, three := victim(), victim()
	if got := killer.do("CLIENT", "KILL", "ID", two.do("CLIENT", "ID")[1:], "ADDR", two.conn.LocalAddr().String()); got != ":1" {
		t.Errorf("got %s", got)
	}
	dead(two)
	if got := killer.do("CLIENT", "KILL", "TYPE", "normal", "LADDR", n.address(), "SKIPME", "no"); got != ":2" {
		t.Errorf("got %s", got)
	}
	dead(three)
	dead(killer)
}

func TestClientPause(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	operator, writer := connect(t, n.address()), connect(t, n.address())
	runSteps(t, operator, []step{
		{"CLIENT PAUSE x", "-ERR timeout is not an integer or out of range"},
		{"CLIENT PAUSE -1", "-ERR timeout is negative"},
		{"CLIENT PAUSE 10 NOW", "-ERR syntax error"},
		{"CLIENT PAUSE 600000 WRITE", "+OK"},
		{"GET a", "nil"},
	})
	writer.send(encode("SET", "a", "1"))
	require.Eventually(t, patience, func() error {
		if text := string(operator.value("INFO", "clients").Bytes); !strings.Contains(text, "blocked_clients:1\r\n") {
			return fmt.Errorf("the writer does not wait: %s", text)
		}
		return nil
	})
	runSteps(t, operator, []step{{"GET a", "nil"}, {"CLIENT PAUSE 600000 ALL", "+OK"}})
	run(t, n.address(), "QUIT => +OK")
	runSteps(t, operator, []step{{"CLIENT UNPAUSE", "+OK"}})
	if got := writer.next(); got != "+OK" {
		t.Errorf("got %s", got)
	}
	runSteps(t, operator, []step{{"GET a", `"1"`}, {"CLIENT PAUSE 1", "+OK"}, {"GET a", `"1"`}})
}

// TestPausedClientThatLeaves checks that nobody writes for a client that has given up.
func TestPausedClientThatLeaves(t *testing.T) {
	var now atomic.Int64
	n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.Monotonic = func() time.Duration { return time.Duration(now.Load()) }
	})
	operator, writer := connect(t, n.address()), connect(t, n.address())
	operator.do("CLIENT", "PAUSE", "600000", "WRITE")
	writer.send(encode("SET", "a", "1"))
	waiting := func(want string) func() error {
		return func() error {
			if text := string(operator.value("INFO", "clients").Bytes); !strings.Contains(text, want) {
				return fmt.Errorf("want %s in %s", want, text)
			}
			return nil
		}
	}
	require.Eventually(t, patience, waiting("blocked_clients:1\r\n"))
	now.Add(int64(router.StaleTime))
	_ = writer.conn.Close()
	operator.do("CLIENT", "UNPAUSE")
	require.Eventually(t, patience, waiting("connected_clients:1\r\n"))
	if got := operator.do("GET", "a"); got != "nil" {
		t.Errorf("got %s", got)
	}
}

// A Sentinel client closes its connections when the master changes, and sends the unanswered writes to the next one.
func TestSuspendedClientThatLeaves(t *testing.T) {
	var clockReads atomic.Int64
	n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.Monotonic = func() time.Duration { return time.Duration(clockReads.Add(1)) }
	})
	operator, writer := connect(t, n.address()), connect(t, n.address())
	operator.do("PING")
	writer.do("PING")
	resume := n.Suspend()
	before := clockReads.Load()
	writer.send(encode("SET", "a", "1"))
	require.Eventually(t, patience, func() error {
		if clockReads.Load() == before {
			return errors.New("the write has not begun to wait")
		}
		return nil
	})
	_ = writer.conn.Close()
	resume()
	require.Eventually(t, patience, func() error {
		text := string(operator.value("INFO", "clients").Bytes)
		if !strings.Contains(text, "connected_clients:1\r\n") {
			return fmt.Errorf("the writer is still connected: %s", text)
		}
		return nil
	})
	got := operator.do("GET", "a")
	if got != "nil" {
		t.Errorf("got %s", got)
	}
}

// TestClientReply sends pipelines, since what is left out must not depend on where they are cut.
func TestClientReply(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	for _, tt := range []struct {
		commands string
		want     []string
	}{
		{"ECHO 1|CLIENT REPLY OFF|ECHO 2|SET a 3|CLIENT REPLY ON|GET a", []string{`"1"`, "+OK", `"3"`}},
		{"ECHO 1|CLIENT REPLY SKIP|MGET a b c|GET a|ECHO 4", []string{`"1"`, `"3"`, `"4"`}},
		{"CLIENT REPLY SKIP|COMMAND DOCS|ECHO 2", []string{`"2"`}},
		{"CLIENT REPLY OFF|CLIENT REPLY SKIP|GET a|GET a|CLIENT REPLY ON|ECHO 3", []string{"+OK", `"3"`}},
		{"CLIENT REPLY OFF|ECHO 1|RESET|ECHO 2", []string{"+RESET", `"2"`}},
		{"CLIENT REPLY SKIP|RESET|ECHO 2", []string{`"2"`}},
		{"CLIENT REPLY MAYBE|ECHO 2", []string{"-ERR syntax error", `"2"`}},
	} {
		for _, protocol := range []string{"2", "3"} {
			c, raw := connect(t, n.address()), ""
			c.do("HELLO", protocol)
			for line := range strings.SplitSeq(tt.commands, "|") {
				raw += encode(strings.Fields(line)...)
			}
			c.send(raw + encode("QUIT"))
			var got []string
			for {
				v, err := c.receive()
				if err != nil {
					break
				}
				got = append(got, show(v))
			}
			if want := fmt.Sprint(append(tt.want, "+OK")); fmt.Sprint(got) != want {
				t.Errorf("%s\n got %v\nwant %s", tt.commands, got, want)
			}
		}
	}
}

func TestClusterMembers(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 6)
	c, ids := connect(t, nodes[0].address()), make([]string, len(nodes))
	for i, n := range nodes {
		ids[i] = string(connect(t, n.address()).value("CLUSTER", "MYID").Bytes)
	}
	nodes[0].backend.suspect(3)
	want := fmt.Sprintf(`["%s %s@17000 myself,slave %s 0 0 3 connected" "%s %s@17002 slave,fail? %s 0 0 3 disconnected"]`,
		ids[0], nodes[0].address(), ids[1], ids[2], nodes[2].address(), ids[1])
	runSteps(t, c, []step{
		{"CLUSTER REPLICAS " + ids[1], want},
		{"CLUSTER SLAVES nope", "-ERR Unknown node nope"},
		{"CLUSTER LINKS", `[["direction" "to" "node" "` + ids[1] + `" "send-buffer-used" :5]]`},
		{"CLUSTER COUNT-FAILURE-REPORTS " + ids[1], ":0"},
		{"CLUSTER COUNT-FAILURE-REPORTS " + ids[2], ":1"},
	})
	if got := c.value("CLUSTER", "MYSHARDID").Bytes; len(got) != 40 || string(got) == ids[0] {
		t.Errorf("got %q", got)
	}
}

// TestKeySpecificationsAreRedis compares where commands have their keys, and what they do with them.
func TestKeySpecificationsAreRedis(t *testing.T) {
	redis := connect(t, require.LatestRedis(t))
	n := startNode(t, router.Redirect, nil)
	c := connect(t, n.address())
	c.do("HELLO", "3")
	redis.do("HELLO", "3")
	for _, s := range command.All() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			if !s.HasKeys() || s.Group == command.GroupKata {
				continue
			}
			want := redis.value("COMMAND", "INFO", s.FullName()).Elems[0]
			if len(want.Elems) == 0 {
				continue // this Redis does not have it
			}
			specs := want.Elems[8].Elems
			for i := range specs {
				if specs[i].Elems[0].Bytes != nil && string(specs[i].Elems[0].Bytes) == "notes" {
					specs[i].Elems = specs[i].Elems[2:]
				}
			}
			if got, want := showAll(c.value("COMMAND", "INFO", s.FullName()).Elems[0].Elems[8].Elems), showAll(specs); got != want {
				t.Errorf("%s\n got %s\nwant %s", s.FullName(), got, want)
			}
		}
	}
}

func TestErrorsInsideExecAreCounted(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	c.doAll("SET a x; MULTI; INCR a; EXEC; WATCH a; MULTI; INCR a; EXEC")
	infoHas(t, c, "errorstats", "errorstat_ERR:count=2")
}
