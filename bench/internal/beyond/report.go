package beyond

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/katakv/katakv/bench/internal/servers"
)

// report compares the samples of all servers and rounds.
type report struct {
	servers []servers.Spec
	samples []sample
}

// String returns a Markdown table with a summary for each disk.
func (r *report) String() string {
	var out strings.Builder
	for _, disk := range []string{fastDisk, slowDisk, undelayedDisk} {
		rows := r.rows(disk)
		if len(rows) == 0 {
			continue
		}
		fmt.Fprintf(&out, "\n## %s disk\n\n%s\n", disk, r.table(rows))
		for _, server := range r.servers {
			if !server.Kvrocks {
				out.WriteString(r.summary(rows, server.Name))
			}
		}
	}
	return out.String()
}

// rows returns the rows of a table, in the order in which they ran.
func (r *report) rows(disk string) []row {
	var rows []row
	for _, s := range r.samples {
		if s.disk == disk && !slices.Contains(rows, s.row) {
			rows = append(rows, s.row)
		}
	}
	return rows
}

func (r *report) table(rows []row) string {
	var out strings.Builder
	writeLine := func(cells []string) { out.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	titles := []string{"data set", "workload", "server"}
	for _, c := range columns {
		titles = append(titles, c.title)
	}
	writeLine(titles)
	writeLine(slices.Repeat([]string{"---"}, len(titles)))
	for _, row := range rows {
		for _, server := range r.servers {
			cells := []string{row.set, row.workload, server.Name}
			samples := r.compared(row, server.Name)
			for i, c := range columns {
				cells = append(cells, c.cell(sortedValues(samples, i)))
			}
			writeLine(cells)
		}
	}
	return out.String()
}

// summary returns a line with the median and the worst of a server's workloads, by their median ratios.
func (r *report) summary(rows []row, server string) string {
	var worst row
	var ratios []float64
	for _, row := range rows {
		ratio := median(sortedValues(r.compared(row, server), ratioColumn))
		if row.workload == loadRow || math.IsNaN(ratio) {
			continue
		}
		ratios = append(ratios, ratio)
		if ratio == slices.Min(ratios) {
			worst = row
		}
	}
	if len(ratios) == 0 {
		return ""
	}
	slices.Sort(ratios)
	return fmt.Sprintf("- %s: median %.2fx (workloads: %d), worst %.2fx (%s: %s)\n",
		server, median(ratios), len(ratios), ratios[0], worst.set, worst.workload)
}

// compared returns copies of a server's samples of a row, with their ratios to the baseline in the same round.
func (r *report) compared(row row, server string) []sample {
	samples := r.find(row, server)
	for _, base := range r.baseline(row) {
		for i, s := range samples {
			if s.round == base.round && base.values[throughputColumn] > 0 {
				samples[i].values[ratioColumn] = s.values[throughputColumn] / base.values[throughputColumn]
			}
		}
	}
	return samples
}

// baseline returns the samples of the Kvrocks configuration with the highest median throughput in a row. In a run
// without Kvrocks it returns those of the first server.
func (r *report) baseline(row row) []sample {
	if !slices.ContainsFunc(r.servers, func(s servers.Spec) bool { return s.Kvrocks }) {
		return r.find(row, r.servers[0].Name)
	}
	var best []sample
	bestThroughput := 0.0
	for _, server := range r.servers {
		samples := r.find(row, server.Name)
		throughput := median(sortedValues(samples, throughputColumn))
		if server.Kvrocks && throughput > bestThroughput {
			best, bestThroughput = samples, throughput
		}
	}
	return best
}

func (r *report) find(row row, server string) []sample {
	var found []sample
	for _, s := range r.samples {
		if s.row == row && s.server == server {
			found = append(found, s)
		}
	}
	return found
}
