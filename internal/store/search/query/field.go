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

// field returns the number of a field that can be searched as a type. If there is none, the clause matches nothing.
// From dialect 2, an unknown name or another type is also an error.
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

// fieldClause parses a clause that begins with @.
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
	for _, number := range outer.fields {
		f := &p.index.Fields[number]
		if slices.ContainsFunc(inner.names, func(n fieldName) bool { return n.name == f.Name }) {
			inner.add(number, f)
		}
	}
	return p.expression(intersection)
}

func (p *parser) acceptIsMissing() bool {
	ahead := p.scanner
	if p.legacy || !ahead.keyword("ismissing") || !ahead.accept('(') {
		return false
	}
	p.scanner = ahead
	return true
}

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

// tags parses the alternatives after an opening brace.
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

// tag parses one tag. Most punctuation needs no escape; Redis would refuse it, or read it as a space.
func (p *parser) tag() string {
	if inside, found := p.quoted(); found {
		return text.Unescape(inside)
	}
	tokens := []string{p.tagToken()}
	for {
		rest := strings.TrimLeft(p.rest, text.Space)
		if len(rest) == len(p.rest) || !strings.HasPrefix(rest, "$") && lengthUntil(rest, tagStops) == 0 {
			return strings.Join(tokens, " ")
		}
		p.rest = rest
		tokens = append(tokens, p.tagToken())
	}
}

const tagStops = text.Space + "{|}*$"

// tagToken parses a parameter, or the text before the next one.
func (p *parser) tagToken() string {
	// Spaces belong to the token only if more of it follows.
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
