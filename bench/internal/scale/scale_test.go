package scale

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
)

func TestQuotaLeavesCPUsToTheClients(t *testing.T) {
	for name, test := range map[string]struct {
		sizes       []int
		cpus        int
		quota, want float64 // zero: an error
	}{
		"default":          {[]int{3, 10}, 2, 0, 0.1},
		"a large machine":  {[]int{3, 9}, 64, 0, maxQuota},
		"too much":         {[]int{3, 9}, 2, 0.2, 0},
		"too many nodes":   {[]int{3, 30}, 2, 0, 0},
		"fewer replicas":   {[]int{1, 3}, 2, 0, 0},
		"a repeated size":  {[]int{3, 3}, 2, 0, 0},
		"below the kernel": {[]int{3}, 2, 0.01, 0},
	} {
		o := Options{
			Sizes: test.sizes, CPUs: test.cpus, Quota: test.quota,
			ClientsPerNode: 1, Pipeline: 2, Duration: time.Second, Rounds: 1,
		}
		err := o.complete()
		if (err != nil) != (test.want == 0) || err == nil && o.Quota != test.want {
			t.Errorf("%s: got %v, %v; want %v", name, o.Quota, err, test.want)
		}
	}
}

// The machine's speed varies between rounds, so ratios must be taken within each.
func TestReportComparesWithinRounds(t *testing.T) {
	w := workload{"GET", "plain", 1}
	var samples []sample
	for round, rates := range [][2]float64{{100, 300}, {200, 500}, {400, 800}} {
		samples = append(samples,
			sample{w, 3, round, &bench.Result{OperationsPerSecond: rates[0], ServerCores: 0.3}},
			sample{w, 9, round, &bench.Result{
				OperationsPerSecond: rates[1], ServerCores: 0.45, OtherCores: 1.45, Errors: map[string]int64{"X": 2},
			}})
	}
	got := report(&Options{Sizes: []int{3, 9}, CPUs: 2, Quota: 0.1}, []workload{w}, samples)
	for _, want := range []string{
		"| GET, plain port | 3 | 200 (100 to 400) | 1.00 | 0.0 | 100 | 15 | 0 |",
		"| GET, plain port | 9 | 500 (300 to 800) | 2.50 (2.00 to 3.00) | 0.0 | 50 | 95 ! | 6 |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant %s", got, want)
		}
	}
}
