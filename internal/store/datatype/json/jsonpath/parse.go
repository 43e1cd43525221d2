package jsonpath

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// maxPathBytes bounds the memory of a parsed path. It is enough for a filter with thousands of alternatives.
const maxPathBytes = 256 << 10

// Path is a parsed path.
type Path struct {
	text   []byte
	legacy bool
	steps  []step
}

// step selects children of a value; with descends, also children of all its descendants.
type step struct {
	selectors []selector
	descends  bool
}

var (
	root       = &Path{text: []byte("$")}
	legacyRoot = &Path{text: []byte("."), legacy: true}
)

// Parse parses the path argument of a JSON command. That is a JSONPath such as $.a[0], or a legacy path of RedisJSON 1
// such as .a[0] or a[0]. The result aliases text.
func Parse(text []byte) (*Path, error) {
	switch {
	case string(text) == "$":
		return root, nil
	case string(text) == ".":
		return legacyRoot, nil
	case len(text) > maxPathBytes:
		return nil, fmt.Errorf("JSON path of %d bytes is over the limit of %d bytes", len(text), maxPathBytes)
	}
	p := parser{text: text}
	path := &Path{text: text, legacy: !bytes.HasPrefix(text, []byte("$.")) && !bytes.HasPrefix(text, []byte("$["))}
	if !path.legacy {
		p.at++
	}
	if !utf8.Valid(text) {
		p.fail("UTF-8")
	}
	if bytes.HasPrefix(text, []byte(" ")) {
		p.fail("'$', '.' or a name")
	}
	if path.steps = p.steps(); p.at < len(text) || len(path.steps) == 0 {
		p.fail("'.' or '['")
	}
	if p.err != nil {
		return nil, p.err
	}
	return path, nil
}

// IsLegacy reports whether the path has the syntax of RedisJSON 1.
func (p *Path) IsLegacy() bool { return p.legacy }

// IsRoot reports whether the path is "$" or ".".
func (p *Path) IsRoot() bool { return len(p.steps) == 0 }

// Text returns the path as it was given.
func (p *Path) Text() []byte { return p.text }

// String returns the path as a JSONPath.
func (p *Path) String() string {
	switch {
	case p.IsRoot():
		return "$"
	case p.legacy:
		return "$." + strings.TrimPrefix(string(p.text), ".")
	}
	return string(p.text)
}

// Split separates the last step of a path from its parent, so that JSON.SET can create a missing member. member is the
// quoted name in that step, or nil for an array index. ok is false for the root, and for a path that could match
// several values: every step must be a single name or index.
func (p *Path) Split() (parent *Path, member []byte, ok bool) {
	for _, s := range p.steps {
		_, isIndex := s.selectors[0].(index)
		if member, ok = s.selectors[0].(name); !ok && !isIndex || s.descends || len(s.selectors) > 1 {
			return nil, nil, false
		}
	}
	if p.IsRoot() {
		return nil, nil, false
	}
	return &Path{steps: p.steps[:len(p.steps)-1]}, member, true
}

// parser is a recursive descent parser. After an error it is at the end of the text, so that all loops stop.
type parser struct {
	text    []byte
	at      int
	nesting int
	err     error
}

func (p *parser) fail(expected string) {
	if p.err == nil {
		p.err = fmt.Errorf("invalid JSON path: expected %s at position %d", expected, p.at+1)
	}
	p.at = len(p.text)
}

// peek skips spaces, and returns the next byte or zero.
func (p *parser) peek() byte {
	for ; p.at < len(p.text); p.at++ {
		if p.text[p.at] != ' ' {
			return p.text[p.at]
		}
	}
	return 0
}

func (p *parser) take(token string) bool {
	if p.peek() != token[0] || !bytes.HasPrefix(p.text[p.at:], []byte(token)) {
		return false
	}
	p.at += len(token)
	return true
}

