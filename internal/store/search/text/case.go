package text

import (
	"slices"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/runes"
)

// Lower returns text in lower case. It keeps bytes that are not UTF-8, so that binary tags stay distinct.
func (r Rules) Lower(text string) string {
	return string(r.AppendLower(make([]byte, 0, 64), []byte(text)))
}

// AppendLower appends text in lower case to dst, with a fast path for ASCII. Bytes that are not valid UTF-8 are copied
// unchanged, so that binary tags stay distinct.
func (r Rules) AppendLower(dst, text []byte) []byte {
	for i := 0; i < len(text); i++ {
		b := text[i]
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		} else if b >= utf8.RuneSelf {
			if c, size := utf8.DecodeRune(text[i:]); size > 1 {
				dst = r.appendLowerRune(dst, c)
				i += size - 1
				continue
			}
		}
		dst = append(dst, b)
	}
	return dst
}

// appendLowerRune appends the lower case of a non-ASCII character, for case-insensitive matching. The special mapping
// of İ applies only from UnicodeRules on, because older indexes have stored terms without it.
func (r Rules) appendLowerRune(dst []byte, c rune) []byte {
	switch {
	case c == 'ς': // Σ has two lower-case forms, which must match each other.
		c = 'σ'
	case c == 'İ' && r >= UnicodeRules: // The only letter whose default lower case has two characters.
		return append(dst, "i\u0307"...)
	}
	lower := unicode.ToLower(c)
	if lower != c && !unicode.Is(knownCharacters, c) {
		lower = c
	}
	return utf8.AppendRune(dst, lower)
}

// AppendSortKey appends the form in which text is sorted and grouped. Unicode's case folding makes "fuss" of "Fuß".
func (r Rules) AppendSortKey(dst, text []byte) []byte {
	beyondASCII := func(b byte) bool { return b >= utf8.RuneSelf }
	if r < UnicodeRules || !slices.ContainsFunc(text, beyondASCII) || !utf8.Valid(text) {
		return r.AppendLower(dst, text)
	}
	return append(dst, runes.If(runes.In(knownCharacters), cases.Fold(), nil).Bytes(text)...)
}
