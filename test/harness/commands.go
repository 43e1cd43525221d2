package harness

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// Change runs a command that changes the cluster, through node 1.
func Change(t *testing.T, c *localcluster.Cluster, args ...string) string {
	t.Helper()
	r := RunKatakv(t, append(args, "--addr", c.Nodes[0].HTTP)...)
	if r.Code != 0 {
		t.Fatalf("katakv %s: %+v", strings.Join(args, " "), r)
	}
	return r.Stdout
}

// SpreadLeaders keeps leaders from following the clients, for tests that load one plain port and rely on where the leaders are.
func SpreadLeaders(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	Change(t, c, "set", "leader-placement=even")
}

// WantTold checks that a text has all of the words, in their order.
func WantTold(t *testing.T, what, told string, words ...string) {
	t.Helper()
	at := 0
	for _, w := range words {
		next := strings.Index(told[at:], w)
		if next < 0 {
			t.Errorf("%s: no %q, in this order, in\n%s", what, w, told)
			return
		}
		at += next
	}
}

// result is how a run of the binary ended.
type result struct {
	Code           int
	Stdout, Stderr string
}

// RunKatakv runs the binary to its end.
func RunKatakv(t *testing.T, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, Executable, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("katakv %s: %v", strings.Join(args, " "), err)
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
}

// WantFailure runs the binary and checks its exit code and words of its error.
func WantFailure(t *testing.T, code int, words string, args ...string) {
	t.Helper()
	r := RunKatakv(t, args...)
	if r.Code != code || !strings.Contains(r.Stderr, words) {
		t.Errorf("katakv %s: got exit code %d and %q, want %d and %q", strings.Join(args, " "), r.Code, r.Stderr, code, words)
	}
}

// RedisCLI runs redis-cli against a Redis port and returns what it prints.
func RedisCLI(t *testing.T, addr string, args ...string) string {
	t.Helper()
	path := require.Tool(t, "redis-cli")
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), path, append([]string{"-h", host, "-p", port}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("redis-cli %v: %v\n%s", args, err, out)
	}
	return strings.TrimSuffix(string(out), "\n")
}

// ServeArgs starts a node on ports that the kernel chooses.
func ServeArgs(data string) []string {
	const any = "127.0.0.1:0"
	return []string{
		"serve", "--data", data, "--peer-listen", any, "--cluster-listen", any, "--plain-listen", any, "--http-listen", any,
	}
}
