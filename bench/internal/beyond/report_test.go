package beyond

import (
	"math"
	"strings"
	"testing"
)

// addRounds adds a sample for each throughput.
func addRounds(r *report, workload, server string, throughputs ...float64) {
	for round, throughput := range throughputs {
		s := newSample(server, round)
		s.row = row{slowDisk, loadedPhase, "small", workload}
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
		disks:   []string{slowDisk},
		servers: []serverSpec{{name: "new"}, {name: "a", kvrocks: true}, {name: "b", kvrocks: true}},
	}
	addRounds(r, "GET", "new", 800, 900, 1400)
	addRounds(r, "GET", "a", 100, 100, 200)
	addRounds(r, "GET", "b", 50, 50, 1000) // has the best round, but not the best median
	addRounds(r, "SET", "new", 100, 100, 100)
	addRounds(r, "SET", "a", 100, 100, 100)
	addRounds(r, "SET", "b", 200, 200) // failed in the last round
	addRounds(r, "EXPIRE", "new", 100) // has no baseline
	wantLines(t, r,
		"| small | GET | new | 900 (800 to 1400) | 8.00 (7.00 to 9.00) |",
		"| small | SET | new | 100 | 0.50 |",
		"| small | EXPIRE | new | 100 |  |",
		"- new: geometric mean 2.00x (rows: 2), worst 0.50x (small: SET)",
	)
}

func TestFirstServerIsTheBaselineWithoutKvrocks(t *testing.T) {
	r := &report{servers: []serverSpec{{name: "old"}, {name: "new"}}}
	addRounds(r, "GET", "old", 100, 100)
	addRounds(r, "GET", "new", 200, 400)
	wantLines(t, r, "| small | GET | new | 300 (200 to 400) | 3.00 (2.00 to 4.00) |")
}

func TestNumberAfter(t *testing.T) {
	const text = "# HELP a_total Some 5.\ncancelled_bytes: 1\nbytes:\t 2 kB\na_total 1.5e+06\n"
	if a, b := numberAfter(text, "a_total "), numberAfter(text, "bytes:"); a != 1.5e6 || b != 2 {
		t.Errorf("got %v and %v, want 1.5e6 and 2", a, b)
	}
	if got := numberAfter(text, "b_total "); !math.IsNaN(got) {
		t.Errorf("got %v for an absent metric, want NaN", got)
	}
}
