package query

import (
	"strings"

	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/syntax"
)

// What [scanner.peek] returns besides punctuation.
const (
	atEnd        = 0
	atWord       = 'w'
	atAttributes = 'a' // =>{
	atKNN        = 'k' // =>[
)

// scanner reads the text of a query. After the first error it is at the end, so that all loops stop.
type scanner struct {
	source string
	legacy bool // dialect 1
	rules  text.Rules

	rest string
	near string // the last word, for errors
	next lookahead[byte]
	err  error
}

// lookahead caches a fact about the next token, which may be long. Every level of nesting that ends there asks for it.
// The zero value is correct for the end of the query.
type lookahead[T any] struct {
	remaining int
	value     T
}

func (l *lookahead[T]) get(s *scanner, compute func() T) T {
	if l.remaining != len(s.rest) {
		l.value = compute()
		l.remaining = len(s.rest)
	}
	return l.value
}

func (s *scanner) offset() int { return len(s.source) - len(s.rest) }

func (s *scanner) fail(err error) {
	if s.err == nil && err != nil {
		s.rest, s.err = "", err
	}
}

func (s *scanner) invalid(format string, args ...any) { s.fail(syntax.Invalidf(format, args...)) }

func (s *scanner) syntaxError() {
	if rest := strings.TrimLeft(s.rest, "@$"); wordLength(rest) > 0 {
		s.near = rest[:wordLength(rest)]
	}
	s.invalid("Syntax error at offset %d near %s", s.offset(), printable(s.near))
}

func printable(word string) string { return syntax.Printable([]byte(word)) }

// peek skips white space and punctuation without a meaning, and returns what follows. It reports both quotes as '"'.
func (s *scanner) peek() byte { return s.next.get(s, s.scan) }

// scan skips white space and punctuation that has no meaning in a query, and classifies the next token without
// consuming it. It returns the punctuation byte itself, or atWord, atAttributes, atKNN or atEnd. [scanner.peek] caches
// the result.
func (s *scanner) scan() byte {
	for ; s.rest != ""; s.rest = s.rest[1:] {
		switch b := s.rest[0]; {
		case text.SeparatorLength(s.rules, s.rest) > 0:
			// Non-ASCII separators are skipped. But if no operand follows, they act as an operand that is ignored, like
			// a stop word: "a | …" is valid in Redis.
			n := s.separatorsLength(s.rest)
			if n == len(s.rest) || strings.IndexByte(text.Space+"|)%", s.rest[n]) >= 0 {
				return atWord
			}
			s.rest = s.rest[n-1:]
		case startsWord(s.rest), b == '-' && s.termLength(s.rest) > 0:
			return atWord
		case strings.IndexByte(`"|(){}[]:;-~*%`, b) >= 0, (b == '@' || b == '$') && startsWord(s.rest[1:]):
			return b
		case strings.HasPrefix(s.rest, "=>"):
			switch after := strings.TrimLeft(s.rest[2:], text.Space); {
			case strings.HasPrefix(after, "{"):
				return atAttributes
			case strings.HasPrefix(after, "["):
				return atKNN
			}
			return b
		case b == '\'' && !s.legacy:
			// A single quote opens a string only if it is closed later, and does not follow a word, as in "don't".
			apostrophe := s.offset() > 0 && text.IsWordByte(s.source[s.offset()-1])
			if !apostrophe && quotedLength(s.rest) > 0 {
				return '"'
			}
		}
	}
	return atEnd
}

func (s *scanner) take(n int) string {
	taken := s.rest[:n]
	s.rest = s.rest[n:]
	return taken
}

// cut consumes a prefix that follows immediately.
func (s *scanner) cut(prefix string) (found bool) {
	s.rest, found = strings.CutPrefix(s.rest, prefix)
	return found
}

// accept consumes punctuation, if it comes next.
func (s *scanner) accept(b byte) bool { return s.peek() == b && s.cut(string(b)) }

func (s *scanner) expect(b byte) {
	if !s.accept(b) {
		s.syntaxError()
	}
}

