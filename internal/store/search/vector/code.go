package vector

import (
	"math"
	"slices"
)

// A code approximates a vector's offset from the center of its column as scale * components:
//
//	scale | square | error | length | components: int8 each, padded with zeros to whole blocks
//
// The first four are float64. Each vector has its own scale, so that an outlier costs the others no precision.
type code []byte

const codeHeaderBytes = 32

func (s *Spec) codeBytes() int { return codeHeaderBytes + roundUp(s.Dim, blockBytes) }

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }

func (c code) scale() float64 { return math.Float64frombits(le.Uint64(c)) }

// square is the squared length of the approximate offset.
func (c code) square() float64 { return math.Float64frombits(le.Uint64(c[8:])) }

// error is an upper bound of the Euclidean distance between the vector and its approximation.
func (c code) error() float64 { return math.Float64frombits(le.Uint64(c[16:])) }

// length is the length of the vector itself.
func (c code) length() float64 { return math.Float64frombits(le.Uint64(c[24:])) }

// valid is false if the vector could not be quantized.
func (c code) valid() bool { return c.length() > 0 }

func (c code) dot(other code) float64 {
	return float64(dotInt8(c[codeHeaderBytes:], other[codeHeaderBytes:])) * (c.scale() * other.scale())
}

func (c code) squaredL2(other code) float64 { return c.square() + other.square() - 2*c.dot(other) }

// resolves reports whether an estimate of squaredL2 is large compared with the quantization errors. In a tight cluster
// it is not, and only the full vectors can order the neighbors.
func (c code) resolves(other code, estimate float64) bool {
	noise := 8 * (c.error() + other.error())
	return estimate > noise*noise
}

// quantizable rejects vectors that are not finite or could overflow or underflow float32 arithmetic. That includes zero
// vectors, which would also harm the graph: among unit vectors they are everybody's nearest neighbor.
func quantizable(length float64) bool { return length > 1e-15 && length < 1e15 }

func (s *Spec) length(v []byte) float64 { return math.Sqrt(s.Type.dot(v, v)) }

// quantize writes the 8-bit approximation of v into c, which must be zeroed. It scales the offset of v from center so
// that the largest component is ±127. The header gets an upper bound of the error, with which searches can safely skip
// full vectors. If v is not [quantizable], c stays zero, which marks it as invalid.
func (s *Spec) quantize(c code, v, center []byte) {
	t, length := s.Type, s.length(v)
	if !quantizable(length) {
		return
	}
	components, largest := c[codeHeaderBytes:], 1e-30
	for i := range s.Dim {
		if x := math.Abs(t.at(v, i) - t.at(center, i)); x > largest {
			largest = x
		}
	}
	scale, inverse, loss := largest/127, 127/largest, 0.0
	for i := range s.Dim {
		x := (t.at(v, i) - t.at(center, i)) * inverse
		// The conversion truncates toward zero, so x is made positive first. That rounds to the nearest integer.
		rounded := int(x+128.5) - 128
		components[i] = byte(rounded)
		loss += (x - float64(rounded)) * (x - float64(rounded))
	}
	square := float64(dotInt8(components, components)) * (scale * scale)
	bound := scale*math.Sqrt(loss) + 1e-6*math.Sqrt(square) // the second term covers cancellation in squaredL2
	for i, x := range [...]float64{scale, square, bound, length} {
		le.PutUint64(c[8*i:], math.Float64bits(x))
	}
}

// center returns the point relative to which a column's vectors are quantized: the median of each dimension in an
// evenly spaced sample of rows. Embeddings often share a large offset, which would otherwise use up the 8 bits.
func (s *Spec) center(rows int, vector func(row uint32) []byte) (center []byte) {
	const samples = 63
	var sample [][]byte
	for i := range samples {
		if v := vector(uint32(rows / samples * i)); quantizable(s.length(v)) {
			sample = append(sample, v)
		}
	}
	values := make([]float64, max(len(sample), 1))
	for i := range s.Dim {
		for j, v := range sample {
			values[j] = s.Type.at(v, i)
		}
		slices.Sort(values)
		center = s.Type.Append(center, values[len(values)/2])
	}
	return center
}
