package server_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// What a transaction answers as Redis does is compared with it in test/e2e.

func TestTransactionRefusesWhatIsNoPartOfIt(t *testing.T) {
	n := startNode(t, router.Forward, func(c *server.Config, b *fakeBackend) {
		c.Limits = command.Limits{MaxKeyBytes: 4, MaxValueBytes: 16}
		b.topo.Map.Settings.MaxValueBytes = 0
	})
	c := connect(t, n.address())
	for _, tt := range []step{
		{"KATA WITH default - GET a", "-ERR Command not allowed inside a transaction"},
		{"KATA ONCE id SET a 1", "-ERR Command not allowed inside a transaction"},
		{"KATA JOURNEY GET a", "-ERR Command not allowed inside a transaction"},
		{"KATA WATCH a 1-0", "-ERR WATCH inside MULTI is not allowed"},
		{"SAVE", "-ERR Command not allowed inside a transaction"},
		{"CLUSTER COUNTKEYSINSLOT 1", "-ERR Command not allowed inside a transaction"},
		{"SET a 12345678901234567", "-ERR value of 17 bytes is over the limit of 16 bytes (setting max-value-bytes)"},
		{"SET large 1", "-ERR key of 5 bytes is over the limit of 4 bytes: use a shorter key"},
		{"MOVE a 1", "-ERR Command not allowed inside a transaction"},
	} {
		c.do("MULTI")
		c.do("SET", "a", "1")
		if got := c.do(strings.Fields(tt.line)...); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%s: got %s, want %s", tt.line, got, tt.want)
		}
		got, want := c.do("EXEC"), "-EXECABORT Transaction discarded because of previous errors."
		if strings.Contains(tt.want, "WATCH") {
			want = "[+OK]"
		}
		if got != want {
			t.Errorf("EXEC after %s: got %s, want %s", tt.line, got, want)
		}
	}
}

// TestTransactionInOnePacket sends all commands together, as clients do.
func TestTransactionInOnePacket(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	var all string
	steps := []step{
		{"SET a 1", "+OK"},
		{"WATCH a", "+OK"},
		{"MULTI", "+OK"},
		{"INCR a", "+QUEUED"},
		{"EXEC", "[:2]"},
		{"GET a", `"2"`},
		{"NOSUCH", "-ERR unknown command 'NOSUCH', with args beginning with: "},
		{"MULTI", "+OK"},
		{"INCR a", "+QUEUED"},
		{"INCR", "-ERR wrong number of arguments for 'incr' command"},
		{"EXEC", "-EXECABORT Transaction discarded because of previous errors."},
		{"GET a", `"2"`},
	}
	for _, s := range steps {
		all += encode(strings.Fields(s.line)...)
	}
	c.send(all)
	for _, s := range steps {
		if got := c.next(); got != s.want {
			t.Errorf("%s: got %s, want %s", s.line, got, s.want)
		}
	}
}

func TestTransactionOnTheClusterPort(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 3)
	moved := "-MOVED 12182 " + nodes[2].address()
	runSteps(t, connect(t, nodes[0].address()), []step{
		{"WATCH foo", moved},
		{"MULTI", "+OK"},
		{"SET foo 1", moved},
		{"EXEC", "-EXECABORT Transaction discarded because of previous errors."},
		{"MULTI", "+OK"},
		{"MSET {b}1 1 foo 2", "-CROSSSLOT Keys in request don't hash to the same slot"},
		{"DISCARD", "+OK"},
		{"WATCH {b}1", "+OK"},
		{"MULTI", "+OK"},
		{"SET {b}1 1", "+QUEUED"},
		{"SET a{b} 1", "+QUEUED"},
		{"EXEC", "[+OK +OK]"},
		{"READONLY", "+OK"},
		{"MULTI", "+OK"},
		{"GET foo", "+QUEUED"}, // this node has a replica
		{"EXEC", "[nil]"},
	})
}

func TestWatchFromARevision(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, nil).address())
	runSteps(t, c, []step{
		{"SET a 1", "+OK"},
		{"KATA GET a", `["11-0" "1"]`},
		{"KATA WATCH a 11-0", "+OK"},
		{"MULTI", "+OK"},
		{"KATA ONCE id", "-ERR wrong number of arguments for 'kata|once' command"},
		{"DISCARD", "+OK"},
		{"KATA WATCH a 11-0", "+OK"},
		{"MULTI", "+OK"},
		{"INCR a", "+QUEUED"},
		{"KATA ONCE id EXEC", "[:2]"},
		{"KATA WATCH a 11-0", "+OK"},
		{"MULTI", "+OK"},
		{"INCR a", "+QUEUED"},
		{"EXEC", "nil"},
		{"KATA WATCH a ABSENT", "+OK"},
		{"MULTI", "+OK"},
		{"EXEC", "nil"},
		{"KATA WATCH a x", `-ERR "x" is no revision, which looks like 4711-0`},
		{"KATA ONCE id EXEC", "-ERR KATA ONCE takes a command on keys, not 'EXEC'"},
	})
	for _, line := range []string{"KATA JOURNEY EXEC", "KATA JOURNEY KATA ONCE id EXEC"} {
		runSteps(t, c, []step{{"MULTI", "+OK"}, {"INCR b", "+QUEUED"}, {"PING", "+QUEUED"}})
		if got := c.do(strings.Fields(line)...); !strings.Contains(got, `"reply" [:`) || !strings.Contains(got, `+PONG] "steps" [[`) {
			t.Errorf("%s: got %s", line, got)
		}
	}
}

// TestTransactionMemoryIsBounded fills a transaction with what waits for EXEC.
func TestTransactionMemoryIsBounded(t *testing.T) {
	n := startNode(t, router.Forward, func(c *server.Config, _ *fakeBackend) { c.IdleAfter = 20 * time.Millisecond })
	c, watcher := connect(t, n.address()), connect(t, n.address())
	c.do("WATCH", "a")
	c.do("MULTI")
	value := strings.Repeat("v", 1<<20)
	got := "+QUEUED"
	for sent := 0; got == "+QUEUED"; sent++ {
		if got = c.do("SET", "a", value); sent > 70 {
			t.Fatal("there is no limit")
		}
	}
	if !strings.HasPrefix(got, "-ERR the transaction exceeds 64 MiB") {
		t.Errorf("got %s", got)
	}
	if got := c.do("EXEC"); !strings.HasPrefix(got, "-EXECABORT") {
		t.Errorf("got %s", got)
	}
	for inputHeld(t, watcher) > 0 {
		continue // The deadline of dial bounds the test.
	}
	key := strings.Repeat("k", 1<<16)
	for got = "+OK"; got == "+OK"; {
		key = key[1:]
		got = c.do("WATCH", key)
	}
	if !strings.HasPrefix(got, "-ERR the connection watches more than 1 MiB of keys") {
		t.Errorf("got %s", got)
	}
}
