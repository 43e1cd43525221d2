package value

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
)

const (
	// Any integer with exactIntegerDigits fits into an int64. Any decimal with exactFloatDigits is the shortest form of
	// its nearest float64.
	exactIntegerDigits, exactFloatDigits = 18, 15
	// Floats of a magnitude from minPlainFloat to below maxPlainFloat are written without an exponent.
	minPlainFloat, maxPlainFloat = 1e-5, 1e16
)

func isDigit(b byte) bool { return b-'0' <= 9 }

// digits returns the position after the digits at start, within a JSON number. At least one digit is required.
func (c *compactor) digits(start int) int {
	i := start
	for isDigit(c.peek(i)) {
		i++
	}
	if i == start {
		return c.fail(i, "invalid number")
	}
	return i
}

// number validates the JSON number at start, and returns the position after it. An integer that fits into an int64 or a
// uint64 is kept as it is, and so is a decimal that is certain to be in its shortest form. Any other number, including
// -0, is parsed as a float64 and replaced by its canonical text.
func (c *compactor) number(start int) int {
	first := start
	if c.in[first] == '-' {
		first++
	}
	i := c.digits(first)
	if c.peek(first) == '0' && i > first+1 {
		return c.fail(first+1, "invalid number")
	}
	var canonical bool
	if c.peek(i) == '.' {
		i = c.digits(i + 1)
		canonical = isShortDecimal(c.in[first:i])
	} else {
		canonical = i-first <= exactIntegerDigits && string(c.in[start:i]) != "-0" || isLongInteger(c.in[start:i])
	}
	if b := c.peek(i); b == 'e' || b == 'E' {
		if i++; c.peek(i) == '+' || c.peek(i) == '-' {
			i++
		}
		i, canonical = c.digits(i), false
	}
	if canonical || c.err != nil {
		return i
	}
	f, err := strconv.ParseFloat(string(c.in[start:i]), 64)
	if err != nil {
		return c.fail(i-1, "number out of range")
	}
	c.omit(start, i)
	c.out = AppendFloat(c.out, f)
	return i
}

// isShortDecimal reports whether digits with a decimal point are certain to be canonical, so that they need not be
// parsed. They must be few enough to be exact, have no redundant trailing zero, and not be so small as to need an
// exponent.
func isShortDecimal(text []byte) bool {
	n := len(text)
	return n-1 <= exactFloatDigits && (text[n-1] != '0' || text[n-2] == '.') &&
		!bytes.HasPrefix(text, []byte("0.00000"))
}

// isLongInteger reports whether the digits of a JSON number are a negative int64 or a uint64, and so are stored as an
// integer rather than a float. -0 is not: only a float keeps its sign.
func isLongInteger(text []byte) bool {
	if text[0] == '-' {
		n, err := strconv.ParseInt(string(text), 10, 64)
		return err == nil && n != 0
	}
	_, err := strconv.ParseUint(string(text), 10, 64)
	return err == nil
}

// AppendFloat appends a finite float as RedisJSON prints it: the shortest digits that round-trip, with an exponent only
// for very small or large magnitudes. The text always has a decimal point or an exponent, so that it is not read back
// as an integer.
func AppendFloat(dst []byte, f float64) []byte {
	if size := math.Abs(f); size == 0 || size >= minPlainFloat && size < maxPlainFloat {
		if dst = strconv.AppendFloat(dst, f, 'f', -1, 64); f == math.Trunc(f) {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
	at := bytes.LastIndexByte(dst, 'e') + 1
	exponent, _ := strconv.ParseInt(string(dst[at:]), 10, 64)
	return strconv.AppendInt(dst[:at], exponent, 10) // without a plus sign or leading zero
}

// Number is a decoded number. An integer beyond int64 is rounded to a float.
type Number struct {
	Float float64
	// Int is valid if IsInt is set.
	Int   int64
	IsInt bool
}

// ParseNumber decodes a value of the kind [Integer] or [Float].
func ParseNumber(text []byte) Number {
	if KindOf(text) == Integer {
		if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
			return Number{Float: float64(n), Int: n, IsInt: true}
		}
	}
	f, _ := strconv.ParseFloat(string(text), 64)
	return Number{Float: f}
}

// Compare orders two numbers like [cmp.Compare].
func (n Number) Compare(other Number) int {
	if n.IsInt && other.IsInt {
		return cmp.Compare(n.Int, other.Int)
	}
	return cmp.Compare(n.Float, other.Float)
}
