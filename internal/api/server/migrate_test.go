package server_test

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// TestMigrate moves keys between two servers. In Redis's place there is another KataKV, whose replies are the same.
func TestMigrate(t *testing.T) {
	here, there := startNode(t, router.Forward, nil), startNode(t, router.Forward, nil)
	from, to := connect(t, here.address()), connect(t, there.address())
	host, port, _ := net.SplitHostPort(there.address())
	at := host + " " + port
	for _, step := range []struct{ at, line, want string }{
		{"here", "MIGRATE " + at + " nokey 0 1000", "+NOKEY"},
		{"here", "SET a 1 PXAT 9999999999999", "+OK"},
		{"here", "MIGRATE " + at + " a 0 1000 COPY", "+OK"},
		{"here", "MIGRATE " + at + " a 0 1000", "-ERR Target instance replied with error: BUSYKEY Target key name already exists."},
		{"here", "GET a", `"1"`},
		{"here", "MIGRATE " + at + " a 0 1000 REPLACE", "+OK"},
		{"here", "EXISTS a", ":0"},
		{"there", "PEXPIRETIME a", ":9999999999999"},
		{"here", "RPUSH l x y", ":2"},
		{"here", "SELECT 3", "+OK"},
		{"here", "HSET h f v g w", ":2"},
		{"here", "SET s x", "+OK"},
		{"here", `MIGRATE ` + at + ` "" 5 1000 KEYS h nokey s h`, "+OK"},
		{"here", "DBSIZE", ":0"},
		{"there", "SELECT 5", "+OK"},
		{"there", "HGETALL h", `["f" "v" "g" "w"]`},
		{"there", "GET s", `"x"`},
		{"here", "SET s y", "+OK"},
		{"here", "SET n z", "+OK"},
		{"here", `MIGRATE ` + at + ` "" 5 1000 KEYS n s`, "-ERR Target instance replied with error: BUSYKEY Target key name already exists."},
		{"here", "EXISTS n s", ":1"}, // as in Redis, the others have moved
		{"here", "MIGRATE " + at + " s 99 1000", "-ERR Target instance replied with error: ERR DB index is out of range"},
		{"here", "MIGRATE " + at + " s 0 1000 AUTH no", "-ERR Target instance replied with error: ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"},
		{"here", "MIGRATE " + at + " s 0 1000 AUTH2 nobody no", "-ERR Target instance replied with error: WRONGPASS invalid username-password pair or user is disabled."},
		{"here", "MIGRATE " + at + " s x 1000", "-ERR value is not an integer or out of range"},
		{"here", "MIGRATE " + at + " s 0 1000 KEYS s", "-ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"},
		{"here", "MIGRATE " + at + " s 0 1000 AUTH", "-ERR syntax error"},
		{"here", "MIGRATE " + host + " x s 0 1000", "-IOERR error or timeout connecting to target instance"},
		{"here", "MIGRATE /tmp/socket " + port + " s 0 1000", "-IOERR error or timeout connecting to target instance"},
		{"here", "GET s", `"y"`},
	} {
		c := from
		if step.at == "there" {
			c = to
		}
		words := strings.Fields(strings.ReplaceAll(step.line, `""`, "\x00"))
		for i := range words {
			words[i] = strings.ReplaceAll(words[i], "\x00", "")
		}
		if got := c.do(words...); got != step.want {
			t.Errorf("%s: %s: got %s, want %s", step.at, step.line, got, step.want)
		}
	}
}

// TestMigrateWhatChanges changes keys here when they have just arrived there.
func TestMigrateWhatChanges(t *testing.T) {
	var change atomic.Pointer[func()]
	here := startNode(t, router.Forward, nil)
	there := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) {
		b.written = func(op *command.Operation) {
			if op.Spec.Name == "restore" {
				(*change.Load())()
			}
		}
	})
	from, other, to := connect(t, here.address()), connect(t, here.address()), connect(t, there.address())
	host, port, _ := net.SplitHostPort(there.address())
	for _, tt := range []struct {
		name, changes   string
		times           int
		want, here, now string
	}{
		{"twice", "INCR n", 2, "+OK", "nil", `"3"`},
		{"always", "INCR n", 1000, `-TRYAGAIN key "n" changes too often: it stays here, and the target instance has an older copy; repeat with REPLACE`, `"12"`, `"11"`},
		{"deleted", "DEL n", 1, `-TRYAGAIN key "n" was deleted here while it was copied: the target instance may still have it`, "nil", `"1"`},
	} {
		from.do("SET", "n", "1")
		to.do("DEL", "n")
		left := tt.times
		change.Store(new(func() {
			if left--; left >= 0 {
				other.do(strings.Fields(tt.changes)...)
			}
		}))
		if got := from.do("MIGRATE", host, port, "n", "0", "5000"); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		if got := from.do("GET", "n"); got != tt.here {
			t.Errorf("%s: got %s here, want %s", tt.name, got, tt.here)
		}
		if got := to.do("GET", "n"); got != tt.now {
			t.Errorf("%s: got %s there, want %s", tt.name, got, tt.now)
		}
	}
}

// TestMigrateInChunks moves collections that are larger than the other server takes at once.
func TestMigrateInChunks(t *testing.T) {
	here, there := startNode(t, router.Forward, nil), startNode(t, router.Forward, nil)
	from, to := connect(t, here.address()), connect(t, there.address())
	host, port, _ := net.SplitHostPort(there.address())
	limit := there.backend.topo.Map.Settings.MaxValueBytes
	value := strings.Repeat("x", limit/4)
	for i := range 6 {
		from.do("HSET", "h", fmt.Sprint(i), value)
		from.do("RPUSH", "l", fmt.Sprint(i), value)
		from.do("XADD", "x", fmt.Sprint(i+1), "f", value)
	}
	from.do("PEXPIREAT", "h", "9999999999999")
	to.do("SET", "l", "old")
	for _, tt := range []struct{ key, option, size, want string }{
		{"h", "COPY", "HLEN", ":6"},
		{"h", "COPY", "HLEN", ":6"},
		{"l", "REPLACE", "LLEN", ":12"},
		{"x", "REPLACE", "XLEN", ":6"},
	} {
		want, taken := "+OK", to.do("EXISTS", tt.key) == ":1" && tt.option == "COPY"
		if taken {
			want = "-ERR Target instance replied with error: BUSYKEY Target key name already exists."
		}
		if got := from.do("MIGRATE", host, port, tt.key, "0", "5000", tt.option); got != want {
			t.Errorf("%s: got %s, want %s", tt.key, got, want)
		}
		if got := to.do(tt.size, tt.key); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.key, got, tt.want)
		}
	}
	if got := to.do("PEXPIRETIME", "h") + to.do("PEXPIRETIME", "l") + to.do("DBSIZE") + from.do("DBSIZE"); got != ":9999999999999:-1:3:1" {
		t.Errorf("got %s", got)
	}
}
