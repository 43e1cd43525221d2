package bloom

import (
	"math"
	"math/big"

	"github.com/katakv/katakv/internal/store/rdb"
)

// RedisBloom sizes a layer with these roundings of ln 2 and of its square.
const ln2, ln2Squared = 0.693147180559945, 0.480453013918201

// maxErrorRate replaces any higher rate, as in RedisBloom.
const maxErrorRate = 0.25

// parameters are what a client chooses for a new filter.
type parameters struct {
	errorRate  float64
	capacity   uint64
	expansion  uint32
	nonScaling bool
}

// newHeader returns a filter with one empty layer, and reports whether that is within the limits.
func newHeader(p parameters) (rdb.Filter, bool) {
	f := rdb.Filter{Expansion: p.expansion, NonScaling: p.nonScaling || p.expansion == 0}
	rate := min(p.errorRate, maxErrorRate)
	if !f.NonScaling {
		rate /= 2 // and so on for each further layer, so that their sum stays below the requested rate
	}
	ok := addLayer(&f, float64(p.capacity), rate)
	return f, ok
}

// addLayer adds an empty layer to a filter. It returns false instead if that would exceed a limit.
func addLayer(f *rdb.Filter, capacity, errorRate float64) bool {
	if errorRate == 0 {
		return false
	}
	bitsPerItem := -log(errorRate) / ln2Squared
	bits := math.Floor(capacity * bitsPerItem)
	if bits > 8*rdb.MaxFilterBytes {
		return false
	}
	words := (uint64(bits) + 63) / 64
	f.Layers = append(f.Layers, rdb.Layer{
		Bytes: 8 * words, Bits: 64 * words, Capacity: uint64(capacity),
		ErrorRate: errorRate, BitsPerItem: bitsPerItem, Probes: uint32(math.Ceil(ln2 * bitsPerItem)),
	})
	valid := f.Valid()
	if !valid {
		f.Layers = f.Layers[:len(f.Layers)-1]
	}
	return valid
}

// logBits is the precision in which log calculates, and logTerms how many terms of its series reach that.
const logBits, logTerms = 96, 19

var preciseLn2, _, _ = big.ParseFloat("0.6931471805599453094172321214581765680755", 10, logBits, big.ToNearestEven)

// log returns the natural logarithm of a positive number, correctly rounded. The last bit of [math.Log] differs between
// CPUs and from that of the C library, and would be stored with the filter.
func log(x float64) float64 {
	number := func(f float64) *big.Float { return new(big.Float).SetPrec(logBits).SetFloat64(f) }
	mantissa, exponent := math.Frexp(x)
	if mantissa < math.Sqrt2/2 {
		mantissa, exponent = 2*mantissa, exponent-1
	}
	// ln m = 2 (z + z^3/3 + z^5/5 + ...), where z = (m-1) / (m+1).
	z, term := number(mantissa-1), number(mantissa)
	z.Quo(z, term.Add(term, number(1)))
	square := number(0).Mul(z, z)
	power := number(0).Add(z, z)
	sum := number(float64(exponent))
	sum.Mul(sum, preciseLn2)
	for i := range int64(logTerms) {
		sum.Add(sum, term.Quo(power, term.SetInt64(2*i+1)))
		power.Mul(power, square)
	}
	result, _ := sum.Float64()
	return result
}
