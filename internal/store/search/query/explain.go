package query

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// These limits keep the size of an explanation proportional to that of the query.
const maxIndent, maxLabelBytes = 32, 128

var markerSigns = strings.NewReplacer(text.StemMarker, "+", text.PhoneticMarker, "<")

// Explain returns the tree for FT.EXPLAIN, one node on each line.
func (q *Query) Explain(ix *schema.Index) string {
	e := explainer{index: ix}
	if k := q.KNN; k != nil {
		e.group(fmt.Sprintf("%sKNN %d AS %s", e.label(k.Field), k.K, k.As), q.Root)
	} else {
		e.node(q.Root)
	}
	return e.out.String()
}

type explainer struct {
	index *schema.Index
	out   strings.Builder
	depth int
}

// node writes a query node and its children for FT.EXPLAIN, one on each line. The unprintable markers of stems and
// phonetic codes are shown as + and <.
func (e *explainer) node(n Node) {
	switch n := n.(type) {
	case *All:
		e.line("<WILDCARD>")
	case *None:
		e.line("<empty>")
	case *And:
		e.group("INTERSECT", n.Children...)
	case *Or:
		e.group("UNION", n.Children...)
	case *Not:
		e.group("NOT", n.Child)
	case *Optional:
		e.group("OPTIONAL", n.Child)
	case *Boost:
		e.group(fmt.Sprint("WEIGHT ", n.Weight), n.Child)
	case *Phrase:
		e.group(fmt.Sprintf("PHRASE slop=%d inorder=%t", n.Slop, n.InOrder), n.Children...)
	case *Term:
		e.line("%s%s", e.label(n.Fields...), markerSigns.Replace(n.Term))
	case *Pattern:
		e.line("%sPATTERN{%s}", e.label(n.Fields...), n.Glob)
	case *Fuzzy:
		e.line("%sFUZZY{%s %d}", e.label(n.Fields...), n.Term, n.Distance)
	case *Tags:
		e.line("%sTAG%q", e.label(n.Field), n.Tags)
	case *Range:
		e.line("%sNUMERIC[%v %v]", e.label(n.Field), n.Min, n.Max)
	case *Circle:
		e.line("%sGEO[%v %v %v m]", e.label(n.Field), n.Center.Longitude, n.Center.Latitude, n.Meters)
	case *VectorRange:
		e.line("%sVECTOR_RANGE[%v]", e.label(n.Field), n.Radius)
	case *Missing:
		e.line("%sISMISSING", e.label(n.Field))
	}
}

// group writes a query node that has children for FT.EXPLAIN: its title, then the children in braces, one level deeper.
func (e *explainer) group(title string, children ...Node) {
	e.line("%s {", title)
	e.depth++
	for _, child := range children {
		e.node(child)
	}
	e.depth--
	e.line("}")
}

func (e *explainer) line(format string, args ...any) {
	e.out.WriteString(strings.Repeat("  ", min(e.depth, maxIndent)))
	fmt.Fprintf(&e.out, format+"\n", args...)
}

// label returns the prefix that names a clause's fields in FT.EXPLAIN, such as `@title|body:`. A long list is
// truncated, because it is repeated for every term.
func (e *explainer) label(fields ...int) string {
	names := ""
	for _, field := range fields {
		name := e.index.Fields[field].Name
		if len(names)+len(name) > maxLabelBytes {
			return "@" + names + "...:"
		}
		names += name + "|"
	}
	return "@" + strings.TrimSuffix(names, "|") + ":"
}
