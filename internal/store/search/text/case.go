package text

import (
	"unicode"
	"unicode/utf8"
)

// Lower returns text in lower case. It keeps bytes that are not UTF-8, so that binary tags stay distinct.
func Lower(text string) string { return string(AppendLower(make([]byte, 0, 64), []byte(text))) }

// AppendLower appends the result of [Lower] to dst.
func AppendLower(dst, text []byte) []byte {
	for i := 0; i < len(text); i++ {
		b := text[i]
		if 'A' <= b && b <= 'Z' {
			b += 'a' - 'A'
		} else if b >= utf8.RuneSelf {
			if r, size := utf8.DecodeRune(text[i:]); size > 1 {
				dst = utf8.AppendRune(dst, lowerRune(r))
				i += size - 1
				continue
			}
		}
		dst = append(dst, b)
	}
	return dst
}

func lowerRune(r rune) rune {
	if r == 'ς' { // Σ has two lower-case forms, which must match each other.
		return 'σ'
	}
	return unicode.ToLower(r)
}
