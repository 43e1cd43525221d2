package chaos

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// releaser is a progress log that lets a stopping process exit once the harness waits for it.
type releaser struct{ pipe io.Closer }

func (r releaser) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("is still stopping")) {
		_ = r.pipe.Close()
	}
	return len(line), nil
}

// TestExitAfterHealing replaces a node by a script that logs why it stops, and exits only after the fault has ended.
func TestExitAfterHealing(t *testing.T) {
	require.Integration(t)
	binary, shell := require.Binary(t), require.Tool(t, "sh")
	const full = "only 0 MiB are free: free space, then start the node again"
	for _, test := range []struct {
		name, reason, exit       string
		filled, restart, crashed bool
	}{
		{name: "full disk", reason: full, exit: "exit 1", filled: true, restart: true},
		{name: "panic while stopping", reason: full, exit: "exit 2", filled: true, restart: true, crashed: true},
		{name: "another reason", reason: "checksum mismatch", exit: "exit 1", filled: true, crashed: true},
		{name: "no fault", reason: full, exit: "exit 1", crashed: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			held, release, err := os.Pipe()
			check(err)
			defer held.Close()
			defer release.Close()
			st, script := fakeEnvironment(t, releaser{release}), ""
			st.mu.condition[1] = &condition{}
			st.cluster, err = localcluster.Start(t.Context(), localcluster.Options{
				Binary: binary, Dir: t.TempDir(), Nodes: 1, Shards: 1, Replicas: 1, OnEvent: st.processEnded,
				Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
					if script != "" {
						cmd.Path, cmd.Args, cmd.ExtraFiles = shell, []string{"sh", "-c", script}, []*os.File{held}
						script = ""
					}
					return nil
				},
			})
			check(err)
			defer st.cluster.Stop()
			n := st.cluster.Nodes[0]
			check(st.kill(n))
			script = fmt.Sprintf("read x <&3; echo 'the node is stopping after a fatal error: %s'; read x <&3; %s", test.reason, test.exit)
			check(st.start(n))
			if test.filled {
				st.allowFullDiskExit(n)
			}
			_, err = fmt.Fprintln(release)
			check(err)
			require.Eventually(t, time.Minute, func() error {
				if !strings.Contains(n.LogTail(), test.reason) {
					return fmt.Errorf("the log lacks %q", test.reason)
				}
				return nil
			})

			stopping := n.Done()
			check(st.heal())
			if restarted := n.Done() != stopping; restarted != test.restart {
				t.Fatalf("got restarted %v, want %v", restarted, test.restart)
			}
			if test.restart {
				st.awaitWrites(t.Context(), onlyShard, LivenessLimit)
			} else {
				check(release.Close())
				<-stopping
				check(st.start(n))
			}
			if got := st.tally.violations(); (len(got) > 0) != test.crashed {
				t.Errorf("got violations %q, want a crash: %v", got, test.crashed)
			}
		})
	}
}
