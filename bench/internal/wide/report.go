package wide

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// result has the samples of a row, for each server and round.
type result struct {
	name    string
	samples [][]sample
}

// median returns the median of a server's rounds.
func (r *result) median(server int, of func(sample) float64) float64 {
	var values []float64
	for _, s := range r.samples[server] {
		values = append(values, of(s))
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func (r *result) perSecond(server int) float64 {
	return r.median(server, func(s sample) float64 { return s.perSecond })
}

// gap returns the throughput of the first server relative to the fastest other one, or infinity without any.
func (r *result) gap() float64 {
	gap := math.Inf(1)
	for server := 1; server < len(r.samples); server++ {
		ratio := r.perSecond(0) / r.perSecond(server)
		if ratio < gap { // false for NaN
			gap = ratio
		}
	}
	return gap
}

// line returns the row of the report.
func (r *result) line() string {
	cells := []string{r.name}
	for server := range r.samples {
		cpu := r.median(server, func(s sample) float64 { return s.cpuMicros })
		cell := fmt.Sprintf("%.0f; %.1f", r.perSecond(server), cpu)
		if math.IsNaN(cpu) {
			cell = "-"
		}
		cells = append(cells, cell)
	}
	return tableLine(append(cells, strings.Replace(fmt.Sprintf("%.3f", r.gap()), "+Inf", "-", 1))...)
}

func tableLine(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func tableHead(titles ...string) string {
	return tableLine(titles...) + tableLine(slices.Repeat([]string{"---"}, len(titles))...)
}

// report returns two Markdown tables: the rows with the worst gap first, and a comparison of each pair of servers.
func report(servers []string, results []result) string {
	slices.SortStableFunc(results, func(a, b result) int { return cmp.Compare(a.gap(), b.gap()) })
	var out strings.Builder
	out.WriteString(tableHead(slices.Concat([]string{"ops/s; CPU time in µs"}, servers, []string{"gap"})...))
	for i := range results {
		out.WriteString(results[i].line())
	}
	out.WriteString("\n" + tableHead("throughput of", "relative to", "rows", "median", "quartiles", "below 0.1x", "worst"))
	for a := range servers {
		for b := a + 1; b < len(servers); b++ {
			out.WriteString(tableLine(append([]string{servers[a], servers[b]}, compare(results, a, b)...)...))
		}
	}
	return out.String()
}

// compare summarizes the throughput of server a relative to b, in the rows that both have run.
func compare(results []result, a, b int) (cells []string) {
	const slow = 0.1
	ratio := func(r result) float64 { return r.perSecond(a) / r.perSecond(b) }
	shared := slices.DeleteFunc(slices.Clone(results), func(r result) bool { return math.IsNaN(ratio(r)) })
	if len(shared) == 0 {
		return []string{"0", "-", "-", "-", "-"}
	}
	slices.SortFunc(shared, func(x, y result) int { return cmp.Compare(ratio(x), ratio(y)) })
	slowRows, _ := slices.BinarySearchFunc(shared, slow, func(r result, bound float64) int {
		return cmp.Compare(ratio(r), bound)
	})
	quartile := func(q int) float64 { return ratio(shared[len(shared)*q/4]) }
	return []string{
		fmt.Sprint(len(shared)), fmt.Sprintf("%.2fx", quartile(2)), fmt.Sprintf("%.2f to %.2f", quartile(1), quartile(3)),
		fmt.Sprint(slowRows), fmt.Sprintf("%.3fx: %s", quartile(0), shared[0].name),
	}
}
