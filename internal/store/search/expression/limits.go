package expression

import "github.com/katakv/katakv"

const (
	// MaxDepth limits nesting, because parsing and evaluation are recursive. A chain like a || b || c is one level.
	MaxDepth = 512
	// MaxTextBytes limits the text of an expression. The compiled form is many times larger.
	MaxTextBytes = 1 << 20
	// MaxComputedBytes limits the strings that functions build for one row. Each call of format can double a string.
	MaxComputedBytes = katakv.MaxValueBytes
	// maxTimeBytes is the length at which timefmt yields null, as in Redis.
	maxTimeBytes = 1024
	// maxTimestamp keeps the year within 32 bits, as in C. Date functions yield null beyond it.
	maxTimestamp = 6.7e16
)

// ErrTooLarge reports that a row exceeds [MaxComputedBytes].
var ErrTooLarge = katakv.Errorf(katakv.CodeTooLarge,
	"expressions build more than %d MiB of strings for one row; use fewer or shorter strings", MaxComputedBytes>>20)
