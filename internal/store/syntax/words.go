package syntax

import (
	"bytes"
	"strings"
)

// EqualFold reports whether word equals name, ignoring the case of ASCII letters. name must be in lower case.
func EqualFold(word []byte, name string) bool {
	if len(word) != len(name) {
		return false
	}
	for i, c := range word {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != name[i] {
			return false
		}
	}
	return true
}

// Lower appends word to dst, with ASCII letters in lower case.
func Lower(dst, word []byte) []byte {
	for _, c := range word {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

// MaxEchoBytes limits how much of a client's arguments an error repeats, as in Redis.
const MaxEchoBytes = 128

// Printable shortens an argument for use in an error, and replaces characters that must not be in an error reply.
func Printable(word []byte) string {
	word = word[:min(len(word), MaxEchoBytes)]
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(string(word), "?"))
}

// Echoed returns a name as Redis repeats it in an error: up to the first zero byte.
func Echoed(name []byte) string {
	name, _, _ = bytes.Cut(name, []byte{0})
	return Printable(name)
}
