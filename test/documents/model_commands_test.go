package documents

import (
	"cmp"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
)

// failure stands for any error reply of a JSON command. The caller then discards the model's changes.
const failure = "an error"

// call is one command in the model. Its method draws the arguments after the path, changes root, and returns the reply.
type call struct {
	generator
	path
	root  *node // nil if the key is absent
	resp3 bool
	// size bounds the larger values in arguments.
	size int
	args []any
}

type modelCommand struct {
	name string
	// on lists the kinds to which the command applies; nil means all.
	on   []kind
	exec func(*call) string
}

var (
	arrays, objects = []kind{kindArray}, []kind{kindObject}
	numbers, texts  = []kind{kindInteger, kindFloat}, []kind{kindString}
	booleans        = []kind{kindBoolean}
)

var modelCommands = []modelCommand{
	{"JSON.SET", nil, func(c *call) string { return c.set(pick(c.generator, "", "", "NX", "XX"), (*node).assign) }},
	{"JSON.MSET", nil, func(c *call) string { return c.set("", (*node).assign) }},
	{"JSON.MERGE", nil, func(c *call) string { return c.set("", (*node).merge) }},
	{"JSON.GET", nil, (*call).get},
	{"JSON.MGET", nil, func(c *call) string { return list(c.serialize(style{}, null)) }},
	{"JSON.DEL", nil, (*call).del},
	{"JSON.FORGET", nil, (*call).del},
	{"JSON.CLEAR", nil, (*call).clear},
	{"JSON.TYPE", nil, (*call).typeName},
	{"JSON.RESP", nil, (*call).resp},
	{"JSON.TOGGLE", booleans, (*call).toggle},
	{"JSON.NUMINCRBY", numbers, func(c *call) string {
		return c.compute((*big.Int).Add, func(a, b float64) float64 { return a + b })
	}},
	{"JSON.NUMMULTBY", numbers, func(c *call) string {
		return c.compute((*big.Int).Mul, func(a, b float64) float64 { return a * b })
	}},
	{"JSON.STRLEN", texts, func(c *call) string { return c.read(texts, failure, length) }},
	{"JSON.STRAPPEND", texts, (*call).strAppend},
	{"JSON.OBJLEN", objects, func(c *call) string { return c.read(objects, null, length) }},
	{"JSON.OBJKEYS", objects, func(c *call) string { return c.read(objects, null, memberNames) }},
	{"JSON.ARRLEN", arrays, func(c *call) string { return c.read(arrays, failure, length) }},
	{"JSON.ARRINDEX", arrays, (*call).arrIndex},
	{"JSON.ARRAPPEND", arrays, func(c *call) string { return c.insert(0, true) }},
	{"JSON.ARRINSERT", arrays, func(c *call) string { i := c.indexArg(); return c.insert(i, i < 0) }},
	{"JSON.ARRPOP", arrays, (*call).arrPop},
	{"JSON.ARRTRIM", arrays, (*call).arrTrim},
}

func length(n *node) string { return strconv.Itoa(len(n.children) + len(n.text)) }

func memberNames(n *node) string {
	return list(mapped(n.children, func(c *node) string { return bulk(c.name) })...)
}

func isOneOf(kinds []kind) func(*node) bool {
	return func(n *node) bool { return kinds == nil || slices.Contains(kinds, n.kind) }
}

func (c *call) valueArg(v *node) *node {
	c.args = append(c.args, c.spell(v))
	return v
}

func (c *call) drawSize() int { return pick(c.generator, 0, 0, 40, c.IntN(c.size)/(1+len(c.matches))) }

// guide returns a match for which to draw arguments.
func (c *call) guide() *node {
	if len(c.matches) == 0 {
		return &node{}
	}
	return pick(c.generator, c.matches...)
}

func (c *call) indexArg() int {
	index := c.drawIndex(c.guide())
	c.args = append(c.args, index)
	return index
}

