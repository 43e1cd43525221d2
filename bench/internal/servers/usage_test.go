package servers

import (
	"math"
	"testing"
)

func TestNumberAfter(t *testing.T) {
	const text = "# HELP a_total Some 5.\ncancelled_bytes: 1\nbytes:\t 2 kB\na_total 1.5e+06\n"
	if a, b := numberAfter(text, "a_total "), numberAfter(text, "bytes:"); a != 1.5e6 || b != 2 {
		t.Errorf("got %v and %v, want 1.5e6 and 2", a, b)
	}
	if got := numberAfter(text, "b_total "); !math.IsNaN(got) {
		t.Errorf("got %v for an absent metric, want NaN", got)
	}
}
