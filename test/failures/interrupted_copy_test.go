package failures

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestCopyResumesAfterResets copies a cluster's only data shard to two new nodes, while a firewall keeps resetting the
// connections. The last outage lasts until the status reports it.
func TestCopyResumesAfterResets(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	const resets, targets, stepBytes, windowBytes = 4, 2, 2 << 20, 2 << 20
	network := harness.NewNetwork(t, 1+targets)
	c := harness.Start(t, localcluster.Options{
		Nodes: 1, Shards: bootstrap.AutoShards, ServeArgs: []string{"--copy-rate", "5MiB"},
		Hosts: []string{network.Addr(1).String(), network.Addr(2).String(), network.Addr(3).String()},
		Wrap:  func(n *localcluster.Node, cmd *exec.Cmd) error { return network.Wrap(cmd, n.ID) },
	})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	source := c.Nodes[0]
	keys := &harness.Bulk{Count: 20 << 8, ValueBytes: 4 << 10, Prefix: "key:", Seed: require.Seed(t)}
	keys.Write(t, source)
	harness.Change(t, c, "set", "hold=true")
	harness.Join(t, c)
	harness.Join(t, c)
	harness.Change(t, c, "set", "replicas=3", "hold=false")

	var sent uint64
	awaitProgress := func() {
		t.Helper()
		want := sent + stepBytes
		harness.Eventually(t, func() error {
			now := uint64(0)
			for _, s := range harness.View(t, source).Shards {
				if s.Slots != nil && s.Copy != nil {
					now = s.Copy.SentBytes
				}
			}
			if now < sent {
				t.Fatalf("the progress fell from %d to %d bytes", sent, now)
			}
			sent = now
			if sent < want {
				return fmt.Errorf("%d of %d bytes were sent", sent, want)
			}
			return nil
		})
	}
	awaitStatus := func(words string) {
		t.Helper()
		harness.Eventually(t, func() error {
			status := harness.RunKatakv(t, "status", "--addr", source.HTTP)
			if !strings.Contains(status.Stdout, words) {
				return fmt.Errorf("got %+v, want %q", status, words)
			}
			return nil
		})
	}
	for range resets - 1 {
		awaitProgress()
		must(network.Reject(3, 1))
		awaitStatus("is down")
		must(network.Heal())
	}
	awaitProgress()
	must(network.Reject(3, 1))
	awaitStatus("The copy of s1 to n3 makes no progress")
	must(network.Heal())

	harness.Settled(t, source)
	harness.SameChecksums(t, c)
	// Each reset may cost the chunks that were on their way. Starting again would cost all that was sent before.
	limit := float64(targets*keys.Count*keys.ValueBytes)*1.05 + resets*windowBytes
	if got := harness.Metric(t, source, "katakv_copied_bytes_total"); got > limit {
		t.Errorf("%.0f bytes were sent, want at most %.0f", got, limit)
	}
}
