//go:build amd64 || arm64

package vector

// dot returns the inner product of two vectors. SIMD assembly handles the whole blocks if the CPU supports it, and
// portable code handles the remainder.
func (t Type) dot(a, b []byte) float64 {
	switch n := len(a) &^ (blockBytes - 1); {
	case !hasSIMD || n == 0:
		return t.portableDot(a, b)
	case t == Float32:
		return t.portableDot(a[n:], b[n:]) + float64(simdDot32(&a[0], &b[0], n))
	default:
		return t.portableDot(a[n:], b[n:]) + simdDot64(&a[0], &b[0], n)
	}
}

// squaredL2 returns the squared Euclidean distance between two vectors. SIMD assembly handles the whole blocks if the
// CPU supports it, and portable code handles the remainder.
func (t Type) squaredL2(a, b []byte) float64 {
	switch n := len(a) &^ (blockBytes - 1); {
	case !hasSIMD || n == 0:
		return t.portableSquaredL2(a, b)
	case t == Float32:
		return t.portableSquaredL2(a[n:], b[n:]) + float64(simdSquares32(&a[0], &b[0], n))
	default:
		return t.portableSquaredL2(a[n:], b[n:]) + simdSquares64(&a[0], &b[0], n)
	}
}

// dotInt8 takes whole blocks of components from -127 to 127.
func dotInt8(a, b []byte) int32 {
	if !hasSIMD {
		return portableDotInt8(a, b)
	}
	return simdDot8(&a[0], &b[:len(a)][0], len(a))
}

// The kernels read n bytes, a multiple of blockBytes, at any alignment.

//go:noescape
func simdDot8(a, b *byte, n int) int32

//go:noescape
func simdDot32(a, b *byte, n int) float32

//go:noescape
func simdDot64(a, b *byte, n int) float64

//go:noescape
func simdSquares32(a, b *byte, n int) float32

//go:noescape
func simdSquares64(a, b *byte, n int) float64
