package aggregate

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/search/expression"
)

// moments is SUM, AVG and STDDEV. Floating-point addition is not associative, so the sums are kept exactly.
type moments struct {
	finish func(*moments) float64

	count     uint64
	sum       exact
	squares   *exact  // only for STDDEV
	nonFinite float64 // the sum of infinities and NaNs
}

// add adds the current row's number, or each number of a list, to the state of SUM, AVG or STDDEV. Finite numbers are
// summed without rounding, so that the result does not depend on the order of rows or shards. Infinities and NaN have
// no exact form, and are summed separately.
func (m *moments) add(r *run, columns []int) {
	eachNumber(r.get(columns[0]), func(n float64) {
		if m.count++; math.IsInf(n, 0) || math.IsNaN(n) {
			m.nonFinite += n
			return
		}
		term, square := &r.scratch[0], &r.scratch[1]
		if term.set(n); m.squares != nil {
			m.squares.add(square.product(term, term))
		}
		m.sum.add(term)
	})
}

func (m *moments) append(dst []byte) []byte {
	dst = m.sum.append(appendFloat(appendCount(dst, m.count), m.nonFinite))
	if m.squares != nil {
		dst = m.squares.append(dst)
	}
	return dst
}

func (m *moments) merge(d *codec.Decoder) {
	m.count += d.Uvarint(maxRows)
	m.nonFinite += decodeFloat(d)
	if m.sum.merge(d); m.squares != nil {
		m.squares.merge(d)
	}
}

func (m *moments) bytes() int {
	if m.squares != nil {
		return m.sum.bytes() + m.squares.bytes()
	}
	return m.sum.bytes()
}

func (m *moments) result() value { return expression.Number(m.finish(m)) }

func (m *moments) total() float64 { return m.sumOver(1) }

func (m *moments) mean() float64 { return m.sumOver(float64(m.count)) }

// sumOver returns the exact sum divided by divisor and rounded once: 1 for SUM, or the count for AVG. It returns NaN if
// the group had no numbers. An infinity or NaN among them determines the result alone.
func (m *moments) sumOver(divisor float64) float64 {
	switch {
	case m.count == 0:
		return math.NaN()
	case m.nonFinite != 0:
		return m.nonFinite
	}
	return m.sum.dividedBy(divisor)
}

// deviation returns the result of STDDEV, the sample standard deviation: the root of (nΣx² - (Σx)²) / (n(n-1)). The
// numerator is computed exactly, so the subtraction loses no precision.
func (m *moments) deviation() float64 {
	switch {
	case m.count < 2:
		return 0
	case m.nonFinite != 0:
		return math.NaN()
	}
	n := float64(m.count)
	// exact has no subtraction, so this computes (Σx)² + (-n)Σx², the negated numerator.
	negated := new(exact).product(&m.sum, &m.sum)
	negated.add(new(exact).product(new(exact).set(-n), m.squares))
	return math.Sqrt(-negated.dividedBy(n * (n - 1)))
}

// exact is the number units / 2^scale.
type exact struct {
	units big.Int
	scale uint
}

// maxExactBits bounds the units and the scale of a sum of squares of float64.
const maxExactBits = 2*(1024+1074) + 64

// set sets x to the finite number n without rounding, and returns x. A float64 is an integer of 53 bits times a power
// of two. Trailing zero bits move into the exponent, which keeps the big integers of sums small.
func (x *exact) set(n float64) *exact {
	fraction, exponent := math.Frexp(n)
	units := int64(fraction * (1 << 53))
	zeros := bits.TrailingZeros64(uint64(units))
	exponent += zeros - 53
	x.units.Lsh(x.units.SetInt64(units>>zeros), uint(max(exponent, 0)))
	x.scale = uint(max(-exponent, 0))
	return x
}

func (x *exact) product(a, b *exact) *exact {
	x.units.Mul(&a.units, &b.units)
	x.scale = a.scale + b.scale
	return x
}

// add adds y to x without rounding. It first brings both to the same scale, which may change y's representation but not
// its value.
func (x *exact) add(y *exact) {
	x.raiseScale(y.scale)
	y.raiseScale(x.scale)
	x.units.Add(&x.units, &y.units)
}

// raiseScale raises the scale without changing the number.
func (x *exact) raiseScale(scale uint) {
	if scale > x.scale {
		x.units.Lsh(&x.units, scale-x.scale)
		x.scale = scale
	}
}

// dividedBy returns the rounded quotient by a positive divisor.
func (x *exact) dividedBy(divisor float64) float64 {
	quotient := big.NewFloat(0).Quo(new(big.Float).SetInt(&x.units), big.NewFloat(divisor))
	n, _ := quotient.SetMantExp(quotient, -int(x.scale)).Float64()
	return n
}

func (x *exact) bytes() int { return 4*entryBytes + x.units.BitLen()/8 }

// append encodes the scale, the magnitude, and 1 for a negative sign.
func (x *exact) append(dst []byte) []byte {
	dst = command.AppendBytes(appendCount(dst, uint64(x.scale)), x.units.Bytes())
	return appendCount(dst, max(0, -x.units.Sign()))
}

func (x *exact) merge(d *codec.Decoder) {
	y := exact{scale: uint(d.Uvarint(maxExactBits))}
	if y.units.SetBytes(d.BytesUpTo(maxExactBits / 8)); d.Uvarint(1) == 1 {
		y.units.Neg(&y.units)
	}
	x.add(&y)
}
