package etcd

import (
	"cmp"
	"context"
	"flag"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/testbed/require"
)

const (
	// patience bounds every wait: far longer than anything takes on a busy machine.
	patience = time.Minute

	// fullTrials is how many trials of each fault a measurement has.
	fullTrials = 20
)

// value is what is written: 128 bytes.
var value = strings.Repeat("v", 128)

// trials is how many trials each fault has.
var trials = flag.Int("trials", 0, "trials of each fault; 0: twenty where figures are measured, none elsewhere")

// trialsOr returns the flag trials, or full if that is not given. It skips the test unless a measurement is wanted.
func trialsOr(t *testing.T, full int) int {
	t.Helper()
	if *trials == 0 && !require.Full() {
		t.Skip("builds etcd, for minutes: where figures are measured only, or with -trials 1")
	}
	return cmp.Or(*trials, full)
}

// build returns an executable of a package, with the dependencies that the module in dir asks for.
func build(t *testing.T, dir, pkg string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "binary")
	if out, err := exec.Command("go", "-C", dir, "build", "-o", binary, pkg).CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", pkg, err, out)
	}
	return binary
}

// fault is what befalls a node that leads.
type fault struct {
	name         string
	strike, mend func(node) error
}

var faults = []fault{
	{"killed", node.Kill, node.Start},
	{"paused", node.Pause, node.Resume},
	{"restarted", node.Terminate, node.Start},
}

// TestFailoverBesideEtcd makes the same trials with KataKV and with etcd.
func TestFailoverBesideEtcd(t *testing.T) {
	count := trialsOr(t, fullTrials)
	ours, theirs := startKataKV(t), startEtcd(t)
	for _, f := range faults {
		var our, their failover.Gaps
		for trial := range count {
			our = append(our, f.befall(t, ours, trial))
			their = append(their, f.befall(t, theirs, trial))
		}
		report(t, "KataKV beside etcd: no writes when the leading node is "+f.name, our)
		report(t, "etcd: no writes when the leader is "+f.name, their)
		ratio := float64(our.Median()) / float64(their.Median())
		require.Figure(t, "KataKV's median to etcd's when "+f.name, math.Round(ratio*100)/100, "")
	}
}

// befall makes one trial and returns its gap.
func (f fault) befall(t *testing.T, s store, trial int) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	index, groups := s.victim(t, trial)
	victim := s.nodes()[index]
	ws := failover.Start(slices.Delete(s.addrs(), index, index+1), s.keys(t), failover.Pace{}, s.dial())
	gap, err := ws.Trial(ctx, groups, func() error { return f.strike(victim) })
	ws.Halt()
	if err != nil {
		t.Fatalf("%s: %v", f.name, err)
	}
	t.Logf("%T, node %d %s: no writes for %v; %d acknowledged, %d failed", s, index+1, f.name, gap, ws.Acked(), ws.Failed())
	if err := f.mend(victim); err != nil {
		t.Fatal(err)
	}
	s.waitReady(t)
	return gap
}

func report(t *testing.T, name string, gaps failover.Gaps) {
	t.Helper()
	t.Logf("%s: %v", name, slices.Sorted(slices.Values(gaps)))
	require.Durations(t, name, gaps)
}
