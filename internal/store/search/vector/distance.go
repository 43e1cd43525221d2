package vector

import (
	"encoding/binary"
	"math"
)

// blockBytes is the unit of the SIMD kernels. Portable code handles the remainder.
const blockBytes = 32

var le = binary.LittleEndian

// at returns component i of v.
func (t Type) at(v []byte, i int) float64 {
	if t == Float32 {
		return float64(math.Float32frombits(le.Uint32(v[4*i:])))
	}
	return math.Float64frombits(le.Uint64(v[8*i:]))
}

// Append appends a component to v.
func (t Type) Append(v []byte, x float64) []byte {
	if t == Float32 {
		return le.AppendUint32(v, math.Float32bits(float32(x)))
	}
	return le.AppendUint64(v, math.Float64bits(x))
}

// round reduces x to the precision of the type, in which Redis computes distances.
func (t Type) round(x float64) float64 {
	if t == Float32 {
		return float64(float32(x))
	}
	return x
}

// stored returns v as a column stores it. For Cosine that is a copy scaled to length 1, so that a distance needs only
// an inner product. A zero vector, and vectors of other metrics, are returned unchanged.
func (s *Spec) stored(v []byte) []byte {
	if s.Metric != Cosine {
		return v
	}
	length := math.Sqrt(s.Type.portableDot(v, v))
	if length == 0 {
		return v
	}
	unit := make([]byte, 0, len(v))
	for i := range s.Dim {
		unit = s.Type.Append(unit, s.Type.at(v, i)/length)
	}
	return unit
}

// distance returns the exact distance between two vectors in stored form, as Redis defines it: the squared Euclidean
// distance for L2, and otherwise one minus the inner product. Vectors for Cosine are already normalized. It rounds to
// the field's precision, as Redis does, and returns +Inf for NaN, so that distances can be ordered.
func (s *Spec) distance(a, b []byte) float64 {
	var d float64
	if s.Metric == L2 {
		d = s.Type.squaredL2(a, b)
	} else {
		d = 1 - s.Type.round(s.Type.dot(a, b))
	}
	if math.IsNaN(d) {
		return math.Inf(1)
	}
	return s.Type.round(d)
}

func (t Type) portableDot(a, b []byte) (sum float64) {
	for i := range len(a) / 4 >> t {
		sum += t.at(a, i) * t.at(b, i)
	}
	return sum
}

func (t Type) portableSquaredL2(a, b []byte) (sum float64) {
	for i := range len(a) / 4 >> t {
		d := t.at(a, i) - t.at(b, i)
		sum += d * d
	}
	return sum
}

func portableDotInt8(a, b []byte) (sum int32) {
	for i, x := range a {
		sum += int32(int8(x)) * int32(int8(b[i]))
	}
	return sum
}
