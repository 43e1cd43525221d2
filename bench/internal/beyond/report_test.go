package beyond

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/bench/internal/servers"
)

// addRounds adds a sample for each throughput.
func addRounds(r *report, workload, server string, throughputs ...float64) {
	for round, throughput := range throughputs {
		s := newSample(server, round)
		s.row = row{slowDisk, "small", workload}
		s.values[throughputColumn] = throughput
		r.samples = append(r.samples, s)
	}
}

func wantLines(t *testing.T, r *report, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(r.String(), want) {
			t.Errorf("want %q in:\n%s", want, r)
		}
	}
}

func TestRatiosUseTheBestKvrocksOfEachRow(t *testing.T) {
	r := &report{
		servers: []servers.Spec{{Name: "new"}, {Name: "a", Kvrocks: true}, {Name: "b", Kvrocks: true}},
	}
	addRounds(r, "GET", "new", 800, 900, 1400)
	addRounds(r, "GET", "a", 100, 100, 200)
	addRounds(r, "GET", "b", 50, 50, 1000) // has the best round, but not the best median
	addRounds(r, "SET", "new", 100, 100, 100)
	addRounds(r, "SET", "a", 100, 100, 100)
	addRounds(r, "SET", "b", 200, 200) // failed in the last round
	addRounds(r, "EXPIRE", "new", 100) // has no baseline
	addRounds(r, "HSET", "new", 300)
	addRounds(r, "HSET", "a", 100)
	addRounds(r, loadRow, "new", 10) // is no workload
	addRounds(r, loadRow, "a", 100)
	wantLines(t, r,
		"| small | GET | new | 900 (800 to 1400) | 8.00 (7.00 to 9.00) |",
		"| small | SET | new | 100 | 0.50 |",
		"| small | EXPIRE | new | 100 |  |",
		"- new: median 3.00x (workloads: 3), worst 0.50x (small: SET)",
	)
}

func TestFirstServerIsTheBaselineWithoutKvrocks(t *testing.T) {
	r := &report{servers: []servers.Spec{{Name: "old"}, {Name: "new"}}}
	addRounds(r, "GET", "old", 100, 100)
	addRounds(r, "GET", "new", 200, 400)
	wantLines(t, r, "| small | GET | new | 300 (200 to 400) | 3.00 (2.00 to 4.00) |")
}
