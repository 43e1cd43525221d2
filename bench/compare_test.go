package bench

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

func TestCompare(t *testing.T) {
	require.Measurement(t)
	report, err := Compare(t.Context(), Options{
		Binary: builtKataKV(t), Rounds: 1, Warmup: 100 * time.Millisecond, Duration: 300 * time.Millisecond, Dir: t.TempDir(),
		Workloads: Reads(), Progress: t.Output(),
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Workloads) != 1 || report.Workloads[0].Redis.Median <= 0 || report.Workloads[0].KataKV == nil || report.Workloads[0].Ratio.Median <= 0 {
		t.Errorf("got %+v", report)
	}
}

func TestFigures(t *testing.T) {
	report := &Report{Workloads: []WorkloadReport{
		{Workload: Workload{Depth: 16}, Redis: Range{Median: 10}, Ratio: &Range{Median: 1.404, Min: 1.2, Max: 1.6}, KataKV: &Range{Median: 14}},
		{Workload: Workload{Depth: 1, Reads: true}, Redis: Range{Median: 8}},
	}}
	want := []string{
		"Redis CPU, SET at depth 16: 10.00 us/op",
		"KataKV CPU, SET at depth 16: 14.00 us/op",
		"ratio, SET at depth 16: 1.40",
		"least ratio, SET at depth 16: 1.20",
		"largest ratio, SET at depth 16: 1.60",
		"Redis CPU, GET at depth 1: 8.00 us/op",
	}
	if got := report.Figures(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
