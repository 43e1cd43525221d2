package operation

import (
	"errors"
	"os/exec"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestSecondSignalDuringQuorumWait stops node 1 while node 3 is down, signals it again while it waits, and then brings
// node 3 back. Only a node that has ignored the second signal lives to finish its shutdown.
func TestSecondSignalDuringQuorumWait(t *testing.T) {
	t.Parallel()
	const finished, aborted = 0, 130
	for _, test := range []struct {
		name, apiServer string
		signal          syscall.Signal
		want            int
	}{
		{"SIGTERM in a pod", "127.0.0.1", syscall.SIGTERM, finished},
		{"SIGINT in a pod", "127.0.0.1", syscall.SIGINT, aborted},
		{"SIGTERM elsewhere", "", syscall.SIGTERM, aborted},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			exits := make(chan error, 1)
			c := harness.Start(t, localcluster.Options{
				Shards: 1,
				// The delay precedes the wait. It exceeds the second within which two signals count as one.
				ServeArgs: []string{"--shutdown-quorum-wait=1h", "--shutdown-delay=1200ms"},
				Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
					cmd.Env = append(cmd.Environ(), "KUBERNETES_SERVICE_HOST="+test.apiServer)
					return nil
				},
				OnEvent: func(e localcluster.Event) {
					if e.Node.ID == 1 && !e.Started {
						exits <- e.Err
					}
				},
			})
			waiting, down := c.Nodes[0], c.Nodes[2]
			if err := errors.Join(down.Kill(), syscall.Kill(waiting.PID(), syscall.SIGTERM)); err != nil {
				t.Fatal(err)
			}
			harness.WaitForLog(t, waiting, "shutdown is postponed")
			if err := errors.Join(syscall.Kill(waiting.PID(), test.signal), down.Start()); err != nil {
				t.Fatal(err)
			}
			harness.Eventually(t, func() error {
				if waiting.Running() {
					return errors.New("node 1 is still running")
				}
				return nil
			})
			err, code := <-exits, finished
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				code = exit.ExitCode()
			}
			if code != test.want {
				t.Errorf("got exit code %d (%v), want %d:\n%s", code, err, test.want, waiting.LogTail())
			}
		})
	}
}
