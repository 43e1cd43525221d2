package require

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// Figure reports a measured value, such as "longest gap" of 812 "ms", as a line of the test's log that `make figures`
// finds. The unit may be empty, for a ratio or a count.
func Figure(t testing.TB, name string, value float64, unit string) {
	t.Helper()
	t.Log("FIGURE " + strings.TrimSpace(name+": "+strconv.FormatFloat(value, 'f', -1, 64)+" "+unit))
}

// Times summarizes a duration that was measured several times.
type Times interface {
	Median() time.Duration
	Max() time.Duration
}

// Durations reports the median and the maximum. It reports nothing if nothing was measured.
func Durations(t testing.TB, name string, times Times) {
	t.Helper()
	if times.Max() == 0 {
		return
	}
	Figure(t, name+", median", float64(times.Median().Milliseconds()), "ms")
	Figure(t, name+", max", float64(times.Max().Milliseconds()), "ms")
}
