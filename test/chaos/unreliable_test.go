package chaos

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/chaos"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestLossyNodeIsAvoided runs only the first part of the scenario, which lasts until the node leads nothing. Unlike the
// simulator, it depends on the kernel's counters.
func TestLossyNodeIsAvoided(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long: left out by -short")
	}
	found, err := chaos.Find("packet-loss")
	if err != nil {
		t.Fatal(err)
	}
	wantAtLeast(t, "lossy nodes", run(t, found[0], time.Second).Count(chaos.FaultDegrade), 1)
}

func TestFlappingNodeIsAvoided(t *testing.T) {
	require.Measurement(t) // 36 s; the simulator has the same test
	found, err := chaos.Find("failing-link")
	if err != nil {
		t.Fatal(err)
	}
	wantAtLeast(t, "failures of the link", run(t, found[0], time.Second).Count(chaos.FaultIsolate), 3)
}
