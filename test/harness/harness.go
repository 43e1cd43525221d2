package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// Patience bounds every wait: far longer than anything takes on a busy machine.
const Patience = time.Minute

// Executable is the path of the katakv binary under test.
var Executable string

// memoryVariable sets the memory of all nodes, so that figures do not depend on the machine's.
const memoryVariable = "KATAKV_MEMORY"

// Main runs the tests of a package, and returns the exit code. The package's TestMain calls it.
func Main(m *testing.M) int {
	if os.Getenv(memoryVariable) == "" {
		if err := os.Setenv(memoryVariable, "768MiB"); err != nil {
			panic(err)
		}
	}
	defer stopShared()
	return require.Main(m, func(path string) { Executable = path })
}

// Start starts a local cluster and waits until it is ready; it is stopped with the test. dir may be empty.
func Start(t *testing.T, options localcluster.Options) *localcluster.Cluster {
	t.Helper()
	options.Binary = Executable
	if options.Nodes == 1 { // by default one node may get one shard, which would not cover cross-shard commands
		options.Shards = cmp.Or(options.Shards, placement.DefaultShards(1))
	}
	if options.Dir == "" {
		options.Dir = t.TempDir()
	}
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	c, err := localcluster.Start(ctx, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Stop()
		checkNoPanics(t, c)
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("the end of node %d's log:\n%s", n.ID, n.LogTail())
			}
		}
	})
	if err := c.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	return c
}

// checkNoPanics fails the test if a node has recovered from a panic, which a client that retries would not notice.
func checkNoPanics(t *testing.T, c *localcluster.Cluster) {
	for _, n := range c.Nodes {
		if info, err := os.Stat(n.Log); err != nil || !info.Mode().IsRegular() { // a test may log to a pipe
			continue
		}
		log, _ := os.ReadFile(n.Log)
		if _, report, found := strings.Cut(string(log), panics.LogMessage); found {
			t.Errorf("node %d has recovered from a panic: %.4000s", n.ID, report)
		}
	}
}

// StartFaulty starts a cluster that will be hurt on purpose. A node that ends by itself fails the test, and the
// cluster's directory outlives a test that failed.
func StartFaulty(t *testing.T, options localcluster.Options) *localcluster.Cluster {
	t.Helper()
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	dir, err := os.MkdirTemp("", "katakv-"+strings.ReplaceAll(t.Name(), "/", "-")+"-") //nolint:usetesting // kept when the test fails
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var ended []string
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		for _, text := range ended {
			t.Error(text)
		}
		if t.Failed() {
			t.Logf("the cluster is kept in %s", dir)
			return
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	options.Dir = dir
	options.OnEvent = func(e localcluster.Event) {
		if e.Meant || e.Started {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		ended = append(ended, fmt.Sprintf("node %d ended by itself: %v\n%s", e.Node.ID, e.Err, e.Node.LogTail()))
	}
	return Start(t, options)
}

// Dial connects to a Redis port; the connection is closed with the test.
func Dial(t *testing.T, addr string) *client.Conn {
	t.Helper()
	return DialWith(t, addr, client.Options{})
}

// DialWith is [Dial] with options. The default timeout is [Patience].
func DialWith(t *testing.T, addr string, options client.Options) *client.Conn {
	t.Helper()
	options.Timeout = cmp.Or(options.Timeout, Patience)
	conn, err := client.Dial(t.Context(), addr, options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// Do sends a command that must succeed: again, as clients do, while it is refused for now, for processors and disks are shared with
// other tests.
func Do(t *testing.T, conn *client.Conn, args ...any) client.Value {
	t.Helper()
	return doRetrying(t, conn, refusedForNow, args)
}

// DoIdempotent is [Do] for a command that may safely be applied twice. It also retries after UNKNOWN.
func DoIdempotent(t *testing.T, conn *client.Conn, args ...any) client.Value {
	t.Helper()
	return doRetrying(t, conn, transient, args)
}

func doRetrying(t *testing.T, conn *client.Conn, retryable func(error) bool, args []any) (value client.Value) {
	t.Helper()
	Eventually(t, func() (err error) {
		t.Helper()
		if value, err = conn.Do(t.Context(), args...); err == nil {
			return nil
		}
		if !retryable(err) {
			t.Fatalf("%v: %v", args, err)
		}
		t.Logf("%v is sent again: %v", args[0], err)
		return err
	})
	return value
}

// refusedForNow reports whether a command had no effect and may succeed later.
func refusedForNow(err error) bool {
	var reply *client.ReplyError
	return errors.As(err, &reply) && (reply.Prefix == "CLUSTERDOWN" || reply.Prefix == "TRYAGAIN")
}

// transient reports whether a healthy cluster can give this reply during an election.
func transient(err error) bool {
	var reply *client.ReplyError
	return refusedForNow(err) || errors.As(err, &reply) && reply.Prefix == "UNKNOWN"
}

// WantGet checks what a node's plain port says of a key; want "" means that it is missing.
func WantGet(t *testing.T, addr, key, want string) {
	t.Helper()
	conn := Dial(t, addr)
	defer conn.Close()
	value := Do(t, conn, "GET", key)
	if value.IsNull() != (want == "") || value.Text() != want {
		t.Errorf("GET %s at %s: got %v, want %q", key, addr, value, want)
	}
}

// Eventually repeats check until it returns nil.
func Eventually(t *testing.T, check func() error) {
	t.Helper()
	require.Eventually(t, Patience, check)
}
