package compare

import (
	"fmt"
	"html"
	"strings"
)

// Sizes in the drawing.
const (
	svgWidth   = 860
	labelRight = 190 // right edge of the methods' names
	panelWidth = 200
	panelGap   = 24
	panelTop   = 112
	rowHeight  = 34
	barHeight  = 20
	valueWidth = 58 // space for a number after the longest bar
)

// svgStyle works on light and dark pages.
const svgStyle = `<style>
text { font: 13px system-ui, "DejaVu Sans", sans-serif; fill: #1d2428 }
.title { font-size: 17px; font-weight: 600 } .head { font-weight: 600 } .soft { fill: #5b676f; font-size: 12px }
.page { fill: #fcfcfa } .bar { fill: #b4bdc3 } .own { fill: #0b7a75 } ` +
	`.minimum { stroke: #b3441e; stroke-width: 1.5; stroke-dasharray: 4 3 }
@media (prefers-color-scheme: dark) {
text { fill: #e4e9ec } .soft { fill: #9daab2 }
.page { fill: #14181b } .bar { fill: #56636b } .own { fill: #35b5ad } .minimum { stroke: #f0855a }
}
</style>
`

// panel is one bar chart. The panels are drawn side by side.
type panel struct {
	head, note string
	values     []float64 // by method; 1 means 100 %
	minimum    float64   // where to draw the dashed line; zero means none
	full       float64   // value of a bar as wide as the panel
}

// SVG draws the result: which keys move when nodes join, which when nodes leave, and how full the fullest node is.
func (r *Result) SVG() string {
	var svg strings.Builder
	height := panelTop + rowHeight*len(r.Methods) + 14
	fmt.Fprintf(&svg,
		`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" `+
			`aria-label="Keys that move when nodes join or leave">`+"\n",
		svgWidth, height)
	svg.WriteString(svgStyle)
	fmt.Fprintf(&svg, `<rect class="page" width="%d" height="%d" rx="8"/>`+"\n", svgWidth, height)
	fmt.Fprintf(&svg, `<text class="title" x="24" y="34">Keys that move when nodes join or leave</text>`+"\n")
	fmt.Fprintf(&svg,
		`<text class="soft" x="24" y="54">%s; the dashed line is the least that an even spread allows</text>`+"\n",
		r.what())
	for row, m := range r.Methods {
		class := ""
		if row == r.own() {
			class = ` class="head"`
		}
		fmt.Fprintf(&svg, `<text%s x="%d" y="%d" text-anchor="end">%s</text>`+"\n", class, labelRight, rowTop(row)+15,
			html.EscapeString(m.Name))
	}
	for i, p := range r.panels() {
		p.draw(&svg, labelRight+14+i*(panelWidth+panelGap), r.own())
	}
	svg.WriteString("</svg>\n")
	return svg.String()
}

// own returns the row of KataKV, which is the last.
func (r *Result) own() int { return len(r.Methods) - 1 }

// what describes the keys and nodes.
func (r *Result) what() string {
	if r.Copies == 1 {
		return fmt.Sprintf("%d keys on %d nodes", r.Keys, r.Nodes)
	}
	return fmt.Sprintf("%d keys with %d copies each on %d nodes", r.Keys, r.Copies, r.Nodes)
}

// panels returns the three bar charts of the comparison, with a bar for each placement method: the share of keys that
// move when nodes join, the share when nodes leave, and the excess of the fullest node. The first two have the same
// scale.
func (r *Result) panels() []panel {
	copies := float64(max(r.Keys*r.Copies, 1))
	join := panel{
		head: fmt.Sprintf("%d → %d nodes", r.Nodes, r.Nodes+r.Add), note: "keys that move",
		minimum: r.JoinMinimum / copies,
	}
	leave := panel{
		head: fmt.Sprintf("%d → %d nodes", r.Nodes, r.Nodes-r.Remove), note: "keys that move",
		minimum: r.LeaveMinimum / copies,
	}
	even := panel{head: "Fullest node", note: fmt.Sprintf("above its fair share, of %d", r.Nodes+r.Add)}
	for _, m := range r.Methods {
		join.values = append(join.values, float64(m.Joined.Moved)/copies)
		leave.values = append(leave.values, float64(m.Left.Moved)/copies)
		even.values = append(even.values, m.Joined.Surplus)
		join.full = max(join.full, float64(m.Joined.Moved)/copies, float64(m.Left.Moved)/copies)
		even.full = max(even.full, m.Joined.Surplus, 0.1)
	}
	leave.full = join.full
	return []panel{join, leave, even}
}

func rowTop(row int) int { return panelTop + row*rowHeight }

// draw writes one bar chart as SVG, with its left edge at x = left. own is the row of KataKV, which is highlighted. A
// dashed line marks the theoretical minimum, if there is one.
func (p *panel) draw(svg *strings.Builder, left, own int) {
	fmt.Fprintf(svg, `<text class="head" x="%d" y="84">%s</text><text class="soft" x="%d" y="101">%s</text>`+"\n", left,
		p.head, left, p.note)
	scale := (panelWidth - valueWidth) / max(p.full, 0.01)
	for row, value := range p.values {
		class := "bar"
		if row == own {
			class = "own"
		}
		width := max(value*scale, 1)
		fmt.Fprintf(svg, `<rect class="%s" x="%d" y="%d" width="%.1f" height="%d" rx="2"/>`, class, left, rowTop(row),
			width, barHeight)
		fmt.Fprintf(svg, `<text x="%.1f" y="%d">%.1f %%</text>`+"\n", float64(left)+width+7, rowTop(row)+15, 100*value)
	}
	if p.minimum > 0 {
		x := float64(left) + p.minimum*scale
		fmt.Fprintf(svg, `<line class="minimum" x1="%.1f" x2="%.1f" y1="%d" y2="%d"/>`+"\n", x, x, panelTop-6,
			rowTop(len(p.values))-rowHeight+barHeight+6)
	}
}
