package jsonpath

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// Package regexp cannot be interrupted, so its worst case is paid for in advance; see [document.Document.Spend].
const (
	// compileWork is for each byte of a pattern and each instruction, and matchWork for each instruction and byte of
	// text.
	compileWork, matchWork = 512, 3
	// classWork is for a Unicode class, and foldWork for a range that is case-folded one code point at a time.
	classWork, foldWork = 256 << 10, 8 << 20
)

// pattern is a compiled regular expression. As in Redis, an invalid one, which is nil, matches nothing.
type pattern struct {
	*regexp.Regexp
	instructions int
}

// matchPattern evaluates =~ in a JSONPath filter: it reports whether text matches the regular expression in a quoted
// JSON string. Each pattern is compiled once for an evaluation, and an invalid one matches nothing. Matching cannot be
// interrupted, so its worst case is charged to the command's work limit in advance.
func (e *evaluation) matchPattern(quoted, text []byte) bool {
	p, known := e.patterns[string(quoted)]
	if !known {
		if p = e.compile(string(value.Unquote(quoted))); e.patterns == nil {
			e.patterns = map[string]pattern{}
		}
		e.patterns[string(quoted)] = p
	}
	return p.Regexp != nil && e.doc.Spend(matchWork*p.instructions*(1+len(text))) && p.Match(text)
}

// compile compiles the regular expression of a JSONPath filter. The result has no Regexp if the expression is invalid
// or too expensive. Package regexp cannot be interrupted, so the worst cases of parsing and of compiling are each
// charged to the command's work limit in advance.
func (e *evaluation) compile(source string) (p pattern) {
	work := compileWork*len(source) + classWork*(strings.Count(source, `\p`)+strings.Count(source, `\P`))
	// With the flag (?i), the parser case-folds a character range one code point at a time, which is slow for a range
	// that ends beyond ASCII.
	for i, mayFold := 1, strings.Contains(source, "(?"); mayFold && i < len(source); i++ {
		if source[i-1] == '-' && (source[i] >= utf8.RuneSelf || strings.HasPrefix(source[i:], `\x{`)) {
			work += foldWork
		}
	}
	if !e.doc.Spend(work) {
		return p
	}
	if tree, err := syntax.Parse(source, syntax.Perl); err == nil {
		if p.instructions = instructions(tree); e.doc.Spend(compileWork * p.instructions) {
			p.Regexp, _ = regexp.Compile(source)
		}
	}
	return p
}

// instructions estimates the size of the compiled program for a regular expression, so that compiling and matching can
// be charged to the command's work limit in advance. A counted repetition such as x{100} is compiled to that many
// copies.
func instructions(tree *syntax.Regexp) int {
	if tree.Op == syntax.OpLiteral {
		return len(tree.Rune)
	}
	n := 1
	for _, sub := range tree.Sub {
		n += instructions(sub)
	}
	if tree.Op == syntax.OpRepeat {
		n *= max(tree.Min, tree.Max, 1)
	}
	return n
}