// each applies f to the matches of the given kinds. A legacy path returns the last result.
func (c *call) each(kinds []kind, f func(*node) string) string {
	last := failure
	results := mapped(c.matches, func(n *node) string {
		if !isOneOf(kinds)(n) {
			return null
		}
		last = f(n)
		return last
	})
	switch {
	case c.root == nil || slices.Contains(results, failure):
		return failure
	case c.legacy:
		return last
	}
	return list(results...)
}

// read is like each, but a legacy path uses only the first match, and returns unmatched if there is none.
func (c *call) read(kinds []kind, unmatched string, f func(*node) string) string {
	switch {
	case c.legacy && c.root == nil:
		return null
	case c.legacy && len(c.matches) == 0:
		return unmatched
	case c.legacy:
		c.matches = c.matches[:1]
	}
	return c.each(kinds, f)
}

func (c *call) set(condition string, update func(old, v *node)) string {
	v := c.valueArg(c.drawValue(c.drawSize()))
	if condition != "" {
		c.args = append(c.args, condition)
	}
	exists := c.root != nil && len(c.matches) > 0
	switch {
	case exists && condition != "NX":
		for _, n := range c.matches {
			update(n, v)
		}
		return "OK"
	case condition == "XX" || exists && c.static:
		return null
	case len(c.steps) == 0:
		c.root = v
		return "OK"
	}
	name := c.steps[len(c.steps)-1].name
	if c.root == nil || !c.static || name == nil {
		return failure
	}
	if len(c.parents) == 0 || c.parents[0].kind != kindObject {
		return null
	}
	c.parents[0].children = append(c.parents[0].children, v.named(*name))
	return "OK"
}

func (c *call) get() string {
	var s style
	if c.oneIn(3) {
		s = style{indent: pick(c.generator, "", "\t"), newline: pick(c.generator, "", "\n"), space: "__"}
		c.args = append(c.args, "INDENT", s.indent, "newline", s.newline, "SPACE", s.space)
	}
	return c.serialize(s, failure)
}

func (c *call) serialize(s style, unmatched string) string {
	switch {
	case c.root == nil:
		return null
	case c.legacy:
		return c.read(nil, unmatched, func(n *node) string { return bulk(s.format(n, 0)) })
	}
	return bulk(s.format(&node{kind: kindArray, children: c.matches}, 0))
}

func (c *call) del() string {
	if c.root == nil {
		return "0"
	}
	matched, deleted := setOf(c.matches), 0
	var prune func(*node) bool
	prune = func(n *node) bool {
		switch {
		case matched[n]:
			deleted++
		case n.kind == kindObject:
			for _, m := range slices.SortedFunc(slices.Values(filtered(n.children, prune)), deletionOrder) {
				n.removeMember(m)
			}
		default:
			n.children = slices.DeleteFunc(n.children, prune)
		}
		return matched[n]
	}
	if prune(c.root) || deleted > 0 && len(c.root.children) == 0 {
		c.root = nil
	}
	return strconv.Itoa(deleted)
}

// deletionOrder is the order in which Redis deletes members: by name, with numeric names last. Only "0" is drawn.
func deletionOrder(a, b *node) int {
	key := func(n *node) string {
		if n.name == "0" {
			return "\xff"
		}
		return n.name
	}
	return cmp.Compare(key(a), key(b))
}

func (c *call) clear() string {
	if c.root == nil {
		return failure
	}
	cleared := setOf(filtered(c.matches, func(n *node) bool { return len(n.children) > 0 || n.number() != 0 }))
	for n := range cleared {
		if n.children = nil; n.isNumber() {
			n.assign(newInteger(0))
		}
	}
	return strconv.Itoa(len(cleared))
}

func (c *call) typeName() string {
	reply := null
	if c.root != nil {
		reply = c.read(nil, null, func(n *node) string { return bulk(string(n.kind)) })
	}
	if c.resp3 {
		return list(reply)
	}
	return reply
}

func (c *call) resp() string {
	if c.root == nil {
		return null
	}
	return c.read(nil, failure, asRESP3)
}

