package server_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/monitoring"
	"github.com/katakv/katakv/internal/node/router"
)

func TestLogLevel(t *testing.T) {
	level := new(slog.LevelVar)
	n := startNode(t, router.Forward, func(c *server.Config, _ *fakeBackend) { c.LogLevel = level })
	c := connect(t, n.address())
	runSteps(t, c, []step{
		{"CONFIG GET loglevel", `["loglevel" "notice"]`},
		{"CONFIG SET loglevel debug", "+OK"},
	})
	if level.Level() != slog.LevelDebug {
		t.Errorf("got %v after debug", level.Level())
	}
	for _, name := range []string{"verbose", "notice", "warning", "nothing", "error"} {
		runSteps(t, c, []step{{"CONFIG SET loglevel " + name, "+OK"}, {"CONFIG GET loglevel", `["loglevel" "` + name + `"]`}})
	}
	runSteps(t, c, []step{
		{"CONFIG SET loglevel WARN", "+OK"},
		{"CONFIG GET loglevel", `["loglevel" "warning"]`},
		{"CONFIG SET loglevel loud", "-ERR CONFIG SET failed (possibly related to argument 'loglevel') - argument(s) must be one of the following: debug, verbose, notice, warning, nothing"},
	})
}

func TestFigures(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	runSteps(t, c, []step{{"SET a b", "+OK"}, {"GET a", `"b"`}, {"GET none", "nil"}, {"INCR a", "-ERR value is not an integer or out of range"}})
	f := n.Metrics()
	if f.Connections != 1 || f.Accepted != 1 || f.Hits != 1 || f.Misses != 1 || f.ReceivedBytes == 0 || f.SentBytes == 0 {
		t.Errorf("got %+v", f)
	}
	rows := map[string]monitoring.CommandMetrics{}
	for _, row := range f.Commands {
		rows[row.Name] = row
	}
	if get := rows["get"]; get.Calls != 2 || get.Failed != 0 || get.Waits.Count != 2 {
		t.Errorf("GET: got %+v", get)
	}
	if incr := rows["incr"]; incr.Calls != 1 || incr.Failed != 1 {
		t.Errorf("INCR: got %+v", incr)
	}
	for name, row := range rows {
		before := uint64(0)
		for limit := 64 * time.Microsecond; limit < 8*time.Second; limit *= 2 {
			count, ok := row.Waits.Within[limit]
			if !ok || count < before || count > row.Waits.Count {
				t.Errorf("%s: %d within %v after %d, of %d", name, count, limit, before, row.Waits.Count)
			}
			before = count
		}
	}
}

func TestRedirectsAreNotErrors(t *testing.T) {
	nodes := startCluster(t, router.Redirect, 3)
	c := connect(t, nodes[0].address())
	runSteps(t, c, []step{
		{"GET foo", "-MOVED 12182 " + nodes[2].address()},
		{"GET", "-ERR wrong number of arguments for 'get' command"},
	})
	if got := nodes[0].Metrics().Errors; got != 1 {
		t.Errorf("got %d errors, want 1", got)
	}
}
