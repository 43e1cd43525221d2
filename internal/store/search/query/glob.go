package query

import (
	"strings"
	"unicode/utf8"
)

// Glob is a pattern in which * matches any text, ? matches one character, and a backslash escapes the next byte.
type Glob string

// Prefix returns the unescaped text before the first wildcard. All matches begin with it, so it limits the range of a
// sorted dictionary that must be searched.
func (g Glob) Prefix() string {
	var prefix strings.Builder
	for i := 0; i < len(g) && g[i] != '*' && g[i] != '?'; i++ {
		i = g.literal(i)
		prefix.WriteByte(g[i])
	}
	return prefix.String()
}

// literal returns the position of the possibly escaped byte at i.
func (g Glob) literal(i int) int {
	if g[i] == '\\' && i+1 < len(g) {
		return i + 1
	}
	return i
}

// Match reports whether the whole term fits the pattern.
func (g Glob) Match(term []byte) bool {
	// After a mismatch, only the last star has to consume one more character, so no recursion is needed. afterStar is
	// the position in the pattern after that star, and retry is the part of the term that the star has not consumed.
	i, afterStar, retry := 0, 0, term
	for len(term) > 0 {
		switch {
		case i < len(g) && g[i] == '*':
			if i++; i == len(g) {
				return true
			}
			afterStar, retry = i, term
		case i < len(g) && g[i] == '?':
			i, term = i+1, skipRune(term)
		case i < len(g) && g[g.literal(i)] == term[0]:
			i, term = g.literal(i)+1, term[1:]
		case afterStar > 0:
			retry = skipRune(retry)
			i, term = afterStar, retry
		default:
			return false
		}
	}
	return strings.TrimLeft(string(g[i:]), "*") == ""
}

func skipRune(text []byte) []byte {
	_, size := utf8.DecodeRune(text)
	return text[size:]
}
