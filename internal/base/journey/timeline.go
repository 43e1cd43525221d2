package journey

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/katakv/katakv"
)

// Timeline renders a request trace as a text sequence diagram, with a line for each step and a column for each node.
//
//	    at ms       +ms   n1  n2  n3
//	    0.000             ●   │   │   router    received from the client
//	    0.021     0.021   ●──▶│   │   router    forwarded to n2
//	~   0.190     0.169   │   ●   │   router    received the forward
//
// If several shards took part, the role is followed by the shard. A tilde marks times that another node has measured.
// The last line says by how much they may be wrong. Each line ends with a line feed. Without steps the result is empty.
func Timeline(r Report) string {
	if len(r.Steps) == 0 {
		return ""
	}
	t := timeline{nodes: nodesOf(r.Steps), shards: shardsWidth(r.Steps)}
	t.header()
	before := time.Duration(0)
	for i := range r.Steps {
		t.step(&r.Steps[i], before)
		before = r.Steps[i].At
	}
	t.footer(r)
	return t.out.String()
}

// timeline is the state of Timeline.
type timeline struct {
	out    strings.Builder
	nodes  []katakv.NodeID
	shards int           // width of the column for shards; zero: there is none
	margin time.Duration // the largest
}

// nodesOf returns the sorted ids of all nodes that appear in a trace. Each gets a column in the diagram of Timeline.
func nodesOf(steps []Step) []katakv.NodeID {
	var nodes []katakv.NodeID
	for i := range steps {
		for _, node := range []katakv.NodeID{steps[i].Node, steps[i].Peer} {
			if node != 0 {
				nodes = append(nodes, node)
			}
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// shardsWidth returns the width of the shard column in the diagram of Timeline: that of the longest shard name. It
// returns zero, which omits the column, unless the trace involves several shards.
func shardsWidth(steps []Step) int {
	var first katakv.ShardID
	width, several := 0, false
	for i := range steps {
		shard := steps[i].Shard
		if shard == 0 {
			continue
		}
		if first == 0 {
			first = shard
		}
		width, several = max(width, len(shard.String())), several || shard != first
	}
	if !several {
		return 0
	}
	return width
}

// gap is the space between the columns of two nodes, and after the last one.
const gap = 3

// width returns the width of a node's column: that of its mark or of the longest node name, and the gap.
func (t *timeline) width() int {
	longest := t.nodes[len(t.nodes)-1].String()
	return max(gap+1, len(longest)+2)
}

func (t *timeline) header() {
	names := ""
	for _, node := range t.nodes {
		names += pad(node.String(), t.width())
	}
	fmt.Fprintf(&t.out, "  %8s  %8s   %s\n", "at ms", "+ms", strings.TrimRight(names, " "))
}

// step writes the line of one trace step in the diagram: its time, the time since the previous step (before), the node
// columns, role, shard and description. A tilde marks a time that was measured on another node and is only approximate.
// The largest such error is kept for the footer.
func (t *timeline) step(s *Step, before time.Duration) {
	mark, later := " ", ""
	if s.Margin > 0 {
		mark, t.margin = "~", max(t.margin, s.Margin)
	}
	if s.At > before {
		later = milliseconds(s.At - before)
	}
	fmt.Fprintf(&t.out, "%s %8s  %8s   %s%-8s  %s%s\n",
		mark, milliseconds(s.At), later, t.nodeColumns(s), s.Role, t.shard(s), s.Text())
}

// shard returns the padded shard column of a step's line in the diagram. It is blank for a step that concerns the whole
// request, and empty if the diagram has no such column.
func (t *timeline) shard(s *Step) string {
	switch {
	case t.shards == 0:
		return ""
	case s.Shard == 0:
		return pad("", t.shards+2)
	}
	return pad(s.Shard.String(), t.shards+2)
}

// nodeColumns draws the node columns of a step's line in the sequence diagram: a vertical line for each node, a dot for
// the node that performed the step, and an arrow if the step involves a message to or from another node.
func (t *timeline) nodeColumns(s *Step) string {
	width := t.width()
	row := []rune(strings.Repeat("│"+strings.Repeat(" ", width-1), len(t.nodes)))
	at := slices.Index(t.nodes, s.Node) * width
	if at >= 0 {
		row[at] = '●'
	}
	other := slices.Index(t.nodes, s.Peer) * width
	if at >= 0 && other >= 0 && at != other {
		drawArrow(row, at, other, s.Kind)
	}
	return string(row)
}

// drawArrow draws the arrow for a step's message into a row of the sequence diagram. at is the position of the node
// that recorded the step, and other is that of its peer. The arrow points to the peer for a step that sends a request,
// and from the peer for a step that records an answer. Other steps get none.
func drawArrow(row []rune, at, other int, k Kind) {
	from, to := at, other
	switch k {
	case Forwarded, Sent, LeaderAsked:
	case Durable, Heard, Refused:
		from, to = other, at
	default:
		return // nothing was sent
	}
	step := 1
	if to < from {
		step = -1
	}
	for i := from + step; i != to; i += step {
		row[i] = '─'
	}
	row[to-step] = '▶'
	if step < 0 {
		row[to-step] = '◀'
	}
}

// footer writes the notes below the diagram: the largest error of the times that other nodes have measured, and the
// number of steps that did not fit into the trace.
func (t *timeline) footer(r Report) {
	if t.margin > 0 {
		fmt.Fprintf(&t.out, "~ timed on another node: accurate to within %s ms\n",
			milliseconds(t.margin))
	}
	if r.Dropped > 0 {
		fmt.Fprintf(&t.out, "%d more steps are left out\n", r.Dropped)
	}
}

func milliseconds(d time.Duration) string {
	return strconv.FormatFloat(float64(d)/float64(time.Millisecond), 'f', 3, 64)
}

func pad(s string, width int) string {
	return s + strings.Repeat(" ", max(width-utf8.RuneCountInString(s), 0))
}
