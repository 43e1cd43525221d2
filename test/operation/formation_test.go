package operation

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// formingNode is a `katakv serve --peers` process that keeps its directory and addresses across restarts.
type formingNode struct {
	dir, peer, http string
	args            []string
	process         *exec.Cmd
}

func newFormingNode(t *testing.T) *formingNode {
	t.Helper()
	n := &formingNode{dir: t.TempDir(), peer: require.FreeAddr(t), http: require.FreeAddr(t)}
	n.args = []string{
		"serve", "--data", filepath.Join(n.dir, "data"), "--memory", "384MiB", "--peer-listen", n.peer,
		"--http-listen", n.http, "--cluster-listen", require.FreeAddr(t), "--plain-listen", require.FreeAddr(t),
	}
	t.Cleanup(n.kill)
	return n
}

func (n *formingNode) start(t *testing.T, peers []string, flags ...string) {
	t.Helper()
	log, err := os.Create(filepath.Join(n.dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	process := exec.Command(harness.Executable, n.args...)
	process.Args = append(append(process.Args, "--peers", strings.Join(peers, ",")), flags...)
	process.Stderr = log
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	n.process = process
}

func (n *formingNode) awaitLog(t *testing.T, text string) {
	t.Helper()
	harness.Eventually(t, func() error {
		log, err := os.ReadFile(filepath.Join(n.dir, "log"))
		if err == nil && !strings.Contains(string(log), text) {
			err = fmt.Errorf("the log of %s lacks %q:\n%s", n.peer, text, log)
		}
		return err
	})
}

func (n *formingNode) kill() {
	if n.process != nil {
		_ = n.process.Process.Kill()
		_ = n.process.Wait()
		n.process = nil
	}
}

// TestFormationAfterACorrection starts two nodes that disagree. They must form no cluster, and store nothing that
// prevents one with another configuration.
func TestFormationAfterACorrection(t *testing.T) {
	t.Parallel()
	a, b, c := newFormingNode(t), newFormingNode(t), newFormingNode(t)
	two, three := []string{a.peer, b.peer}, []string{a.peer, b.peer, c.peer}
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, second := range []struct {
		peers, flags []string
		refusal      string
	}{
		{three, nil, "give all nodes the same list"},
		{[]string{b.peer, a.peer}, nil, "give all nodes the same list"},
		{two, []string{"--initial-password-file", password}, "authentication required: set KATAKV_PASSWORD"},
		{two, []string{"--initial-settings", "strong-reads=read-index"}, "the same initial-settings"},
	} {
		b.start(t, second.peers, second.flags...)
		b.awaitLog(t, "waiting to form")
		a.start(t, two)
		a.awaitLog(t, second.refusal)
		a.kill()
		b.kill()
	}
	for _, n := range []*formingNode{c, b, a} {
		n.start(t, three, "--initial-password-file", password, "--initial-settings", "shards=3,strong-reads=read-index")
	}
	if r := harness.RunKatakv(t, "status", "--wait", "--addr", a.http, "--password-file", password); r.Code != 0 {
		t.Errorf("after the correction: %+v", r)
	}
}
