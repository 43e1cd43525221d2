package cast

import "math"

// Int64 truncates a float toward zero, with the same result on every CPU: as on x86-64, numbers out of range and NaN
// become the lowest int64.
func Int64(n float64) int64 {
	if n >= 1<<63 || n < -1<<63 || math.IsNaN(n) {
		return math.MinInt64
	}
	return int64(n)
}

// Uint64 converts a float to an unsigned integer as Redis's C code does on x86-64: negative numbers wrap around, and
// numbers from 1<<64 on become zero. Go's own conversion of such numbers depends on the CPU, so nodes could disagree.
func Uint64(n float64) uint64 {
	switch {
	case n >= 1<<64:
		return 0
	case n >= 1<<63:
		return uint64(n)
	}
	return uint64(Int64(n))
}
