package beyond

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// The indexes of sample.values and of columns.
const (
	throughputColumn = iota
	ratioColumn
	readsColumn
	readShareColumn
	tailColumn
	hotColumn
	errorsColumn
	diskColumn
	amplificationColumn
	peakColumn
	stallsColumn
	coreReadsColumn
	electionsColumn
	columnCount
)

// column says how to print a quantity. Samples hold seconds and bytes.
type column struct {
	title    string
	unit     float64
	decimals int
}

var columns = [columnCount]column{
	throughputColumn:    {"ops/s", 1, 0},
	ratioColumn:         {"ratio", 1, 2},
	readsColumn:         {"reads/op", 1, 2},
	readShareColumn:     {"of fio", 1, 2},
	tailColumn:          {"p99.9 ms", 1e-3, 1},
	hotColumn:           {"hot p99 ms", 1e-3, 1},
	errorsColumn:        {"errors", 1, 0},
	diskColumn:          {"disk MB", 1e6, 0},
	amplificationColumn: {"write amp.", 1, 1},
	peakColumn:          {"peak RSS MiB", 1 << 20, 0},
	stallsColumn:        {"stalls", 1, 0},
	coreReadsColumn:     {"core reads", 1, 0},
	electionsColumn:     {"elections", 1, 0},
}

// loadRow and totalRow are the names of the rows before and after the workloads.
const loadRow, totalRow = "load", "total"

// row identifies the samples that are compared with each other.
type row struct{ disk, set, workload string }

// sample is the result of one server for one row in one round.
type sample struct {
	row
	server       string
	round        int
	values       [columnCount]float64 // NaN where there is none
	firstFailure string
}

func newSample(server string, round int) sample {
	s := sample{server: server, round: round}
	for i := range s.values {
		s.values[i] = math.NaN()
	}
	return s
}

// String returns the sample's line of progress.
func (s sample) String() string {
	line := fmt.Sprintf("round %d, %s disk, %s: %s, %s", s.round+1, s.disk, s.set, s.workload, s.server)
	for i, value := range s.values {
		if !math.IsNaN(value) {
			line += " | " + columns[i].title + " " + columns[i].format(value)
		}
	}
	if s.firstFailure != "" {
		line += " | first error: " + s.firstFailure
	}
	return line
}

func (c column) format(value float64) string {
	return strconv.FormatFloat(value/c.unit, 'f', c.decimals, 64)
}

// cell returns the median of sorted values, with their range if they differ.
func (c column) cell(sorted []float64) string {
	if len(sorted) == 0 {
		return ""
	}
	low, high := c.format(sorted[0]), c.format(sorted[len(sorted)-1])
	if low == high {
		return low
	}
	return fmt.Sprintf("%s (%s to %s)", c.format(median(sorted)), low, high)
}

// sortedValues returns the values that samples have in a column.
func sortedValues(samples []sample, column int) []float64 {
	var values []float64
	for _, s := range samples {
		if !math.IsNaN(s.values[column]) {
			values = append(values, s.values[column])
		}
	}
	slices.Sort(values)
	return values
}

// median returns the median of sorted values, or NaN if there are none.
func median(sorted []float64) float64 {
	if len(sorted) == 0 {
		return math.NaN()
	}
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
