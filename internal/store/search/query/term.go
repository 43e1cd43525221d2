package query

import (
	"strings"

	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/syntax"
)

const maxFuzzyDistance = 3

var (
	errEmptyNotIndexed = syntax.Invalidf(
		"Use `INDEXEMPTY` in field creation in order to index and query for empty strings")
	globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`)
)

// textClause parses a full-text operand for the TEXT fields in scope. Outside a field clause, a lone * matches all
// documents; a * that a term follows begins a suffix pattern instead. It returns nil for a stop word.
func (p *parser) textClause() Node {
	s := p.scope
	if rest, star := strings.CutPrefix(p.rest, "*"); star && s.names == nil &&
		p.termLength(rest) == 0 && quotedLength(rest) == 0 && !strings.HasPrefix(rest, "$") {
		p.rest = rest
		return &All{}
	}
	n := p.textOperand()
	// Only a text operand shows that the fields of the enclosing `@field:` must be TEXT. They are checked once.
	if !s.checked {
		s.checked = true
		for _, name := range s.names {
			p.field(name, schema.Text)
		}
	}
	if n != nil && len(s.fields) == 0 {
		return &None{}
	}
	return n
}

// textOperand parses a fuzzy term (%word%), a quoted phrase, a wildcard pattern, a $parameter or a plain word. It
// returns nil for a stop word. Words stay provisional nodes until [parser.resolve] adds their stems.
func (p *parser) textOperand() Node {
	next := p.peek()
	if next == '%' {
		return p.fuzzy()
	}
	// A quoted string that * follows is a prefix pattern, not a phrase.
	if n := quotedLength(p.rest); n > 0 && !strings.HasPrefix(p.rest[n:], "*") {
		inside, _ := p.quoted()
		return p.phrase(inside)
	}
	term, isGlob := p.globOr(p.term)
	switch term = p.rules.Lower(term); {
	case isGlob:
		return &Pattern{p.scope.fields, Glob(term)}
	case next == atWord && p.isIgnored(term):
		return nil
	case term == "" || p.rules.HasSeparator(term): // only a parameter can have one, and no indexed word does
		return p.phrase(term)
	}
	// In dialect 1, a run of plain words is one operand. The loop looks ahead on a copy of the scanner, so that a
	// pattern or stop word that ends the run stays unread.
	var run Node = &word{p.scope, term}
	for p.legacy && p.peek() == atWord {
		ahead := p.scanner
		if term = p.rules.Lower(ahead.word(p.termLength(p.rest))); ahead.cut("*") || p.isIgnored(term) {
			break
		}
		p.scanner, run = ahead, and(run, &word{p.scope, term})
		p.addClause()
	}
	return run
}

// isIgnored reports whether a plain term is a stop word, or consists of separators.
func (p *parser) isIgnored(term string) bool {
	return p.isStopword(term) || p.separatorsLength(term) > 0
}

func (p *parser) isStopword(word string) bool {
	return !p.options.NoStopwords && p.index.Stopwords.Contains(word)
}

func (p *parser) term() string {
	if inside, found := p.quoted(); found {
		return text.Unescape(inside)
	}
	return p.wordOrParameter(p.termLength(p.rest))
}

func (p *parser) atWildcard() bool {
	return !p.legacy && strings.HasPrefix(p.rest, "w") && quotedLength(p.rest[1:]) > 0
}

// globOr parses a term that may be a wildcard pattern: either w'pattern', whose content may be a $parameter, or a
// literal with an optional * at each end. The function literal parses the text between those stars. If there is a
// wildcard, the result is a [Glob] in which the literal is escaped; otherwise it is the plain literal.
func (p *parser) globOr(literal func() string) (result string, isGlob bool) {
	if p.atWildcard() {
		p.take(1)
		if result, _ = p.quoted(); strings.HasPrefix(result, "$") {
			result = string(p.lookUp(result[1:]))
			p.addBytes(len(result))
		}
	} else {
		before, middle, after := p.star(), literal(), p.star()
		if before == "" && after == "" {
			return middle, false
		}
		result = before + globEscaper.Replace(middle) + after
	}
	p.limit(len(result), text.MaxTermBytes, "bytes in a pattern")
	return result, true
}

func (p *parser) star() string {
	if p.cut("*") {
		return "*"
	}
	return ""
}

// fuzzy parses a fuzzy term such as %word% or %%word%%. The number of percent signs on each side, at most
// maxFuzzyDistance, is the allowed Levenshtein distance.
func (p *parser) fuzzy() Node {
	n := &Fuzzy{Fields: p.scope.fields}
	for n.Distance < maxFuzzyDistance && p.accept('%') {
		n.Distance++
	}
	if p.peek() == atWord { // separators within it count as edits
		n.Term = p.rules.Lower(p.word(max(p.termLength(p.rest), wordLength(p.rest))))
	} else {
		n.Term = p.rules.Lower(p.term())
	}
	p.limit(len(n.Term), MaxFuzzyBytes, "bytes in a fuzzy term")
	for range n.Distance {
		p.expect('%')
	}
	return n
}

// phrase returns the node for an exact phrase. It splits the text into words and drops stop words, as indexing does,
// and requires the rest to be adjacent and in order. The words are not expanded to stems or phonetic codes. The empty
// phrase matches empty values, which only fields with INDEXEMPTY index.
func (p *parser) phrase(inside string) Node {
	if inside == "" {
		if p.scope.names != nil && len(p.scope.empty) == 0 && len(p.scope.fields) > 0 {
			p.fail(errEmptyNotIndexed)
		}
		return &Term{p.scope.empty, ""}
	}
	var terms []Node
	next := p.rules.NextWord
	for w, rest := next(nil, []byte(inside)); len(w) > 0 && p.err == nil; w, rest = next(w, rest) {
		if p.addClause(); !p.isStopword(string(w)) {
			terms = append(terms, &Term{p.scope.fields, text.Shorten(string(w))})
		}
	}
	switch len(terms) {
	case 0: // Only stop words. Dropping the clause would turn a test for equality into one that always holds.
		return &None{}
	case 1:
		return terms[0]
	}
	return &Phrase{Children: terms, InOrder: true}
}