func (p *parser) expect(token string) {
	if !p.take(token) {
		p.fail("'" + token + "'")
	}
}

// takeWhile skips spaces in a JSON path, then consumes and returns the bytes that accept allows, which may be none.
func (p *parser) takeWhile(accept func(byte) bool) []byte {
	p.peek()
	start := p.at
	for p.at < len(p.text) && accept(p.text[p.at]) {
		p.at++
	}
	return p.text[start:p.at]
}

func isNameByte(b byte) bool { return b > ' ' && strings.IndexByte(`.[]()*,'"\=!<>&|?{};`, b) < 0 }

// steps parses the steps of a JSON path, such as .name, ..name, .* or [selectors], up to the first byte that cannot
// begin one. The first step needs no dot, as in the legacy path a.b. The caller checks what follows, because a path may
// be an operand within a filter.
func (p *parser) steps() (steps []step) {
	for {
		s := step{descends: p.take("..")}
		dotted := s.descends || p.take(".")
		switch bare := dotted || len(steps) == 0; {
		case p.take("["):
			for more := true; more; more = p.take(",") {
				s.selectors = append(s.selectors, p.selector())
			}
			p.expect("]")
		case bare && p.take("*"):
			s.selectors = []selector{wildcard{}}
		case bare && isNameByte(p.peek()):
			s.selectors = []selector{name(value.Quote(p.takeWhile(isNameByte)))}
		default:
			if dotted {
				p.fail("a name, '*' or '['")
			}
			return steps
		}
		steps = append(steps, s)
	}
}

// selector parses one selector in the brackets of a JSON path: a wildcard, a filter (?expression), a quoted member
// name, an array index, or a slice (from:to:step, each optional).
func (p *parser) selector() selector {
	switch {
	case p.take("*"):
		return wildcard{}
	case p.take("?"):
		return filter{p.disjunction()}
	case p.peek() == '"' || p.peek() == '\'':
		return name(p.string())
	}
	from, found := p.integer(0)
	if !p.take(":") {
		if !found {
			p.fail("an index, a slice, a quoted name, '*' or '?'")
		}
		return index(from)
	}
	s := slice{from: from, stride: 1}
	if s.to, _ = p.integer(math.MaxInt32); p.take(":") {
		if s.stride, _ = p.integer(1); s.stride < 1 {
			p.fail("a positive step")
		}
	}
	return s
}

// integer parses an optional array index or slice bound in a JSON path, and returns otherwise if there is none. The
// range error of ParseInt is ignored on purpose: the value saturates at 32 bits, beyond the length of any array.
func (p *parser) integer(otherwise int) (n int, found bool) {
	text := p.takeWhile(func(b byte) bool { return b == '-' || b-'0' <= 9 })
	if len(text) == 0 {
		return otherwise, false
	}
	if bytes.LastIndexByte(text, '-') > 0 || string(text) == "-" {
		p.fail("an integer")
	}
	parsed, _ := strconv.ParseInt(string(text), 10, 32)
	return int(parsed), true
}

// string parses a string in single or double quotes within a JSON path. It returns the canonical JSON string, with
// quotes, so that it can be compared byte for byte with stored member names. \' is accepted besides JSON's escapes.
func (p *parser) string() []byte {
	var text []byte
	quote := p.text[p.at]
	for p.at++; p.at < len(p.text); {
		switch rest := p.text[p.at:]; {
		case rest[0] == quote:
			p.at++
			return value.Quote(text)
		case rest[0] != '\\':
			text, p.at = append(text, rest[0]), p.at+1
		case len(rest) > 1 && rest[1] == '\'':
			text, p.at = append(text, '\''), p.at+2
		default:
			r, size := value.Unescape(rest)
			if size == 0 {
				p.fail("a valid escape")
			}
			text, p.at = utf8.AppendRune(text, r), p.at+size
		}
	}
	p.fail("a closing quote")
	return nil
}
