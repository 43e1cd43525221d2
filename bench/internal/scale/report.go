package scale

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/lab/bench"
)

// maxMachinePercent is how busy the machine may be before nodes must wait for a CPU although they have quota left.
const maxMachinePercent = 90

// sample is the result of one workload in one trial.
type sample struct {
	workload     workload
	nodes, round int
	*bench.Result
}

// String returns the sample's line of progress.
func (s sample) String() string {
	line := fmt.Sprintf("round %d, %d nodes, %v: %.0f ops/s, %.1f µs/op",
		s.round+1, s.nodes, s.workload, s.OperationsPerSecond, s.ServerMicrosPerOperation)
	if len(s.Errors) > 0 {
		line += fmt.Sprint(", errors: ", s.Errors)
	}
	return line
}

// report returns a Markdown table, with a row for each workload and size.
func report(o *Options, workloads []workload, samples []sample) string {
	var out strings.Builder
	fmt.Fprintf(&out, "Each node has %.0f %% of a CPU and %d clients, on a machine with %d CPUs. Rounds: %d of %v.\n\n",
		100*o.Quota, o.ClientsPerNode, o.CPUs, o.Rounds, o.Duration)
	writeLine := func(cells ...string) { out.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	titles := []string{"workload", "nodes", "ops/s", "ratio", "µs/op", "quota used, %", "machine, %", "errors"}
	writeLine(titles...)
	writeLine(slices.Repeat([]string{"---"}, len(titles))...)
	hasOverload := false
	for _, w := range workloads {
		baseline := roundsOf(samples, w, o.Sizes[0])
		for _, nodes := range o.Sizes {
			var rates, ratios, costs, used, machine []float64
			var failed int64
			for round, s := range roundsOf(samples, w, nodes) {
				rates = append(rates, s.OperationsPerSecond)
				ratios = append(ratios, s.OperationsPerSecond/baseline[round].OperationsPerSecond)
				costs = append(costs, s.ServerMicrosPerOperation)
				used = append(used, 100*s.ServerCores/float64(nodes)/o.Quota)
				others := max(s.OtherCores, 0) // the kernel samples the machine's total, which may come out too low
				machine = append(machine, 100*(s.ServerCores+s.ClientCores+others)/float64(o.CPUs))
				for _, count := range s.Errors {
					failed += count
				}
			}
			busy := cell(machine, 0)
			if slices.Max(machine) > maxMachinePercent {
				busy, hasOverload = busy+" !", true
			}
			writeLine(w.String(), strconv.Itoa(nodes), cell(rates, 0), cell(ratios, 2), cell(costs, 1), cell(used, 0),
				busy, strconv.FormatInt(failed, 10))
		}
	}
	if hasOverload {
		out.WriteString("\n! The machine was the limit: stop other programs, or lower -quota.\n")
	}
	return out.String()
}

// roundsOf returns the samples of a workload and size, in the order of the rounds.
func roundsOf(samples []sample, w workload, nodes int) []sample {
	return slices.DeleteFunc(slices.Clone(samples), func(s sample) bool { return s.workload != w || s.nodes != nodes })
}

// cell returns the median of values, with their range if they differ.
func cell(values []float64, decimals int) string {
	sorted := slices.Sorted(slices.Values(values))
	format := func(value float64) string { return strconv.FormatFloat(value, 'f', decimals, 64) }
	low, high := format(sorted[0]), format(sorted[len(sorted)-1])
	if low == high {
		return low
	}
	median := (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	return fmt.Sprintf("%s (%s to %s)", format(median), low, high)
}
