package text

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// MaxTermBytes bounds the entries of term dictionaries; see [Shorten].
const MaxTermBytes = 4096

// Space has the bytes that are trimmed from tags.
const Space = " \t\n\v\f\r"

// IsWordByte reports whether b is part of a word without being escaped. See also [SeparatorLength].
func IsWordByte(b byte) bool { return (b|0x20)-'a' < 26 || b-'0' < 10 || b == '_' || b >= 0x80 }

// IsEscape reports whether text begins with a backslash that escapes punctuation or white space.
func IsEscape[T string | []byte](text T) bool {
	if len(text) < 2 || text[0] != '\\' {
		return false
	}
	b := text[1]
	return b == '_' || '\t' <= b && b <= '\r' || ' ' <= b && b <= '~' && !IsWordByte(b)
}

// Unescape removes the backslash from each escape in a word or tag of a query. Only punctuation and white space can be
// escaped, so any other backslash stays.
func Unescape(text string) string {
	if !strings.Contains(text, `\`) {
		return text
	}
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		if IsEscape(text[i:]) {
			i++
		}
		out = append(out, text[i])
	}
	return string(out)
}

// NextWord returns the first word of text, unescaped and in lower case, and the text after it. The word overwrites
// buffer, and is empty if there is none.
func (r Rules) NextWord(buffer, text []byte) (word, rest []byte) {
	word, text = buffer[:0], r.SkipSeparators(text)
	for len(text) > 0 {
		switch n := WordBytes(r, text); {
		case n > 0:
			word, text = r.AppendLower(word, text[:n]), text[n:]
		case IsEscape(text):
			word, text = append(word, text[1]), text[2:]
		// A backslash that escapes nothing is dropped, and does not end the word.
		case text[0] == '\\':
			text = text[1:]
		default:
			return word, text
		}
	}
	return word, nil
}

// SkipSeparators returns text without its leading white space and punctuation. An escaped character begins a word, and
// so is not skipped.
func (r Rules) SkipSeparators(text []byte) []byte {
	for len(text) > 0 {
		n := SeparatorLength(r, text)
		if n == 0 && (IsWordByte(text[0]) || IsEscape(text)) {
			break
		}
		text = text[max(n, 1):]
	}
	return text
}

// Shorten replaces what exceeds [MaxTermBytes] with a hash, so that a long word or tag still has exact matches.
func Shorten(term string) string {
	if len(term) <= MaxTermBytes {
		return term
	}
	return fmt.Sprintf("%s%X", term[:MaxTermBytes], sha256.Sum256([]byte(term)))
}
