package steady

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// result is the second half of a trial.
type result struct {
	*trial
	window
	// first and worst are the throughputs of the trial's first window, and of the slowest one in the second half.
	first, worst float64
}

func judge(t *trial, windows []window) result {
	r := result{trial: t, first: windows[0].throughput(), worst: math.Inf(1)}
	for i := range windows {
		w := &windows[i]
		if i < len(windows)/2 {
			r.errors += w.errors
			continue
		}
		r.extend(w)
		r.worst = min(r.worst, w.throughput())
	}
	return r
}

// report returns a Markdown table.
func report(results []result) string {
	var out strings.Builder
	writeLine := func(cells ...string) { out.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	titles := []string{
		"load", "server", "commands/s", "of Kvrocks", "of start", "worst window", "slowest ms", "errors", "expired/s",
		"layers", "RSS MiB", "disk MB",
	}
	writeLine(titles...)
	writeLine(slices.Repeat([]string{"---"}, len(titles))...)
	for i := range results {
		r := &results[i]
		mean := r.throughput()
		writeLine(r.scenario.String(), r.server.Name, number(mean, 0), number(mean/baseline(results, r), 2),
			number(mean/r.first, 2), number(r.worst/mean, 2), number(r.slowest.Seconds()*1000, 0),
			strconv.FormatInt(r.errors, 10), number(r.expired/r.length.Seconds(), 0), number(r.layers, 0),
			number(r.peakBytes/(1<<20), 0), number(r.diskBytes/1e6, 0))
	}
	return out.String()
}

// baseline returns the throughput of Kvrocks in the same scenario and round, or NaN.
func baseline(results []result, of *result) float64 {
	for i := range results {
		r := &results[i]
		if r.server.Kvrocks && r.scenario == of.scenario && r.round == of.round {
			return r.throughput()
		}
	}
	return math.NaN()
}

// number formats a value, or a dash for NaN.
func number(value float64, decimals int) string {
	if math.IsNaN(value) {
		return "-"
	}
	return strconv.FormatFloat(value, 'f', decimals, 64)
}
