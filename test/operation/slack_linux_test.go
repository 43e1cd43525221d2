//go:build !portable

package operation

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestThreadsHaveSlack looks whether all threads of a node, those of the runtime among them, may be woken late.
func TestThreadsHaveSlack(t *testing.T) {
	require.Root(t) // only the superuser sees it
	for _, cpus := range []string{"2", "16"} {
		t.Run(cpus+" CPUs", func(t *testing.T) {
			t.Setenv("GOMAXPROCS", cpus)
			checkSlack(t, "1000000")
		})
	}
}

func checkSlack(t *testing.T, want string) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", c.Nodes[0].PID()))
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads {
		slack, err := os.ReadFile("/proc/" + thread.Name() + "/timerslack_ns")
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.TrimSpace(string(slack)); got != want {
			t.Errorf("a thread has a slack of %s ns, want %s", got, want)
		}
	}
}
