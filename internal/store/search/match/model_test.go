package match_test

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// evaluate is the brute-force model: it reports whether a document matches, and at which positions.
func evaluate(node query.Node, d *schema.Document) (ok bool, positions []uint32) {
	terms := func(fields []int, accept func(string) bool) {
		for _, field := range fields {
			ok = ok || slices.ContainsFunc(d.Values[field].Tags, accept)
			for _, token := range d.Values[field].Tokens {
				if accept(token.Term) {
					ok, positions = true, append(positions, token.Position)
				}
			}
		}
	}
	var lists [][]uint32
	count := func(children ...query.Node) (matches int) {
		for _, child := range children {
			if ok, at := evaluate(child, d); ok {
				if matches++; len(at) > 0 {
					lists, positions = append(lists, at), append(positions, at...)
				}
			}
		}
		return matches
	}
	switch n := node.(type) {
	case *query.All:
		ok = true
	case *query.And:
		ok = count(n.Children...) == len(n.Children)
	case *query.Or:
		ok = count(n.Children...) > 0
	case *query.Not:
		ok = count(n.Child) == 0
	case *query.Optional:
		ok = count(n.Child) >= 0
	case *query.Boost:
		ok = count(n.Child) == 1
	case *query.Phrase:
		ok = count(n.Children...) == len(n.Children) && (len(lists) < 2 || anyChoiceFits(n, lists, nil))
	case *query.Term:
		terms(n.Fields, func(term string) bool { return term == n.Term })
	case *query.Tags:
		terms([]int{n.Field}, func(tag string) bool { return slices.Contains(n.Tags, tag) })
	case *query.Pattern:
		terms(n.Fields, func(term string) bool { return !text.IsDerived(term) && n.Glob.Match([]byte(term)) })
	case *query.Fuzzy:
		terms(n.Fields, func(term string) bool {
			return !text.IsDerived(term) && withinEdits([]rune(term), []rune(n.Term), n.Distance)
		})
	case *query.Range:
		ok = slices.ContainsFunc(d.Values[n.Field].Numbers, func(x float64) bool { return n.Min <= x && x <= n.Max })
	case *query.Circle:
		ok = slices.ContainsFunc(d.Values[n.Field].Points, func(p schema.Point) bool {
			// Like Redis, the index keeps a point as the center of a cell less than a meter wide.
			cell := geo.Position{Longitude: p.Longitude * (1 - 1e-15), Latitude: p.Latitude * (1 - 1e-15)}.Score()
			return geo.Distance(geo.PositionOf(float64(cell)), geo.Position(n.Center)) <= n.Meters
		})
	case *query.VectorRange:
		ok = distance(d.Values[n.Field].Vectors, n.Vector) <= n.Radius
	case *query.Missing:
		ok = !d.Values[n.Field].Present
	}
	slices.Sort(positions)
	return ok, slices.Compact(positions)
}

// yields reports whether a document matches the named range and all nodes above it.
func yields(node query.Node, d *schema.Document, name string) bool {
	if ok, _ := evaluate(node, d); !ok {
		return false
	}
	var children []query.Node
	switch n := node.(type) {
	case *query.VectorRange:
		return n.As == name
	case *query.And:
		children = n.Children
	case *query.Or:
		children = n.Children
	case *query.Phrase:
		children = n.Children
	case *query.Optional:
		return yields(n.Child, d, name)
	case *query.Boost:
		return yields(n.Child, d, name)
	}
	return slices.ContainsFunc(children, func(child query.Node) bool { return yields(child, d, name) })
}

func anyChoiceFits(phrase *query.Phrase, lists [][]uint32, chosen []uint32) bool {
	if len(lists) == 0 {
		width := int(slices.Max(chosen) - slices.Min(chosen))
		return width > 0 && width+1-len(chosen) <= phrase.Slop
	}
	return slices.ContainsFunc(lists[0], func(position uint32) bool {
		ordered := len(chosen) == 0 || position > chosen[len(chosen)-1]
		return (ordered || !phrase.InOrder) && anyChoiceFits(phrase, lists[1:], append(chosen, position))
	})
}

func withinEdits(a, b []rune, edits int) bool {
	switch {
	case edits < 0 || len(a) == 0 || len(b) == 0:
		return len(a)+len(b) <= edits
	case a[0] == b[0]:
		return withinEdits(a[1:], b[1:], edits)
	}
	return withinEdits(a[1:], b, edits-1) || withinEdits(a, b[1:], edits-1) || withinEdits(a[1:], b[1:], edits-1)
}

func floats(components ...float32) []byte {
	return must(binary.Append(nil, binary.LittleEndian, components))
}

// distance returns the least squared distance, or infinity without vectors.
func distance(vectors [][]byte, to []byte) float64 {
	component := func(v []byte) float64 { return float64(math.Float32frombits(binary.LittleEndian.Uint32(v))) }
	least := math.Inf(1)
	for _, v := range vectors {
		x, y := component(v)-component(to), component(v[4:])-component(to[4:])
		least = min(least, x*x+y*y)
	}
	return least
}
