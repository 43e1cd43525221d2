package text

import (
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/rangetable"
)

// Rules is a version of the rules that split words and map case. An index keeps its version, because segments store the
// results. The zero value acts as [ASCIIRules].
type Rules uint8

const (
	// ASCIIRules are those of Redis: only ASCII characters separate words, and case maps single characters.
	ASCIIRules Rules = iota + 1
	// UnicodeRules also separate words at Unicode's spaces and punctuation, and use its full case mappings.
	UnicodeRules
)

// knownCharacters are those to which the rules apply. Later versions of Unicode add punctuation and letters with case,
// which existing segments have stored as they were.
var knownCharacters = rangetable.Assigned("15.0.0")

// SeparatorLength returns the length in bytes of the non-ASCII word separator with which text begins, or zero. Only
// indexes with [UnicodeRules] split words at such spaces and punctuation.
func SeparatorLength[T string | []byte](r Rules, text T) int {
	if r < UnicodeRules || len(text) == 0 || text[0] < utf8.RuneSelf {
		return 0
	}
	const zeroWidthSpace = '\u200b' // Thai and Khmer texts mark word boundaries with it
	c, size := utf8.DecodeRuneInString(string(text[:min(len(text), utf8.UTFMax)]))
	// Connector punctuation joins words, like the underscore.
	separates := unicode.IsSpace(c) || c == zeroWidthSpace || unicode.IsPunct(c) && !unicode.Is(unicode.Pc, c)
	if separates && unicode.Is(knownCharacters, c) {
		return size
	}
	return 0
}

// HasSeparator reports whether text contains a non-ASCII separator.
func (r Rules) HasSeparator(text string) bool {
	for i := range text {
		if SeparatorLength(r, text[i:]) > 0 {
			return true
		}
	}
	return false
}

// WordBytes returns the length of the prefix of text that belongs to a word without any escape.
func WordBytes[T string | []byte](r Rules, text T) (n int) {
	for n < len(text) && IsWordByte(text[n]) && (text[n] < utf8.RuneSelf || SeparatorLength(r, text[n:]) == 0) {
		n++
	}
	return n
}
