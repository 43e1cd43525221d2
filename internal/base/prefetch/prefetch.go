package prefetch

import "unsafe"

const (
	// Group is how many searches to prefetch at a time. Larger groups gain nothing: a CPU loads only a few dozen
	// cache lines at once.
	Group = 32

	lineBytes = 64

	// mostBytes is how much of a slice is prefetched. The CPU itself prefetches ahead of a longer copy.
	mostBytes = 3 * lineBytes
)

// At starts to load the cache line at p, which may be nil.
func At[T any](p *T) { line(unsafe.Pointer(p)) }

// Bytes starts to load the beginning of b.
func Bytes(b []byte) {
	for i := 0; i < min(len(b), mostBytes); i += lineBytes {
		At(&b[i])
	}
}
