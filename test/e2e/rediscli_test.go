package e2e

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestRedisCLI uses a real cluster as somebody with redis-cli would.
func TestRedisCLI(t *testing.T) {
	t.Parallel()
	require.Tool(t, "redis-cli")
	c := harness.Start(t, localcluster.Options{})
	const value = `{"name":"Alice"}`
	if got := harness.RedisCLI(t, c.Nodes[0].Plain, "SET", "user:101", value); got != "OK" {
		t.Fatalf("SET: got %q", got)
	}
	for _, n := range c.Nodes {
		for name, got := range map[string]string{
			"plain port":                harness.RedisCLI(t, n.Plain, "GET", "user:101"),
			"plain port, RESP3":         harness.RedisCLI(t, n.Plain, "-3", "GET", "user:101"),
			"cluster port, redirecting": harness.RedisCLI(t, n.Cluster, "-c", "GET", "user:101"),
		} {
			if got != value {
				t.Errorf("GET through node %d, %s: got %q, want %q", n.ID, name, got, value)
			}
		}
		if got := harness.RedisCLI(t, n.Cluster, "-c", "SET", "through", n.Plain); got != "OK" {
			t.Errorf("SET through node %d's cluster port: got %q", n.ID, got)
		}
		if got := harness.RedisCLI(t, n.Plain, "GET", "through"); got != n.Plain {
			t.Errorf("GET of what was set through node %d's cluster port: got %q, want %q", n.ID, got, n.Plain)
		}
		out := harness.RedisCLI(t, n.Cluster, "--cluster", "check", n.Cluster)
		for _, want := range []string{"[OK] All nodes agree about slots configuration", "[OK] All 16384 slots covered"} {
			if !strings.Contains(out, want) {
				t.Errorf("check through node %d lacks %q:\n%s", n.ID, want, out)
			}
		}
		if strings.Contains(out, "[ERR]") || strings.Contains(out, "WARNING") {
			t.Errorf("check through node %d complains:\n%s", n.ID, out)
		}
	}
}
