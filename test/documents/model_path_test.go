package documents

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// path is a path together with what it selects in the document for which it was drawn.
type path struct {
	text   string
	legacy bool
	// static is set if the path consists of single names and indexes.
	static bool
	steps  []step
	// parents are the matches before the last step.
	parents, matches []*node
}

type step struct {
	text    string
	selects func(*node) []*node
	static  bool
	// name is set if the step is a single member name.
	name *string
}

func (s step) apply(from []*node) []*node { return slices.Concat(mapped(from, s.selects)...) }

// drawPath returns a path that follows the structure of the document most of the time. root is nil for an absent key.
func (g generator) drawPath(root *node) path {
	p := path{text: "$", static: true, matches: []*node{cmp.Or(root, &node{kind: kindNull})}}
	for descended := false; !g.oneIn(5); {
		guide := &node{}
		if len(p.matches) > 0 {
			guide = pick(g, p.matches...)
		}
		if len(guide.children) == 0 && !g.oneIn(5) {
			break
		}
		s := g.drawStep(guide)
		if !descended && g.oneIn(10) {
			s, descended = descend(s), true
		}
		p.text, p.static, p.steps = p.text+s.text, p.static && s.static, append(p.steps, s)
		p.parents, p.matches = p.matches, s.apply(p.matches)
	}
	if p.legacy = g.oneIn(4); p.legacy {
		p.text = p.text[1:]
		if p.static && g.oneIn(2) {
			p.text = strings.TrimPrefix(p.text, ".")
		}
		p.text = cmp.Or(p.text, ".")
	}
	return p
}

// overlaps reports whether one match contains another.
func (p path) overlaps() bool {
	matched := setOf(p.matches)
	return slices.ContainsFunc(p.matches, func(n *node) bool {
		return slices.ContainsFunc(n.subtree()[1:], func(c *node) bool { return matched[c] })
	})
}

func setOf(nodes []*node) map[*node]bool {
	set := map[*node]bool{}
	for _, n := range nodes {
		set[n] = true
	}
	return set
}

func descend(s step) step {
	return step{text: ".." + strings.TrimPrefix(s.text, "."), selects: func(n *node) []*node { return s.apply(n.subtree()) }}
}

func (g generator) drawStep(guide *node) step {
	byIndex := (guide.kind == kindArray) != g.oneIn(20)
	switch n := g.IntN(12); {
	case n == 0:
		return step{text: pick(g, ".*", "[*]"), selects: func(n *node) []*node { return n.children }}
	case n == 1:
		text, holds := g.drawCondition()
		return step{text: "[?(" + text + ")]", selects: func(n *node) []*node { return filtered(n.children, holds) }}
	case n == 2 && byIndex:
		return indexStep(g.drawIndex(guide), g.drawIndex(guide))
	case n == 2:
		return g.nameStep(g.drawMember(guide), g.drawMember(guide))
	case n == 3 && byIndex:
		return g.drawSlice(guide)
	case byIndex:
		return indexStep(g.drawIndex(guide))
	}
	return g.nameStep(g.drawMember(guide))
}

func filtered(nodes []*node, keep func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !keep(n) })
}

func (g generator) drawIndex(guide *node) int {
	n := len(guide.children)
	return pick(g, 0, -1, g.IntN(n+1), g.IntN(2*n+5)-n-2)
}

func (g generator) drawMember(guide *node) string {
	if len(guide.children) == 0 || g.oneIn(6) {
		return pick(g, g.drawName(), fmt.Sprint("n", g.IntN(1000)))
	}
	return pick(g, guide.children...).name
}

var identifier = regexp.MustCompile(`^[a-z_]\w*$`)

func (g generator) nameStep(names ...string) step {
	s := step{text: "[" + strings.Join(mapped(names, style{}.quote), ",") + "]", selects: func(n *node) []*node {
		return filtered(mapped(names, n.member), func(c *node) bool { return c != nil })
	}}
	if len(names) == 1 {
		if s.static, s.name = true, &names[0]; identifier.MatchString(names[0]) {
			s.text = pick(g, s.text, "."+names[0], "."+names[0], "['"+names[0]+"']")
		}
	}
	return s
}