// acceptArrow consumes atAttributes or atKNN, if it comes next.
func (s *scanner) acceptArrow(arrow byte) bool {
	return s.peek() == arrow && s.take(strings.IndexAny(s.rest, "{[")+1) != ""
}

func (s *scanner) skipSpace() { s.rest = strings.TrimLeft(s.rest, text.Space) }

// word consumes n bytes, and unescapes them. Zero bytes are a syntax error.
func (s *scanner) word(n int) string {
	if n == 0 {
		s.syntaxError()
	}
	s.near = s.take(n)
	return text.Unescape(s.near)
}

// name consumes the name of a field. Its dots need no escapes.
func (s *scanner) name() string {
	n := wordLength(s.rest)
	for strings.HasPrefix(s.rest[n:], ".") && startsWord(s.rest[n+1:]) {
		n += 1 + wordLength(s.rest[n+1:])
	}
	return s.word(n)
}

// keyword consumes a word in any case, if it comes next.
func (s *scanner) keyword(word string) bool {
	s.skipSpace()
	return strings.EqualFold(s.rest[:wordLength(s.rest)], word) && s.word(len(word)) != ""
}

// quoted consumes a quoted string, if one follows immediately, and returns its inside with the escapes.
func (s *scanner) quoted() (inside string, found bool) {
	n := quotedLength(s.rest)
	if n == 0 {
		return "", false
	}
	return s.take(n)[1 : n-1], true
}

func startsWord(s string) bool { return s != "" && text.IsWordByte(s[0]) || text.IsEscape(s) }

func wordLength(s string) int { return lengthWhile(s, text.IsWordByte) }

// lengthWhile returns the length of the longest prefix of s that consists of accepted bytes and backslash escapes. An
// escaped byte is included even if accepts would reject it.
func lengthWhile(s string, accepts func(byte) bool) (n int) {
	for ; n < len(s); n++ {
		if text.IsEscape(s[n:]) {
			n++
		} else if !accepts(s[n]) {
			break
		}
	}
	return n
}

func lengthUntil(s, stops string) int {
	return lengthWhile(s, func(b byte) bool { return strings.IndexByte(stops, b) < 0 })
}

// termLength returns the length in bytes of the search term at the start of source: a word, a number, or a run of
// non-ASCII separators. As in Redis, the sign and the fraction of a number belong to the term, although - and .
// otherwise separate words. Digits that letters follow directly are measured as an ordinary word.
func (s *scanner) termLength(source string) int {
	const digits = "0123456789"
	if n := s.separatorsLength(source); n > 0 {
		return n
	}
	unsigned := strings.TrimPrefix(source, "-")
	rest := strings.TrimLeft(unsigned, digits)
	if len(rest) == len(unsigned) {
		return s.textWordLength(source)
	}
	if len(rest) > 1 && rest[0] == '.' && isDigit(rest[1]) {
		rest = strings.TrimLeft(rest[1:], digits)
	}
	if startsWord(rest) && text.SeparatorLength(s.rules, rest) == 0 {
		return s.textWordLength(source)
	}
	return len(source) - len(rest)
}

// separatorsLength measures a run of non-ASCII separators.
func (s *scanner) separatorsLength(source string) (n int) {
	for more := text.SeparatorLength(s.rules, source); more > 0; more = text.SeparatorLength(s.rules, source[n:]) {
		n += more
	}
	return n
}

// textWordLength is like wordLength, but also ends at non-ASCII separators, which names may contain.
func (s *scanner) textWordLength(source string) int {
	n := text.WordBytes(s.rules, source)
	for text.IsEscape(source[n:]) {
		n += 2 + text.WordBytes(s.rules, source[n+2:])
	}
	return n
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

// quotedLength includes both quotes. It is zero unless s begins with a complete quoted string.
func quotedLength(s string) int {
	if s != "" && (s[0] == '"' || s[0] == '\'') {
		if n := lengthUntil(s[1:], s[:1]) + 2; n <= len(s) {
			return n
		}
	}
	return 0
}
