package syntax

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Matches reports whether text matches a glob pattern of Redis: * matches any bytes, ? one byte, [abc], [a-z] and [^a]
// one byte of a class, and \ makes the next byte literal. It takes at most as many steps as the product of both
// lengths.
//
// It also does what is unusual in Redis: a class without closing bracket extends to the end of the pattern, and ranges
// compare bytes as signed numbers.
func Matches(pattern, text []byte) bool {
	// Of the non-empty patterns, only a single star matches the empty text.
	if len(text) == 0 && len(pattern) > 0 {
		return len(pattern) == 1 && pattern[0] == '*'
	}
	// Each star matches as few bytes as possible. After a mismatch only the last star needs to match one more byte.
	var afterStar, starText []byte
	hasStar := false
	for len(text) > 0 {
		if len(pattern) > 0 && pattern[0] == '*' {
			if pattern = pattern[1:]; len(pattern) == 0 {
				return true
			}
			afterStar, starText, hasStar = pattern, text, true
			continue
		}
		if rest, ok := matchOne(pattern, text[0]); ok {
			pattern, text = rest, text[1:]
			continue
		}
		if !hasStar {
			return false
		}
		starText = skipToMatch(afterStar[0], starText[1:])
		pattern, text = afterStar, starText
	}
	for len(pattern) > 0 && pattern[0] == '*' {
		pattern = pattern[1:]
	}
	return len(pattern) == 0
}

// skipToMatch drops the leading bytes of text at which a pattern with this first byte cannot begin to match.
func skipToMatch(first byte, text []byte) []byte {
	if first == '?' || first == '[' || first == '\\' {
		return text
	}
	if at := bytes.IndexByte(text, first); at >= 0 {
		return text[at:]
	}
	return nil
}

// matchOne matches one byte with the start of the pattern, and returns the rest of the pattern. It treats a star as a
// literal.
func matchOne(pattern []byte, c byte) (rest []byte, ok bool) {
	if len(pattern) == 0 {
		return nil, false
	}
	switch pattern[0] {
	case '?':
		return pattern[1:], true
	case '[':
		return matchClass(pattern[1:], c)
	case '\\':
		if len(pattern) > 1 {
			pattern = pattern[1:]
		}
	}
	return pattern[1:], pattern[0] == c
}

// matchClass reports whether byte c is in a character class of a glob pattern, such as [a-z] or [^abc], and returns the
// pattern after the class. p begins after the opening bracket. As in Redis, an unclosed class extends to the end of the
// pattern, and a range may be reversed and compares signed bytes.
func matchClass(p []byte, c byte) (rest []byte, ok bool) {
	not := len(p) > 0 && p[0] == '^'
	if not {
		p = p[1:]
	}
	found := false
	for len(p) > 0 && p[0] != ']' {
		switch {
		case len(p) > 1 && p[0] == '\\':
			found = found || p[1] == c
			p = p[2:]
		case len(p) > 2 && p[1] == '-':
			low, high := min(int8(p[0]), int8(p[2])), max(int8(p[0]), int8(p[2]))
			found = found || low <= int8(c) && int8(c) <= high
			p = p[3:]
		default:
			found = found || p[0] == c
			p = p[1:]
		}
	}
	if len(p) > 0 {
		p = p[1:]
	}
	return p, found != not
}

// MatchesAllWith reports whether a glob pattern matches every text that begins with prefix, so that an ACL key pattern
// can authorize a whole prefix. That holds if the pattern matches prefix itself and ends with a wildcard star, which
// absorbs any suffix. The loop steps through the pattern's elements, because a last * that is escaped or part of a
// class is no wildcard.
func MatchesAllWith(pattern, prefix []byte) bool {
	for rest := pattern; len(rest) > 0; {
		if rest[0] != '*' {
			rest, _ = matchOne(rest, 0)
		} else if rest = rest[1:]; len(rest) == 0 {
			return Matches(pattern, prefix)
		}
	}
	return false
}

// LiteralPrefix returns the unescaped text before the first wildcard of a glob pattern. All matches begin with it, so
// KEYS and SCAN can limit the keys that they read. whole means that the pattern has no wildcard, and matches only the
// prefix itself.
func LiteralPrefix(pattern []byte) (prefix []byte, whole bool) {
	for i := 0; i < len(pattern); i++ {
		switch pattern[i] {
		case '*', '?', '[':
			return prefix, false
		case '\\':
			i = min(i+1, len(pattern)-1)
		}
		prefix = append(prefix, pattern[i])
	}
	return prefix, true
}

// Literals returns the unescaped runs of text between the wildcards and classes of a glob pattern. Every match contains
// all of them.
func Literals(pattern []byte) (runs [][]byte) {
	var run []byte
	for len(pattern) > 0 {
		rest, _ := matchOne(pattern, 0)
		element := pattern[:len(pattern)-len(rest)]
		pattern = rest
		isLiteral := element[0] != '*' && element[0] != '?' && element[0] != '['
		if isLiteral {
			run = append(run, element[len(element)-1])
		}
		if endsRun := !isLiteral || len(pattern) == 0; endsRun && run != nil {
			runs, run = append(runs, run), nil
		}
	}
	return runs
}

// SlotOfPattern returns the slot of all keys of database 0 that match the pattern. It returns false if they may be in
// several slots, that is, unless the pattern begins with a complete hash tag or matches only one key.
func SlotOfPattern(pattern []byte) (katakv.Slot, bool) {
	prefix, whole := LiteralPrefix(pattern)
	if whole {
		return slot.Of(prefix), true
	}
	return slot.OfPrefix(prefix)
}
