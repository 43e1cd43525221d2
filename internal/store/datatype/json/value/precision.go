package value

import (
	"bytes"
	"math"
	"strconv"
)

// Precision describes a binary floating-point format by the bits of its significand and its highest exponent.
type Precision struct{ bits, maxExponent int }

// The formats of JSON.SET's option FPHA.
var (
	BFloat16 = Precision{8, 127}
	Float16  = Precision{11, 15}
	Float32  = Precision{24, 127}
	Float64  = Precision{53, 1023}
)

// RoundArrays implements the option FPHA of JSON.SET on canonical JSON text. It rounds the elements of all arrays that
// hold only numbers to floats of the precision, and copies everything else. It fails if a number is out of the
// precision's range.
func (p Precision) RoundArrays(text []byte) (out []byte, ok bool) {
	copied := 0
	for i := 0; i < len(text); i++ {
		if text[i] == '"' {
			i = StringEnd(text, i) - 1
		}
		if text[i] != '[' {
			continue
		}
		// An array holds only numbers if nothing but their characters and commas precedes its closing bracket.
		end := len(text) - len(bytes.TrimLeft(text[i+1:], "0123456789-.e,"))
		if end == i+1 || end == len(text) || text[end] != ']' {
			continue
		}
		out = append(out, text[copied:i+1]...)
		for number := range bytes.SplitSeq(text[i+1:end], []byte(",")) {
			f := p.round(ParseNumber(number).Float)
			if _, exponent := math.Frexp(f); exponent-1 > p.maxExponent || math.IsInf(f, 0) {
				return nil, false
			}
			out = append(AppendFloat(out, p.Shortest(f)), ',')
		}
		out, copied, i = out[:len(out)-1], end, end
	}
	return append(out, text[copied:]...), true
}

// round rounds f to the nearest number of the precision, with ties to even. It does not check for overflow.
func (p Precision) round(f float64) float64 {
	_, exponent := math.Frexp(f)
	unit := max(exponent, 2-p.maxExponent) - p.bits // subnormal numbers share the lowest exponent
	return math.Ldexp(math.RoundToEven(math.Ldexp(f, -unit)), unit)
}

// Shortest returns the decimal with the fewest digits that rounds to f in the precision, so that a rounded 0.1 is
// printed as 0.1 again. f must be a finite number of the precision. strconv does this only for 32 and 64 bits; for the
// 16-bit formats it tries more and more digits.
func (p Precision) Shortest(f float64) float64 {
	decimal := func(digits, bitSize int) float64 {
		var buffer [32]byte
		d, _ := strconv.ParseFloat(string(strconv.AppendFloat(buffer[:0], f, 'e', digits, bitSize)), 64)
		return d
	}
	switch p {
	case Float64:
		return f
	case Float32:
		return decimal(-1, 32)
	}
	for digits := 0; ; digits++ {
		if d := decimal(digits, 64); p.round(d) == f {
			return d
		}
	}
}
