package documents

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// kind is a JSON type, named as JSON.TYPE names it.
type kind string

const (
	kindNull    kind = "null"
	kindBoolean kind = "boolean"
	kindInteger kind = "integer"
	kindFloat   kind = "number"
	kindString  kind = "string"
	kindArray   kind = "array"
	kindObject  kind = "object"
)

// node is a value of the model. The model only generates text, and parses neither JSON nor paths.
type node struct {
	kind     kind
	boolean  bool
	integer  *big.Int // never changed in place
	float    float64
	text     string
	children []*node
	// name is the member name, if the parent is an object.
	name string
}

func newInteger(i int64) *node { return &node{kind: kindInteger, integer: big.NewInt(i)} }

func (n *node) isNumber() bool { return n.kind == kindInteger || n.kind == kindFloat }

func (n *node) number() float64 {
	if n.kind == kindInteger {
		rounded, _ := n.integer.Float64()
		return rounded
	}
	return n.float
}

// named returns a deep copy with another name.
func (n *node) named(name string) *node {
	c := *n
	c.name, c.children = name, mapped(n.children, (*node).clone)
	return &c
}

func (n *node) clone() *node   { return n.named(n.name) }
func (n *node) assign(v *node) { *n = *v.named(n.name) }

func (n *node) member(name string) *node {
	for _, c := range n.children {
		if n.kind == kindObject && c.name == name {
			return c
		}
	}
	return nil
}

// removeMember moves the last member into the gap, as Redis does.
func (n *node) removeMember(m *node) {
	last := len(n.children) - 1
	n.children[slices.Index(n.children, m)] = n.children[last]
	n.children = n.children[:last]
}

// subtree returns n and its descendants in document order.
func (n *node) subtree() []*node {
	all := []*node{n}
	for _, c := range n.children {
		all = append(all, c.subtree()...)
	}
	return all
}

// equal ignores the order of members, and distinguishes 1 from 1.0.
func (n *node) equal(o *node) bool {
	if o == nil || n.kind != o.kind || len(n.children) != len(o.children) {
		return false
	}
	if n.kind == kindObject {
		return !slices.ContainsFunc(n.children, func(c *node) bool { return !c.equal(o.member(c.name)) })
	}
	if n.kind == kindInteger {
		return n.integer.Cmp(o.integer) == 0
	}
	return n.boolean == o.boolean && n.float == o.float && n.text == o.text &&
		slices.EqualFunc(n.children, o.children, (*node).equal)
}

// merge applies a patch as in RFC 7396.
func (n *node) merge(patch *node) {
	if patch.kind != kindObject {
		n.assign(patch)
		return
	}
	if n.kind != kindObject {
		n.assign(&node{kind: kindObject})
	}
	for _, p := range patch.children {
		if n.member(p.name) == nil {
			n.children = append(n.children, &node{name: p.name})
		}
		if n.member(p.name).merge(p); p.kind == kindNull {
			n.removeMember(n.member(p.name))
		}
	}
}

// style is a way to write JSON text. The zero value is the form in which Redis returns it.
type style struct {
	indent, newline, space string
	// unusual escapes all characters but ASCII letters, and gives floats an exponent.
	unusual bool
}

func (n *node) String() string { return style{}.format(n, 0) }

func (s style) format(n *node, depth int) string {
	switch n.kind {
	case kindNull:
		return "null"
	case kindBoolean:
		return strconv.FormatBool(n.boolean)
	case kindInteger:
		return n.integer.String()
	case kindFloat:
		return s.formatFloat(n.float)
	case kindString:
		return s.quote(n.text)
	}
	line := s.newline + strings.Repeat(s.indent, depth)
	body := strings.Join(mapped(n.children, func(c *node) string {
		if n.kind == kindArray {
			return line + s.indent + s.format(c, depth+1)
		}
		return line + s.indent + s.quote(c.name) + ":" + s.space + s.format(c, depth+1)
	}), ",")
	if body != "" {
		body += line
	}
	if n.kind == kindArray {
		return "[" + body + "]"
	}
	return "{" + body + "}"
}

