package syntax

import (
	"bytes"
	"math/big"
)

// Redis computes INCRBYFLOAT with C's long double, which has a mantissa of 64 bits on x86 processors. These functions
// give the same results.
const (
	LongDoublePrecision = 64
	// A number is at least a half, and below one, times two to the power of its exponent.
	MaxLongDoubleExponent = 16384
	minLongDoubleExponent = -16445

	// MaxLongDoubleBytes is the longest text that Redis accepts as a number.
	MaxLongDoubleBytes = 5<<10 - 1
	// maxTextExponent exceeds every exponent with which a text of that length can be a valid number.
	maxTextExponent = 4*MaxLongDoubleBytes - minLongDoubleExponent
)

// ParseLongDouble parses a number as C's strtold does: decimal, hexadecimal or infinite. It refuses NaN, as Redis does.
func ParseLongDouble(text []byte) (x *big.Float, ok bool) {
	if len(text) == 0 || len(text) > MaxLongDoubleBytes {
		return nil, false
	}
	negative := text[0] == '-'
	if negative || text[0] == '+' {
		text = text[1:]
	}
	switch {
	case EqualFold(text, "inf") || EqualFold(text, "infinity"):
		return new(big.Float).SetInf(negative), true
	case len(text) > 2 && EqualFold(text[:2], "0x"):
		x, ok = parseDigits(text[2:], 16, 'p')
	default:
		x, ok = parseDigits(text, 10, 'e')
	}
	if ok && negative {
		x.Neg(x)
	}
	return x, ok
}

// parseDigits parses an unsigned decimal or hexadecimal number with the precision of C's long double, so that results
// equal Redis's. It returns false for invalid syntax, and for a number outside the range of a long double. mark is the
// letter that begins the exponent: e for a power of 10, or p for a power of 2 in a hexadecimal number.
func parseDigits(text []byte, base int, mark byte) (*big.Float, bool) {
	exponent := 0
	if at := bytes.IndexAny(text, string([]byte{mark, mark - 'a' + 'A'})); at >= 0 {
		var ok bool
		if exponent, ok = parseExponent(text[at+1:]); !ok {
			return nil, false
		}
		text = text[:at]
	}
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	digits := string(whole) + string(fraction)
	// All digits are read as one exact integer, and the exponent makes up for the point, so the result is rounded only
	// once. SetString would accept a second sign.
	m, ok := new(big.Int).SetString(digits, base)
	if !ok || digits[0] == '-' || digits[0] == '+' {
		return nil, false
	}
	x := new(big.Float).SetPrec(LongDoublePrecision)
	if m.Sign() == 0 {
		return x, true
	}
	if base == 16 {
		exponent -= 4 * len(fraction)
	} else {
		exponent -= len(fraction)
	}
	// This check precedes the scaling, which would otherwise compute a huge power of ten.
	if exponent < -maxTextExponent || exponent > maxTextExponent {
		return nil, false
	}
	if base == 16 {
		x.SetInt(m)
		x.SetMantExp(x, exponent)
	} else {
		timesTen(x, m, exponent)
	}
	e := x.MantExp(nil)
	return x, minLongDoubleExponent <= e && e <= MaxLongDoubleExponent
}

// timesTen sets x to m * 10^exponent. The power is an exact integer, so the result is rounded only once, as C's strtold
// does. It may overwrite m.
func timesTen(x *big.Float, m *big.Int, exponent int) {
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(exponent, -exponent))), nil)
	if exponent >= 0 {
		x.SetInt(m.Mul(m, power))
		return
	}
	x.Quo(new(big.Float).SetInt(m), new(big.Float).SetInt(power)) // both are exact
}

// parseExponent parses the signed decimal exponent of a floating-point number. It saturates at a value that is still
// out of range, so that a long run of digits cannot overflow an int.
func parseExponent(text []byte) (n int, ok bool) {
	negative := len(text) > 0 && text[0] == '-'
	if negative || len(text) > 0 && text[0] == '+' {
		text = text[1:]
	}
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = min(10*n+int(c-'0'), 10*maxTextExponent)
	}
	if negative {
		n = -n
	}
	return n, len(text) > 0
}

// AddLongDoubles returns the sum. ok is false if it is infinite or not a number.
func AddLongDoubles(x, y *big.Float) (sum *big.Float, ok bool) {
	if x.IsInf() || y.IsInf() {
		return nil, false
	}
	sum = new(big.Float).SetPrec(LongDoublePrecision).Add(x, y)
	return sum, sum.MantExp(nil) <= MaxLongDoubleExponent
}

// FormatLongDouble formats the result of INCRBYFLOAT as Redis does: without an exponent, with at most 17 decimal
// places, and without trailing zeros or a negative zero.
func FormatLongDouble(x *big.Float) []byte {
	text := bytes.TrimSuffix(bytes.TrimRight(x.Append(nil, 'f', 17), "0"), []byte("."))
	if string(text) == "-0" {
		return []byte("0")
	}
	return text
}
