package command

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// ErrNoDatabase is the error for a database number that does not exist.
var ErrNoDatabase = syntax.Invalidf("DB index is out of range")

// ParseDatabase parses the number of a database as clients use it. It does not check whether the database exists; see
// [DatabaseExists].
func ParseDatabase(text []byte) (int64, *katakv.Error) {
	n, ok := syntax.ParseInt(text)
	switch {
	case !ok:
		return 0, syntax.ErrNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, syntax.Invalidf("value is out of range, value must between %d and %d",
			math.MinInt32, math.MaxInt32)
	}
	return n, nil
}

// DatabaseExists reports whether clients may select the database.
func DatabaseExists(n int64) bool { return n >= 0 && n < slot.Single }
