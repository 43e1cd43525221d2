package lua

import (
	"math"
	"strconv"
	"strings"
)

// Like Lua, which uses C's strtod and strtoul, these functions read numbers from texts. A zero byte ends a text.

// LeadingNumber parses the number at the beginning of a text as C's strtod does, so that scripts accept the same
// numbers as in Redis: decimal or hexadecimal, infinity or nan, with optional white space and a sign before it. length
// is how many bytes it takes, or 0 if there is no number.
func LeadingNumber(text string) (n float64, length int) {
	from, negative := sign(text)
	digits := text[from:]
	length = len(word(digits, "infinity"))
	if length == 0 {
		length = len(word(digits, "inf"))
	}
	if length > 0 {
		n = math.Inf(1)
	} else if length = len(word(digits, "nan")); length > 0 {
		n, length = math.NaN(), length+len(nanPayload(digits[length:]))
	} else if n, length = parseUnsigned(digits); length == 0 {
		return 0, 0
	}
	// Copysign also sets the sign of zero and NaN, which shows when they are formatted.
	if negative {
		n = math.Copysign(n, -1)
	} else {
		n = math.Copysign(n, 1)
	}
	return n, from + length
}

// sign skips white space and a sign, and returns where the digits begin.
func sign(text string) (from int, negative bool) {
	from = len(text) - len(strings.TrimLeft(text, space))
	if from < len(text) && (text[from] == '-' || text[from] == '+') {
		return from + 1, text[from] == '-'
	}
	return from, false
}

// word returns the beginning of text if it is the given word in upper or lower case, and otherwise an empty string.
func word(text, word string) string {
	if len(text) >= len(word) && strings.EqualFold(text[:len(word)], word) {
		return text[:len(word)]
	}
	return ""
}

// nanPayload returns the NaN payload at the beginning of text, with its parentheses, or an empty string. C's strtod
// accepts letters, digits and underscores there, as in "nan(123)", so Lua's numbers do too.
func nanPayload(text string) string {
	end := strings.IndexByte(text, ')')
	if end < 0 || text[0] != '(' {
		return ""
	}
	for _, c := range []byte(text[1:end]) {
		if !isLetter(c) && !isDigit(c) {
			return ""
		}
	}
	return text[:end+1]
}

func isHexDigit(c byte) bool { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' }

// parseUnsigned parses the longest prefix of text that is a decimal or hexadecimal number without a sign, as C's strtod
// does for Lua. length is 0 if there is none. It finds the end of the number itself, because strconv.ParseFloat accepts
// no trailing text. An exponent without digits is not part of the number.
func parseUnsigned(text string) (n float64, length int) {
	begin, belongs, exponent := 0, isDigit, byte('e')
	if word(text, "0x") != "" {
		begin, belongs, exponent = 2, isHexDigit, 'p'
	}
	end, digits, point := begin, 0, false
	for ; end < len(text); end++ {
		if c := text[end]; belongs(c) {
			digits++
		} else if c != '.' || point {
			break
		} else {
			point = true
		}
	}
	if digits == 0 {
		return 0, min(begin, 1) // of "0x" without digits, the zero is a number
	}
	number := text[:end]
	if end < len(text) && text[end]|0x20 == exponent {
		from := end + 1
		if from < len(text) && (text[from] == '-' || text[from] == '+') {
			from++
		}
		for length = from; length < len(text) && isDigit(text[length]); length++ {
		}
		if length > from {
			end, number = length, text[:length]
		}
	}
	// Unlike strtod, ParseFloat requires an exponent in a hexadecimal number.
	if begin > 0 && strings.IndexByte(number, 'p') < 0 && strings.IndexByte(number, 'P') < 0 {
		number += "p0"
	}
	n, _ = strconv.ParseFloat(number, 64) // ParseFloat returns infinity for numbers out of range, as strtod does
	return n, end
}

// leadingInteger parses the integer at the beginning of a text in a base from 2 to 36, for Lua's tonumber(text, base).
// length is 0 if there is none. As with C's strtoul, which Lua uses, negative numbers wrap around, and numbers out of
// range become the largest one.
func leadingInteger(text string, base int) (n uint64, length int) {
	from, negative := sign(text)
	if base == 16 && word(text[from:], "0x") != "" && len(text) > from+2 && isHexDigit(text[from+2]) {
		from += 2
	}
	end, overflow := from, false
	for ; end < len(text); end++ {
		digit := base
		if c := text[end]; isDigit(c) {
			digit = int(c - '0')
		} else if c != '_' && isLetter(c) {
			digit = int(c|0x20-'a') + 10
		}
		if digit >= base {
			break
		}
		overflow = overflow || n > (math.MaxUint64-uint64(digit))/uint64(base)
		n = n*uint64(base) + uint64(digit)
	}
	switch {
	case end == from:
		return 0, 0
	case overflow:
		return math.MaxUint64, end
	case negative:
		return -n, end
	}
	return n, end
}

// parseNumber converts a text that is a number as a whole, with optional white space around it.
func parseNumber(text string) (float64, bool) {
	text = untilZero(text)
	n, length := LeadingNumber(text)
	return n, length > 0 && trimSpace(text[length:]) == ""
}

const space = " \f\n\r\t\v"

func trimSpace(text string) string { return strings.Trim(text, space) }