var (
	escapes       = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", `\n`, "\t", `\t`, "\x00", `\u0000`, "\x1f", `\u001f`)
	shortExponent = strings.NewReplacer("e+", "e", "e-0", "e-")
)

func (s style) formatFloat(f float64) string {
	switch size := math.Abs(f); {
	case s.unusual:
		return strconv.FormatFloat(f, 'E', 20, 64)
	case size >= 1e16 || size > 0 && size < 1e-5:
		return shortExponent.Replace(strconv.FormatFloat(f, 'e', -1, 64))
	case f == math.Trunc(f):
		return strconv.FormatFloat(f, 'f', 1, 64)
	}
	return strconv.FormatFloat(f, 'f', -1, 64)
}

func (s style) quote(text string) string {
	if !s.unusual {
		return `"` + escapes.Replace(text) + `"`
	}
	var escaped []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if unit >= 'a' && unit <= 'z' {
			escaped = append(escaped, byte(unit))
		} else {
			escaped = fmt.Appendf(escaped, `\u%04X`, unit)
		}
	}
	return `"` + string(escaped) + `"`
}

// generator draws values and paths.
type generator struct{ *rand.Rand }

func pick[T any](g generator, from ...T) T { return from[g.IntN(len(from))] }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// drawName prefers a few names, so that paths match in several places.
func (g generator) drawName() string {
	switch {
	case g.oneIn(300):
		return strings.Repeat("long", 1200)
	case g.oneIn(5):
		return pick(g, "", "a b", "a.b", "é🚲", `q"`, `b\`, "0", "*", "]},")
	}
	return pick(g, "a", "b", "c", "ab", "_d")
}

func (g generator) drawNumber() *node {
	switch g.IntN(20) {
	case 0:
		return newInteger(pick[int64](g, math.MaxInt64, math.MinInt64, 1<<53+1))
	case 1:
		return &node{kind: kindFloat, float: pick(g, 0.1, 1e15, 1e16, 1e-5, -1.5e-7, 5e-324, math.MaxFloat64, g.Float64())}
	case 2, 3, 4, 5:
		return &node{kind: kindFloat, float: float64(g.IntN(20)-8) / 4}
	}
	return newInteger(g.Int64N(8) - 2)
}

func (g generator) drawString(size int) *node {
	var text strings.Builder
	for text.Len() < size {
		text.WriteString(pick(g, "a", "b", "word ", "é", "🚲", `"`, `\`, "\n\t", "\x00\x1f", "</\u2028", "]},:"))
	}
	return &node{kind: kindString, text: text.String()}
}

// drawValue returns a value of roughly size bytes: a long string, or a container that is flat, balanced or deep.
func (g generator) drawValue(size int) *node {
	const scalarSize = 10
	if size < scalarSize {
		return pick(g, g.drawNumber(), g.drawNumber(), g.drawString(g.IntN(3)), &node{kind: kindBoolean, boolean: g.oneIn(2)},
			&node{kind: pick(g, kindNull, kindArray, kindObject)})
	}
	if g.oneIn(8) {
		return g.drawString(size)
	}
	n := &node{kind: pick(g, kindArray, kindObject)}
	count, used := 1+g.IntN(pick(g, 1, 3, 5, 1+size/300, size/scalarSize)), map[string]bool{}
	for i := range count {
		c := g.drawValue(pick(g, 0, size/count, 2*size/(count+1)) - scalarSize)
		if c.name = g.drawName(); used[c.name] {
			c.name = fmt.Sprint("m", g.IntN(10), i)
		}
		used[c.name], n.children = true, append(n.children, c)
	}
	return n
}

// spell returns one of the texts that denote the value.
func (g generator) spell(n *node) string {
	return pick(g, style{}, style{}, style{newline: "\r\n\t", space: " "}, style{unusual: true}).format(n, 0)
}
