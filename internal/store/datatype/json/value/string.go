package value

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The letters of two-character escapes, and what they stand for.
const escapeLetters, escapedBytes = `"\bfnrt`, "\"\\\b\f\n\r\t"

const unicodeEscapeBytes = len(`\u0000`)

// plainEnd returns the position of the next byte from i on that is special in a JSON string: a quote, a backslash or a
// control character. It returns the end of the text if there is none. For speed it tests eight bytes at a time.
func plainEnd(text []byte, i int) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	for ; i+8 <= len(text); i += 8 {
		// Each subtraction sets the high bit of the ASCII bytes that it looks for. A borrow only affects later bytes.
		w := binary.LittleEndian.Uint64(text[i:])
		if found := ((w - ' '*ones) | ((w ^ '"'*ones) - ones) | ((w ^ '\\'*ones) - ones)) &^ w & highBits; found != 0 {
			return i + bits.TrailingZeros64(found)/8
		}
	}
	for i < len(text) && text[i] >= ' ' && text[i] != '"' && text[i] != '\\' {
		i++
	}
	return i
}

// string validates the JSON string whose opening quote is at position i, and returns the position after its closing
// quote. It rewrites \u escapes and \/ in their shortest form, so that equal strings have equal canonical text.
func (c *compactor) string(i int) int {
	for i++; ; {
		switch i = plainEnd(c.in, i); c.peek(i) {
		case '"':
			return i + 1
		case '\\':
			r, size := Unescape(c.in[i:])
			if size == 0 {
				return c.fail(i+1, "invalid escape")
			}
			if size > 2 || r == '/' {
				c.omit(i, i+size)
				c.out = appendRune(c.out, r)
			}
			i += size
		default:
			return c.fail(i, `control character (\u0000-\u001F) found while parsing a string`)
		}
	}
}

// Unescape decodes the JSON escape sequence at the start of text, which begins with a backslash, and returns the
// character and the sequence's length. Two \u escapes that form a UTF-16 surrogate pair are decoded together. size is
// zero if the escape is invalid, or an unpaired surrogate.
func Unescape(text []byte) (r rune, size int) {
	if len(text) < 2 {
		return 0, 0
	}
	if at := strings.IndexByte(escapeLetters+"/", text[1]); at >= 0 {
		return rune((escapedBytes + "/")[at]), 2
	}
	switch r = codeUnit(text); {
	case r < 0:
		return 0, 0
	case !utf16.IsSurrogate(r):
		return r, unicodeEscapeBytes
	}
	if r = utf16.DecodeRune(r, codeUnit(text[unicodeEscapeBytes:])); r == utf8.RuneError {
		return 0, 0
	}
	return r, 2 * unicodeEscapeBytes
}

// codeUnit returns the number in the \u escape at the start of text, or -1.
func codeUnit(text []byte) rune {
	var unit [2]byte
	if len(text) < unicodeEscapeBytes || string(text[:2]) != `\u` {
		return -1
	}
	if _, err := hex.Decode(unit[:], text[2:unicodeEscapeBytes]); err != nil {
		return -1
	}
	return rune(binary.BigEndian.Uint16(unit[:]))
}

// appendRune appends a character as it appears in a canonical JSON string. Only quotes, backslashes and control
// characters are escaped, with a two-character escape where JSON has one.
func appendRune(dst []byte, r rune) []byte {
	if r >= ' ' && r != '"' && r != '\\' {
		return utf8.AppendRune(dst, r)
	}
	if at := strings.IndexByte(escapedBytes, byte(r)); at >= 0 {
		return append(dst, '\\', escapeLetters[at])
	}
	return hex.AppendEncode(append(dst, `\u00`...), []byte{byte(r)})
}

// Quote returns the canonical JSON string for UTF-8 text.
func Quote(text []byte) []byte {
	quoted := append(make([]byte, 0, len(text)+2), '"')
	for {
		end := plainEnd(text, 0)
		if quoted = append(quoted, text[:end]...); end == len(text) {
			return append(quoted, '"')
		}
		quoted, text = appendRune(quoted, rune(text[end])), text[end+1:]
	}
}

// Unquote returns the content of a canonical JSON string, without its quotes and with its escapes decoded. If there are
// no escapes, the result aliases quoted.
func Unquote(quoted []byte) []byte {
	var text []byte
	for rest := Inside(quoted); ; {
		at := bytes.IndexByte(rest, '\\')
		switch {
		case at < 0 && text == nil:
			return rest
		case at < 0:
			return append(text, rest...)
		}
		r, size := Unescape(rest[at:])
		text, rest = utf8.AppendRune(append(text, rest[:at]...), r), rest[at+max(size, 1):]
	}
}

// StringEnd returns the position after the JSON string whose opening quote is at i. It skips the byte after each
// backslash, so that an escaped quote does not end the string.
func StringEnd(text []byte, i int) int {
	for i = plainEnd(text, i+1); i < len(text); i = plainEnd(text, i+2) {
		if text[i] == '"' {
			return i + 1
		}
	}
	return len(text)
}

// CutEscaped finds where the content of a JSON string (see [Inside]) can be split into pages without dividing an escape
// sequence. end is size, or a few bytes more to complete an escape, but at most len(escaped). length is the number of
// bytes up to end once the escapes are decoded.
func CutEscaped(escaped []byte, size int) (end, length int) {
	for size = min(size, len(escaped)); end < size; {
		plain := bytes.IndexByte(escaped[end:size], '\\')
		if plain < 0 {
			return size, length + size - end
		}
		_, n := Unescape(escaped[end+plain:])
		end, length = end+plain+max(n, 1), length+plain+1 // canonical escapes stand for one byte
	}
	return end, length
}
