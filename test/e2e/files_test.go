package e2e

import (
	"bytes"
	"io"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestFewOpenFiles connects more idle clients than a node may have files open, and writes large values beside them.
func TestFewOpenFiles(t *testing.T) {
	t.Parallel()
	const files, clients = 200, 250
	shell := require.Tool(t, "sh")
	c := harness.Start(t, localcluster.Options{Shards: 4, Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Args = append([]string{shell, "-c", `ulimit -n 200 && exec "$0" "$@"`, cmd.Path}, cmd.Args[1:]...)
		cmd.Path = shell
		return nil
	}})
	crowded := c.Nodes[0]
	kept := harness.Dial(t, crowded.Plain)
	harness.Do(t, kept, "SET", "k", "v")
	refused := 0
	for range clients {
		socket, err := net.DialTimeout("tcp", crowded.Plain, harness.Patience)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		_ = socket.SetDeadline(time.Now().Add(harness.Patience))
		if refused > 0 { // from now on all are
			if said, _ := io.ReadAll(socket); !strings.HasPrefix(string(said), "-ERR max number of clients reached") {
				t.Fatalf("one client too many hears %q", said)
			}
			refused++
			continue
		}
		if err := ping(socket); err != nil {
			refused++
		}
	}
	if refused < clients-files || refused > clients-files/4 {
		t.Errorf("%d of %d clients were refused where %d files may be open", refused, clients, files)
	}
	value := bytes.Repeat([]byte("large"), 400_000)
	for i := range 20 {
		harness.Do(t, kept, "SET", harness.Key(i), value)
	}
	for _, n := range c.Nodes {
		if !n.Running() {
			t.Fatalf("node %d has died: %s", n.ID, n.LogTail())
		}
	}
	if told := strings.Count(crowded.LogTail(), "too many clients"); told != 1 {
		t.Errorf("it is logged %d times that clients are refused, want once", told)
	}
}