func asRESP3(n *node) string {
	switch n.kind {
	case kindNull:
		return null
	case kindFloat, kindInteger:
		if n.kind == kindFloat || !n.integer.IsInt64() { // RESP's integers have 64 bits with a sign
			return "~" + strconv.FormatFloat(n.number(), 'g', -1, 64)
		}
	case kindString:
		return bulk(n.text)
	case kindArray:
		return list(slices.Insert(mapped(n.children, asRESP3), 0, "[")...)
	case kindObject:
		members := mapped(n.children, func(c *node) string { return bulk(c.name) + " " + asRESP3(c) })
		return list(slices.Insert(members, 0, "{")...)
	}
	return n.String()
}

func (c *call) toggle() string {
	return c.each(booleans, func(n *node) string {
		switch n.boolean = !n.boolean; {
		case c.legacy:
			return bulk(n.String())
		case n.boolean:
			return "1"
		}
		return "0"
	})
}

// asJSONArray turns a list of numbers into JSON text.
var asJSONArray = strings.NewReplacer("(", "[", " ", ",", ")", "]", null, "null")

func (c *call) compute(exact func(z, a, b *big.Int) *big.Int, rounded func(a, b float64) float64) string {
	operand := c.valueArg(c.drawNumber())
	c.legacy = c.legacy && !c.resp3
	reply := c.each(numbers, func(n *node) string {
		result := &node{kind: kindFloat, float: rounded(n.number(), operand.number())}
		overflows := math.IsInf(result.float, 0)
		if n.kind == kindInteger && operand.kind == kindInteger {
			if z := exact(new(big.Int), n.integer, operand.integer); z.IsInt64() || z.IsUint64() {
				result = &node{kind: kindInteger, integer: z}
			} else {
				overflows = n.integer.IsInt64() // a larger integer continues as a double
			}
		}
		switch n.assign(result); {
		case overflows:
			return failure
		case c.resp3:
			return asRESP3(n)
		}
		return n.String()
	})
	if c.resp3 || reply == failure {
		return reply
	}
	return bulk(asJSONArray.Replace(reply))
}

func (c *call) strAppend() string {
	suffix := c.valueArg(c.drawString(c.drawSize()))
	return c.each(texts, func(n *node) string {
		n.text += suffix.text
		return length(n)
	})
}

func (c *call) arrIndex() string {
	wanted := c.valueArg(pick(c.generator, append([]*node{c.drawValue(0)}, c.guide().children...)...))
	var bounds [2]int
	for i := range c.IntN(3) {
		bounds[i] = c.indexArg()
	}
	if c.root == nil {
		return failure
	}
	return c.read(arrays, failure, func(n *node) string {
		for i := element(bounds[0], n); i < position(cmp.Or(bounds[1], math.MaxInt), n); i++ {
			if n.children[i].equal(wanted) {
				return strconv.Itoa(i)
			}
		}
		return "-1"
	})
}

func (c *call) insert(index int, fromEnd bool) string {
	var values []*node
	count := pick(c.generator, 1, 1, 3, 1+c.drawSize()/50) // Lua can unpack fewer than 8,000 arguments
	for range count {
		values = append(values, c.valueArg(c.drawValue(c.drawSize()/count)))
	}
	return c.each(arrays, func(n *node) string {
		at := index
		if fromEnd {
			at += len(n.children)
		}
		if at < 0 || at > len(n.children) {
			return failure
		}
		n.children = slices.Insert(n.children, at, mapped(values, (*node).clone)...)
		return length(n)
	})
}

func (c *call) arrPop() string {
	index := -1
	if !c.oneIn(3) {
		index = c.indexArg()
	}
	return c.each(arrays, func(n *node) string {
		if len(n.children) == 0 {
			return null
		}
		at := element(index, n)
		popped := n.children[at]
		n.children = slices.Delete(n.children, at, at+1)
		return bulk(popped.String())
	})
}

func (c *call) arrTrim() string {
	start, stop := c.indexArg(), c.indexArg()
	return c.each(arrays, func(n *node) string {
		end := min(element(stop, n)+1, len(n.children))
		n.children = n.children[min(position(start, n), end):end]
		return length(n)
	})
}