// position resolves an index to the range from 0 to the array's length. Negative indexes count from the end.
func position(index int, array *node) int {
	if index < 0 {
		return max(0, index+len(array.children))
	}
	return min(index, len(array.children))
}

// element is like position, but stops at the last element.
func element(index int, array *node) int {
	return max(0, min(position(index, array), len(array.children)-1))
}

func indexStep(indexes ...int) step {
	text := strings.ReplaceAll(fmt.Sprint(indexes), " ", ",")
	return step{text: text, static: len(indexes) == 1, selects: func(n *node) (found []*node) {
		for _, index := range indexes {
			if i := position(index, n); n.kind == kindArray && i < len(n.children) {
				found = append(found, n.children[i])
			}
		}
		return found
	}}
}

func (g generator) drawSlice(guide *node) step {
	start, end, stride, text := 0, 1<<30, 1, ":"
	if !g.oneIn(3) {
		start = g.drawIndex(guide)
		text = fmt.Sprint(start, text)
	}
	if !g.oneIn(3) {
		end = g.drawIndex(guide)
		text = fmt.Sprint(text, end)
	}
	if g.oneIn(3) {
		stride = 1 + g.IntN(3)
		text = fmt.Sprint(text, ":", stride)
	}
	return step{text: "[" + text + "]", selects: func(n *node) (found []*node) {
		for i := position(start, n); n.kind == kindArray && i < position(end, n); i += stride {
			found = append(found, n.children[i])
		}
		return found
	}}
}

// drawCondition returns a filter expression.
func (g generator) drawCondition() (text string, holds func(*node) bool) {
	if g.oneIn(4) {
		leftText, left := g.drawCondition()
		rightText, right := g.drawCondition()
		if g.oneIn(2) {
			return "(" + leftText + " || " + rightText + ")", func(n *node) bool { return left(n) || right(n) }
		}
		return leftText + "&&" + rightText, func(n *node) bool { return left(n) && right(n) }
	}
	text, test := g.drawTest()
	if g.oneIn(4) { // one of several values suffices, but != holds only if none is equal
		negated := strings.HasPrefix(text, "!=")
		return "@.*" + text, func(n *node) bool {
			passed := len(filtered(n.children, test))
			if negated {
				return passed == len(n.children)
			}
			return passed > 0
		}
	}
	if name := pick(g, "a", "b"); text == "" || g.oneIn(2) {
		return "@." + name + text, func(n *node) bool { return test(cmp.Or(n.member(name), &node{})) }
	}
	return "@" + text, test
}

// drawTest returns an operator and its right operand. An absent left operand has no kind.
func (g generator) drawTest() (text string, holds func(*node) bool) {
	switch g.IntN(10) {
	case 0:
		return "", func(n *node) bool { return n.kind != "" }
	case 1:
		return ` =~ "(?i)^A"`, func(n *node) bool { return strings.HasPrefix(n.text, "a") }
	case 2:
		return "==true", func(n *node) bool { return n.boolean }
	case 3:
		return " == null", func(n *node) bool { return n.kind == kindNull }
	}
	operator := pick(g, "==", "!=", "<", "<=", ">", ">=")
	right := pick(g, newInteger(g.Int64N(5)-1), &node{kind: kindFloat, float: pick(g, 1, 0.5)},
		&node{kind: kindString, text: "b"})
	return operator + right.String(), func(n *node) bool {
		ordered := n.kind == right.kind || n.isNumber() && right.isNumber()
		order := cmp.Or(cmp.Compare(n.number(), right.number()), cmp.Compare(n.text, right.text))
		if operator == "!=" {
			return !ordered || order != 0
		}
		return ordered && strings.ContainsRune(operator, rune("<=>"[order+1]))
	}
}
