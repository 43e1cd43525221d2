package query

import (
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
)

// fieldName is the name of a field at an offset in the query.
type fieldName struct {
	name   string
	offset int
}

// scope has the fields to which a clause applies.
type scope struct {
	names   []fieldName // none outside of a field clause
	checked bool        // whether names were verified to be TEXT fields
	// The TEXT fields to search, and those of them with stems, phonetic codes and empty terms.
	fields, stemmed, phonetic, empty []int
}

// add includes a TEXT field among those that a clause searches. It also records whether the field indexes stems,
// phonetic codes and empty values, since such terms are looked up only in the fields that have them.
func (s *scope) add(number int, f *schema.Field) {
	s.fields = append(s.fields, number)
	if !f.NoStem {
		s.stemmed = append(s.stemmed, number)
	}
	if f.Phonetic != "" {
		s.phonetic = append(s.phonetic, number)
	}
	if f.IndexEmpty {
		s.empty = append(s.empty, number)
	}
}

// outermostScope returns the fields that a word without an `@field:` prefix searches: all indexed TEXT fields, or those
// of them that INFIELDS lists.
func (p *parser) outermostScope() *scope {
	s, only := &scope{}, p.options.InFields
	for i := range p.index.Fields {
		f := &p.index.Fields[i]
		if f.Type == schema.Text && !f.NoIndex && (len(only) == 0 || slices.Contains(only, f.Name)) {
			s.add(i, f)
		}
	}
	return s
}

func (p *parser) fieldName() fieldName {
	p.peek()
	offset := p.offset()
	p.expect('@')
	return fieldName{p.name(), offset}
}

// field resolves a field name in a query to its number in the schema. ok is false if the field is unknown, is not of
// type t, or is NOINDEX; the clause then matches nothing. From dialect 2 on, an unknown name or another type is also an
// error.
func (p *parser) field(f fieldName, t schema.Type) (number int, ok bool) {
	switch number, ok = p.index.Field(f.name); {
	case ok && p.index.Fields[number].Type == t:
		return number, !p.index.Fields[number].NoIndex
	case p.legacy:
	case ok:
		p.invalid("Expected a %s field at offset %d near %s", t, f.offset, printable(f.name))
	default:
		p.unknown(f)
	}
	return 0, false
}

func (p *parser) unknown(f fieldName) {
	p.invalid("Unknown field at offset %d near %s", f.offset, printable(f.name))
}

// fieldClause parses a clause that begins with a field name: a comparison such as `@n>1`, tags `@f:{...}`, a range
// `@f:[...]`, or text such as `@a|b:words`. The named fields are the parser's scope until the clause ends. Each further
// name counts toward the query's limit on clauses.
func (p *parser) fieldClause() Node {
	outer, inner := p.scope, &scope{names: []fieldName{p.fieldName()}}
	if n := p.comparison(inner.names[0]); n != nil {
		return n
	}
	for p.accept('|') {
		p.addClause()
		p.accept('@')
		offset := p.offset()
		inner.names = append(inner.names, fieldName{p.name(), offset})
	}
	p.expect(':')
	p.scope = inner
	defer func() { p.scope = outer }()
	if next := p.peek(); next == '{' || next == '[' {
		return p.operand()
	}
	// A text clause can only narrow the enclosing scope, which INFIELDS or an outer field clause may have restricted.
	for _, number := range outer.fields {
		f := &p.index.Fields[number]
		if slices.ContainsFunc(inner.names, func(n fieldName) bool { return n.name == f.Name }) {
			inner.add(number, f)
		}
	}
	return p.expression(intersection)
}

// acceptIsMissing consumes `ismissing(` if it comes next, from dialect 2 on. It looks ahead on a copy of the scanner,
// because without the parenthesis the keyword is an ordinary search word.
func (p *parser) acceptIsMissing() bool {
	ahead := p.scanner
	if p.legacy || !ahead.keyword("ismissing") || !ahead.accept('(') {
		return false
	}
	p.scanner = ahead
	return true
}

