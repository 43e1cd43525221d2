package vector

import (
	"cmp"
	"math"
)

// Declared returns the type of the components in hashes and query parameters.
func (s Spec) Declared() Type { return cmp.Or(s.Narrow, s.Type) }

// DeclaredBytes returns the size of a vector in a hash or a query parameter.
func (s Spec) DeclaredBytes() int { return s.Dim * s.Declared().Bytes() }

// AppendWidened appends the stored form of a vector whose declared type is narrow. The conversion is exact.
func (s Spec) AppendWidened(dst, declared []byte) []byte {
	for i := range s.Dim {
		dst = Float32.Append(dst, s.Narrow.decode(declared, i))
	}
	return dst
}

// The layout of IEEE 754's binary16.
const (
	halfSign, halfInfinity = 0x8000, 0x7c00
	halfFractionBits       = 10
	halfOne                = 1 << halfFractionBits // the implicit leading digit
	halfLeastExponent      = -24                   // of the smallest positive number
)

// decode returns component i of a little-endian vector of type t. Unlike [Type.at], it also handles the narrow types
// that clients may send. A bfloat16 is the upper half of a float32.
func (t Type) decode(vector []byte, i int) float64 {
	switch t {
	case Float16:
		return fromHalf(le.Uint16(vector[2*i:]))
	case BFloat16:
		return float64(math.Float32frombits(uint32(le.Uint16(vector[2*i:])) << 16))
	case Int8:
		return float64(int8(vector[i]))
	case Uint8:
		return float64(vector[i])
	}
	return t.at(vector, i)
}

// Encode appends a finite number to dst as a vector component of type t, rounded to the nearest value. fits is false if
// the result is infinite, or if an integer type cannot hold the number exactly. Both are detected by decoding the
// appended bytes.
func (t Type) Encode(dst []byte, n float64) (_ []byte, fits bool) {
	start := len(dst)
	switch t {
	case Int8, Uint8:
		dst = append(dst, byte(int64(max(min(n, math.MaxUint8), math.MinInt8))))
		return dst, t.decode(dst[start:], 0) == n
	case Float16:
		dst = le.AppendUint16(dst, toHalf(n))
	case BFloat16: // the upper half of a float32, rounded to even
		bits := math.Float32bits(float32(n))
		dst = le.AppendUint16(dst, uint16((bits+0x7fff+bits>>16&1)>>16))
	default:
		dst = t.Append(dst, n)
	}
	return dst, !math.IsInf(t.decode(dst[start:], 0), 0)
}

// fromHalf decodes an IEEE 754 half-precision number (FLOAT16). Exponent zero marks a subnormal number, which has no
// implicit leading digit.
func fromHalf(bits uint16) (n float64) {
	switch exponent, fraction := int(bits&halfInfinity>>halfFractionBits), float64(bits%halfOne); {
	case bits&^halfSign > halfInfinity:
		return math.NaN()
	case bits&^halfSign == halfInfinity:
		n = math.Inf(1)
	case exponent == 0:
		n = math.Ldexp(fraction, halfLeastExponent)
	default:
		n = math.Ldexp(halfOne+fraction, halfLeastExponent+exponent-1)
	}
	if bits&halfSign != 0 {
		return -n
	}
	return n
}

// toHalf encodes a number in IEEE 754 half precision (FLOAT16), rounding to nearest even. A number that is too large
// becomes infinite.
func toHalf(n float64) uint16 {
	// The magnitude is rounded to a multiple of 2^unit, the spacing of half-precision numbers around it. Adding that
	// multiple, with its leading digit, to the exponent's field gives the encoding of normal and subnormal numbers
	// alike, also if rounding carries into the exponent.
	size, unit := math.Abs(n), halfLeastExponent
	if size > 0 {
		unit = max(math.Ilogb(size)-halfFractionBits, halfLeastExponent)
	}
	bits := uint16(min(float64(unit-halfLeastExponent)*halfOne+math.RoundToEven(math.Ldexp(size, -unit)), halfInfinity))
	if math.Signbit(n) {
		return bits | halfSign
	}
	return bits
}
