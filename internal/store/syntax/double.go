package syntax

import (
	"bytes"
	"math"
	"strconv"
	"strings"
)

// ParseDouble parses a number as C's strtod does. "inf" is accepted; a finite number that is out of range is refused,
// and so is NaN.
func ParseDouble(text []byte) (float64, bool) {
	integer, isInteger := ParseInt(text)
	if isInteger { // as most scores are. The conversion rounds as strtod does
		return float64(integer), true
	}
	if bytes.ContainsAny(text, "xX_") {
		x, ok := ParseLongDouble(text) // hexadecimal; Go wants an exponent there
		if !ok {
			return 0, false
		}
		f, _ := x.Float64()
		return f, true
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil || math.IsNaN(f) {
		return 0, false
	}
	// Go rounds an underflow to zero without an error. Nonzero digits with a zero result reveal it.
	mantissa, _, _ := strings.Cut(strings.ToLower(string(text)), "e")
	tooSmall := f == 0 && strings.ContainsAny(mantissa, "123456789")
	return f, !tooSmall
}

// ParseWholeNumber parses an integer as Redis's search commands do, which also accept forms such as 5000.0 and 1e6.
func ParseWholeNumber(text []byte) (int64, bool) {
	if n, ok := ParseInt(text); ok {
		return n, true
	}
	if f, ok := ParseDouble(text); ok && f == math.Trunc(f) && math.Abs(f) < 1<<63 {
		return int64(f), true
	}
	return 0, false
}

const (
	// maxPlainInteger is the highest score without a fraction that is formatted as an integer.
	maxPlainInteger = 1 << 62
	// Other numbers are formatted with an exponent if they would otherwise have many zeros.
	maxPlainZeros    = 7
	minPlainExponent = 4
)

// FormatScore formats a score as Redis 7.2 does, with the fewest digits that still identify the number.
func FormatScore(score float64) []byte {
	switch {
	case math.IsInf(score, 0), math.IsNaN(score): // only a script can return NaN
		return []byte(strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(score, 'g', -1, 64), "+")))
	case score == math.Trunc(score) && math.Abs(score) <= maxPlainInteger:
		if score == 0 && math.Signbit(score) {
			return []byte("-0")
		}
		return strconv.AppendInt(nil, int64(score), 10)
	}
	// The shortest scientific form yields the digits and the exponent, by which Redis chooses the notation.
	text := strconv.AppendFloat(nil, score, 'e', -1, 64)
	at := bytes.IndexByte(text, 'e')
	exponent, _ := strconv.Atoi(string(text[at+1:]))
	digits := len(bytes.Trim(text[:at], "-."))
	if digits > 1 {
		digits-- // the point
	}
	size := max(exponent, -exponent)
	last := exponent - digits + 1 // what the last digit counts, as a power of ten
	if last >= 0 && size < digits+maxPlainZeros || last < 0 && (last > -maxPlainZeros || size < minPlainExponent) {
		return strconv.AppendFloat(nil, score, 'f', -1, 64)
	}
	// The exponent is written again, because Go pads it to two digits and Redis does not.
	return strconv.AppendInt(text[:at+2], int64(size), 10)
}
