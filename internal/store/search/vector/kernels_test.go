package vector

import (
	"bytes"
	"math"
	"testing"
)

// .ci/portable also runs this test on arm64.
func TestKernelsMatchPortableCode(t *testing.T) {
	r := seeded()
	dims := []int{784, 1536, MaxDim}
	for dim := range 140 {
		dims = append(dims, dim+1)
	}
	for _, dim := range dims {
		for typ, tolerance := range []float64{Float32: 2e-6, Float64: 1e-13} {
			typ := Type(typ)
			// Unaligned, and followed by components that a kernel must not read.
			random := func() []byte {
				return append([]byte{0}, blob(typ, gaussian(r, dim+32, 1))...)[1:][:dim*typ.Bytes()]
			}
			a, b := random(), random()
			tolerance *= typ.portableDot(a, a) + typ.portableDot(b, b)
			if got, want := typ.dot(a, b), typ.portableDot(a, b); !(math.Abs(got-want) <= tolerance) {
				t.Errorf("dot of %d %v: got %v, want %v", dim, typ, got, want)
			}
			if got, want := typ.squaredL2(a, b), typ.portableSquaredL2(a, b); !(math.Abs(got-want) <= tolerance) {
				t.Errorf("L2 of %d %v: got %v, want %v", dim, typ, got, want)
			}
		}
		n := roundUp(dim, blockBytes)
		codes := [][]byte{make([]byte, n), make([]byte, n), bytes.Repeat([]byte{127}, n), bytes.Repeat([]byte{0x81}, n)}
		for i := range 2 * n {
			codes[i%2][i/2] = byte(r.IntN(255) - 127)
		}
		for _, a := range codes {
			for _, b := range codes {
				if got, want := dotInt8(a, b), portableDotInt8(a, b); got != want {
					t.Errorf("dot of %d bytes: got %d, want %d", n, got, want)
				}
			}
		}
	}
}
