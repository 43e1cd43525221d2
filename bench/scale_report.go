package bench

import (
	"fmt"
	"html"
	"strings"
)

// ownName is how reports call KataKV.
const ownName = "KataKV"

// ScaleReport is what [MeasureScale] has measured.
type ScaleReport struct {
	*PeersReport
	clients int         // how many of the loads, the first ones, are about clients; the others are about keys
	filled  [][]float64 // keys written in a second, by system and number of keys
	// many has freshKind and pipelinedKind for each number of keys.
	many *PeersReport
}

func newScaleReport(options ScaleOptions, peers []peer) *ScaleReport {
	var loads []peerLoad
	for _, clients := range options.Clients {
		for _, l := range scaleKinds {
			l.name += fmt.Sprintf(", %d clients", clients)
			l.connections, l.keys = clients, options.Keys[0]
			loads = append(loads, l)
		}
	}
	r := &ScaleReport{clients: len(loads), filled: make([][]float64, len(peers))}
	var many []peerLoad
	for _, keys := range options.Keys {
		for _, l := range []peerLoad{freshKind, pipelinedKind} {
			l.name += fmt.Sprintf(", %d keys", keys)
			l.connections, l.keys = workloadConnections, keys
			many = append(many, l)
		}
		for _, l := range scaleKinds {
			l.name += fmt.Sprintf(", %d keys", keys)
			l.connections, l.keys = workloadConnections, keys
			loads = append(loads, l)
		}
	}
	r.PeersReport, r.many = newPeersReport(peers, loads), newPeersReport(peers, many)
	return r
}

// fills reports whether more keys are to be written before a load.
func (r *ScaleReport) fills(load int) bool {
	return load == 0 || r.loads[load].keys != r.loads[load-1].keys
}

// Table returns the report as tables in Markdown: see [PeersReport.Table].
func (r *ScaleReport) Table() string {
	text := r.PeersReport.Table() + r.many.Table() + "\n| keys written in a second |"
	for load := range r.loads {
		if r.fills(load) {
			text += fmt.Sprintf(" %d keys |", r.loads[load].keys)
		}
	}
	text += "\n|" + strings.Repeat(" --- |", 1+len(r.filled[0]))
	for peer, name := range r.names {
		text += "\n| " + name + " |"
		for _, speed := range r.filled[peer] {
			text += fmt.Sprintf(" %.0f |", speed)
		}
	}
	return text + "\n"
}

// Measures of the plot of scale, in pixels.
const (
	chartWidth, chartHeight = 360, 200
	chartLeft, chartTop     = 70, 70
	chartApart              = 450
	chartLines              = 4 // across the chart
)

// SVG draws operations a second and processor time for each, by clients and by keys.
func (r *ScaleReport) SVG() string {
	var svg strings.Builder
	width, height := 2*chartApart+20, 2*(chartHeight+100)+40
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="Operations a second and processor time, by clients and by keys">`+"\n",
		width, height)
	svg.WriteString(`<style>text { font: 12px system-ui, sans-serif; fill: #1d2428 } .head { font-weight: 600 } .page { fill: #fcfcfa } .grid { stroke: #dde2e5 }
polyline { fill: none; stroke-width: 2; stroke: #8b979e } .own { stroke: #0b7a75 } .GET { stroke-dasharray: 5 4 }
@media (prefers-color-scheme: dark) { text { fill: #e4e9ec } .page { fill: #14181b } .grid { stroke: #2b3338 } polyline { stroke: #7c8a93 } .own { stroke: #35b5ad } }</style>` + "\n")
	fmt.Fprintf(&svg, `<rect class="page" width="%d" height="%d" rx="8"/>`+"\n", width, height)
	fmt.Fprintf(&svg, `<text x="24" y="28">coloured: %s; grey: %s. Whole lines: SET; broken: GET</text>`+"\n", ownName, html.EscapeString(r.names[0]))
	for row, column := range []int{perSecond, processor} {
		y := chartTop + row*(chartHeight+100)
		r.chart(&svg, column, 0, r.clients, chartLeft, y)
		r.chart(&svg, column, r.clients, len(r.loads), chartLeft+chartApart, y)
	}
	svg.WriteString("</svg>\n")
	return svg.String()
}

// chart draws a column for some of the loads, which stand at equal distances.
func (r *ScaleReport) chart(svg *strings.Builder, column, from, to, x, y int) {
	most := 0.0
	for load := from; load < to; load++ {
		for peer := range r.names {
			value, _ := r.column(load, peer, column)
			most = max(most, value.Median)
		}
	}
	_, over, _ := strings.Cut(r.loads[from].name, ", ")
	_, over, _ = strings.Cut(over, " ")
	fmt.Fprintf(svg, `<text class="head" x="%d" y="%d">%s, by %s</text>`+"\n", x, y-12, peerColumns[column], over)
	for line := range chartLines + 1 {
		at := y + chartHeight - line*chartHeight/chartLines
		fmt.Fprintf(svg, `<line class="grid" x1="%d" x2="%d" y1="%d" y2="%d"/><text x="%d" y="%d" text-anchor="end">%.0f</text>`+"\n",
			x, x+chartWidth, at, at, x-6, at+4, most*float64(line)/chartLines)
	}
	steps := max((to-from)/len(scaleKinds)-1, 1)
	place := func(load int) int { return x + (load-from)/len(scaleKinds)*chartWidth/steps }
	for load := from; load < to; load += len(scaleKinds) {
		_, number, _ := strings.Cut(r.loads[load].name, ", ")
		number, _, _ = strings.Cut(number, " ")
		fmt.Fprintf(svg, `<text x="%d" y="%d" text-anchor="middle">%s</text>`+"\n", place(load), y+chartHeight+18, number)
	}
	for peer, name := range r.names {
		for kind := range scaleKinds {
			class := scaleKinds[kind].name
			if name == ownName {
				class += " own"
			}
			fmt.Fprintf(svg, `<polyline class="%s" points="`, class)
			for load := from + kind; load < to; load += len(scaleKinds) {
				value, _ := r.column(load, peer, column)
				fmt.Fprintf(svg, "%d,%.0f ", place(load), float64(y+chartHeight)-value.Median/most*chartHeight)
			}
			svg.WriteString("\"/>\n")
		}
	}
}
