package bench

import (
	"fmt"
	"html"
	"strings"
)

// measured is what one measurement gives, by the columns of the report.
type measured [len(peerColumns)]float64

const (
	perSecond = iota
	processor
	median
	p99
	p999
	memory
	disk
)

// peerColumns are the headings.
var peerColumns = [...]string{"operations/s", "CPU us an operation", "p50 ms", "p99 ms", "p99.9 ms", "memory MiB", "disk MiB"}

// PeersReport is what [MeasurePeers] has measured.
type PeersReport struct {
	names []string
	loads []peerLoad
	rows  [][][]measured // by load, system and round
	// clients is that of the systems that were loaded by their own clients; nil: there are none.
	clients *PeersReport
	// oneAddress is that of MeasureOneAddress; nil: there is none.
	oneAddress *PeersReport
}

func newPeersReport(peers []peer, loads []peerLoad) *PeersReport {
	r := &PeersReport{loads: loads, rows: make([][][]measured, len(loads))}
	for _, p := range peers {
		r.names = append(r.names, p.name)
	}
	for i := range r.rows {
		r.rows[i] = make([][]measured, len(peers))
	}
	return r
}

func (r *PeersReport) add(load, peer int, m measured) {
	r.rows[load][peer] = append(r.rows[load][peer], m)
}

// column returns the range of a column, as it is and divided by what the first system had in the same round.
func (r *PeersReport) column(load, peer, column int) (value, ratio *Range) {
	var values, ratios []float64
	for round, m := range r.rows[load][peer] {
		values = append(values, m[column])
		ratios = append(ratios, m[column]/r.rows[load][0][round][column])
	}
	return newRange(values), newRange(ratios)
}

// Table returns the report as tables in Markdown: medians of all rounds, and behind each how it compares with the first system within
// a round, with the least and largest.
func (r *PeersReport) Table() string {
	var text strings.Builder
	for load := range r.rows {
		fmt.Fprintf(&text, "\n| %s | %s |\n|%s\n", r.loads[load].name, strings.Join(peerColumns[:], " | "), strings.Repeat(" --- |", 1+len(peerColumns)))
		for peer, name := range r.names {
			text.WriteString("| " + name + " |")
			for column := range peerColumns {
				value, ratio := r.column(load, peer, column)
				fmt.Fprintf(&text, " %.*f", digits(value.Median), value.Median)
				if peer > 0 {
					fmt.Fprintf(&text, ", %.2fx (%.2f to %.2f)", ratio.Median, ratio.Min, ratio.Max)
				}
				text.WriteString(" |")
			}
			text.WriteString("\n")
		}
	}
	if r.oneAddress != nil {
		text.WriteString("\nThrough one address:\n" + r.oneAddress.Table())
	}
	if r.clients != nil {
		text.WriteString("\nEach by its own Go client:\n" + r.clients.Table())
	}
	return text.String()
}

// digits is how many a number needs behind the point.
func digits(value float64) int {
	if value < 100 {
		return 1
	}
	return 0
}

// Measures of the plot, in pixels.
const (
	plotWidth, plotLeft = 860, 150
	plotBar, plotGap    = 18, 34
	plotScale           = 240 // of a bar that is as long as the first system's
	plotLongest         = 2.6 // beyond it a bar is cut; its number is true
)

// SVG draws throughput beside that of the first system.
func (r *PeersReport) SVG() string {
	var svg strings.Builder
	height := 60 + len(r.rows)*(len(r.names)*plotBar+plotGap)
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="Operations a second beside %s">`+"\n",
		plotWidth, height, html.EscapeString(r.names[0]))
	svg.WriteString(`<style>text { font: 13px system-ui, sans-serif; fill: #1d2428 } .head { font-weight: 600 } .page { fill: #fcfcfa } .bar { fill: #b4bdc3 } .own { fill: #0b7a75 }
@media (prefers-color-scheme: dark) { text { fill: #e4e9ec } .page { fill: #14181b } .bar { fill: #56636b } .own { fill: #35b5ad } }</style>` + "\n")
	fmt.Fprintf(&svg, `<rect class="page" width="%d" height="%d" rx="8"/>`+"\n", plotWidth, height)
	fmt.Fprintf(&svg, `<text class="head" x="24" y="30">Operations a second: %s is 1</text>`+"\n", html.EscapeString(r.names[0]))
	y := 60
	for load := range r.rows {
		fmt.Fprintf(&svg, `<text class="head" x="24" y="%d">%s</text>`+"\n", y, r.loads[load].name)
		for peer, name := range r.names {
			y += plotBar
			_, ratio := r.column(load, peer, perSecond)
			length := min(ratio.Median, plotLongest) * plotScale
			class := "bar"
			if name == ownName {
				class = "own"
			}
			fmt.Fprintf(&svg, `<text x="%d" y="%d" text-anchor="end">%s</text><rect class="%s" x="%d" y="%d" width="%.0f" height="%d"/><text x="%.0f" y="%d">%.2f</text>`+"\n",
				plotLeft, y, html.EscapeString(name), class, plotLeft+10, y-plotBar+6, length, plotBar-4, plotLeft+16+length, y, ratio.Median)
		}
		y += plotGap
	}
	svg.WriteString("</svg>\n")
	return svg.String()
}