// missing parses the rest of `ismissing(@field)`, which matches documents that lack the field. Segments record that
// only for fields with INDEXMISSING, so any other field is an error.
func (p *parser) missing() Node {
	f := p.fieldName()
	p.expect(')')
	number, ok := p.index.Field(f.name)
	if !ok {
		p.unknown(f)
	} else if !p.index.Fields[number].IndexMissing {
		p.invalid("'ismissing' requires field '%s' to be defined with 'INDEXMISSING'", printable(f.name))
	}
	return &Missing{number}
}

// tags parses the rest of a TAG clause such as `@field:{a | b*}`, after the opening brace. It returns the union of one
// Tags node for all exact tags and one Pattern for each wildcard. Tags are lower-cased and shortened as in indexing. If
// the field cannot be searched, the clause is still consumed, and matches nothing.
func (p *parser) tags(name fieldName) Node {
	number, ok := p.field(name, schema.Tag)
	f := &p.index.Fields[number]
	var patterns Node
	var tags []string
	for more := true; more; more = p.cut("|") {
		p.skipSpace()
		start := p.offset()
		tag, isGlob := p.globOr(p.tag)
		if !f.CaseSensitive {
			tag = p.rules.Lower(tag)
		}
		switch {
		case isGlob:
			p.addClause()
			patterns = or(patterns, &Pattern{[]int{number}, Glob(tag)})
		case tag == "" && ok && !f.IndexEmpty:
			p.fail(errEmptyNotIndexed)
		default:
			tags = append(tags, text.Shorten(tag))
			// Redis reads any run of white space in an unquoted tag as one space, so both spellings are searched.
			if p.err == nil && hasLooseSpacing(p.source[start:p.offset()]) {
				tags = append(tags, text.Shorten(strings.Join(strings.FieldsFunc(tag, isSpace), " ")))
			}
		}
		p.skipSpace()
	}
	if p.expect('}'); !ok {
		return &None{}
	}
	if len(tags) == 0 {
		return patterns
	}
	slices.Sort(tags)
	return or(patterns, &Tags{number, slices.Compact(tags)})
}

func isSpace(c rune) bool { return strings.ContainsRune(text.Space, c) }

// hasLooseSpacing reports whether a tag of plain words has other white space between them than single spaces. Redis
// reads any such run as one space, so the tag stands for both forms.
func hasLooseSpacing(source string) bool {
	return (strings.Contains(source, "  ") || strings.ContainsAny(source, "\t\n\v\f\r")) &&
		!strings.ContainsAny(source, `\"'$`)
}

// tag parses one tag of a clause such as `@city:{new york | $other}`, and returns it unescaped. A tag is a quoted
// string, or a sequence of tokens, each of which is literal text or a $parameter. Tokens must be separated by white
// space, and are joined with one space: if $p is "york", `new $p` is the tag "new york". Most punctuation needs no
// escape; Redis would refuse it, or read it as a space.
func (p *parser) tag() string {
	if inside, found := p.quoted(); found {
		return text.Unescape(inside)
	}
	tokens := []string{p.tagToken()}
	// Literal text is a single token even with spaces in it, so this loop finds more only before or after a parameter.
	for {
		rest := strings.TrimLeft(p.rest, text.Space)
		// The tag ends unless white space follows, and after that a parameter or more text.
		if len(rest) == len(p.rest) || !strings.HasPrefix(rest, "$") && lengthUntil(rest, tagStops) == 0 {
			return strings.Join(tokens, " ")
		}
		p.rest = rest
		tokens = append(tokens, p.tagToken())
	}
}

// tagStops are the bytes that end a word of an unquoted tag, unless they are escaped.
const tagStops = text.Space + "{|}*$"

// tagToken parses one token of an unquoted tag, and returns it unescaped. If the input begins with a $parameter, the
// token is its value. Otherwise it is the literal text up to the next $, |, * or brace. White space between the words
// of that text is preserved, and trailing white space is left unread.
func (p *parser) tagToken() string {
	// n is the end of the last word so far. It passes white space only if another word follows. At a parameter it stays
	// zero, because $ is one of tagStops.
	n := 0
	for {
		rest := strings.TrimLeft(p.rest[n:], text.Space)
		more := lengthUntil(rest, tagStops)
		if more == 0 {
			return p.wordOrParameter(n)
		}
		n = len(p.rest) - len(rest) + more
	}
}
