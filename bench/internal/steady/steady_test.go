package steady

import (
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/bench/internal/servers"
	"github.com/katakv/katakv/internal/testbed/memgroup"
	"github.com/katakv/katakv/internal/testbed/require"
)

func windowsOf(commands ...int64) []window {
	windows := make([]window, len(commands))
	for i, count := range commands {
		windows[i] = window{tally: tally{commands: count}, length: time.Second, expired: math.NaN()}
	}
	return windows
}

func TestReportJudgesTheSecondHalf(t *testing.T) {
	queue := scenario{load: &load{name: "queue"}, nodes: 1}
	windows := windowsOf(1000, 10, 300, 100)
	windows[0].errors, windows[1].slowest, windows[1].layers = 2, time.Minute, 90
	windows[2].slowest, windows[2].layers = time.Second, 7
	got := report([]result{
		judge(&trial{scenario: queue, server: servers.Spec{Name: "new"}}, windows),
		judge(&trial{scenario: queue, server: servers.Spec{Name: "kvrocks", Kvrocks: true}}, windowsOf(1, 1, 800, 800)),
	})
	const want = "| queue | new | 200 | 0.25 | 0.20 | 0.50 | 1000 | 2 | - | 7 | 0 | 0 |"
	if !strings.Contains(got, want) {
		t.Errorf("want %q in:\n%s", want, got)
	}
}

func TestAllLoadsSucceed(t *testing.T) {
	require.Root(t)
	require.Available(t, memgroup.Available())
	options := Options{
		Servers: []string{require.Binary(t)}, Loads: `^\w+$|fields 3x16`, Dir: t.TempDir(), MemoryBytes: 128 << 20,
		Duration: 400 * time.Millisecond, Interval: 200 * time.Millisecond, Rounds: 1,
	}
	trials, err := options.plan()
	if err != nil || len(trials) != len(loads)+1 {
		t.Fatalf("got %d trials, %v; want one for each load, and one on three nodes", len(trials), err)
	}
	for _, trial := range trials {
		// A small fill will do, except that the queue needs its backlog.
		own := *trial.scenario.load
		if own.exceedsMemory {
			own.fillOperations = func(*client) int64 { return pipelineOperations }
		}
		trial.scenario.load = &own
		windows, err := trial.run(t.Context(), io.Discard)
		if err != nil {
			t.Fatalf("%v: %v", trial, err)
		}
		all := &windows[0]
		all.extend(&windows[1])
		measured := all.peakBytes > 0 && all.diskBytes > 0 && all.layers >= 0 && all.expired >= 0
		if all.errors > 0 || !measured {
			t.Errorf("%v: want resource use and no errors: %v", trial, all)
		}
	}
}
