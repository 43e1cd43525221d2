package beyond

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/memgroup"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestAllWorkloadsSucceed(t *testing.T) {
	require.Root(t)
	require.Available(t, memgroup.Available())
	t.Run("one node", func(t *testing.T) { checkTrials(t, 1, "") })
	t.Run("three nodes", func(t *testing.T) { checkTrials(t, 3, "hashes") })
}

func checkTrials(t *testing.T, nodes int, setNames string) {
	options := Options{
		Servers: []string{require.Binary(t)}, Nodes: nodes, Disks: []string{fastDisk}, Dir: t.TempDir(), Sets: setNames,
		DataBytes: 500_000, MemoryBytes: 512 << 20, Duration: 50 * time.Millisecond, TTL: time.Minute, Rounds: 1,
		Quiet: 20 * time.Millisecond,
	}
	specs, err := options.servers()
	if err != nil {
		t.Fatal(err)
	}
	sets, err := options.dataSets()
	if err != nil {
		t.Fatal(err)
	}
	for _, trial := range planTrials(&options, specs, sets) {
		t.Run(trial.set.name, func(t *testing.T) { checkTrial(t, trial) })
	}
	left, err := os.ReadDir(options.Dir)
	if err != nil || len(left) > 0 {
		t.Errorf("got %v, %v; want an empty directory", left, err)
	}
}

func checkTrial(t *testing.T, trial *trial) {
	var want, got []string
	if trial.set.fullKeys > 0 {
		want = append(want, trial.set.load.name)
	}
	for i, w := range trial.set.workloads {
		want = append(want, w.name)
		trial.set.workloads[i].expires = false // do not wait for the TTL
	}
	want = append(want, totalRow)
	trial.emit = func(s sample) {
		got = append(got, s.workload)
		measured := s.values[diskColumn] > 0 && s.values[peakColumn] > 0 &&
			s.values[stallsColumn] >= 0 && s.values[electionsColumn] >= 0
		if !measured || s.values[throughputColumn] == 0 || s.values[errorsColumn] != 0 {
			t.Errorf("want throughput, resource use and no errors: %v", s)
		}
	}
	if err := trial.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if strings.Join(got, "; ") != strings.Join(want, "; ") {
		t.Errorf("got the rows %q, want %q", got, want)
	}
}
