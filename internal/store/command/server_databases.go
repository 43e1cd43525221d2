package command

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
)

// ErrNoDatabase is the error for a database number that does not exist.
var ErrNoDatabase = katakv.Errorf(katakv.CodeInvalid, "DB index is out of range")

// ParseDatabase parses the number of a database as clients use it. It does not check whether the database exists; see
// [DatabaseExists].
func ParseDatabase(text []byte) (int64, *katakv.Error) {
	n, ok := ParseInt(text)
	switch {
	case !ok:
		return 0, errNotInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, katakv.Errorf(katakv.CodeInvalid, "value is out of range, value must between %d and %d",
			math.MinInt32, math.MaxInt32)
	}
	return n, nil
}

// DatabaseExists reports whether clients may select the database.
func DatabaseExists(n int64) bool { return n >= 0 && n < slot.Single }

// databaseSpecs are the commands that work on two databases.
func databaseSpecs() []*Spec {
	return []*Spec{
		{
			Name: "move", Syntax: "key db", Arity: 3, Flags: SpecWrite | SpecFast, Group: GroupKeyspace, Since: "1.0.0",
			FeatureLevel: feature.Level10, FirstKey: 1, LastKey: 1, Step: 1, Complexity: "O(N) for a value of N bytes",
			Summary: "Moves a key to another database, unless it exists there",
		},
		{
			Name: "swapdb", Syntax: "index1 index2", Arity: 3, Flags: SpecWrite | SpecFast, Group: GroupServer,
			Since: "4.0.0", FeatureLevel: feature.Level10, Complexity: "O(N) for N bytes in both databases",
			Summary: "Exchanges the keys of two databases from 1 to 15",
		},
	}
}
