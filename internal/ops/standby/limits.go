package standby

import (
	"fmt"

	"github.com/katakv/katakv/internal/placement"
)

// A standby evicts nothing, so it may hold more than its own size limits allow. After a promotion it has the only copy
// of that data. A limit that would evict more than the primary's is therefore replaced by the primary's, within which
// the data is known to fit.

// ReplacedLimit is a size limit of a standby that its promotion has replaced.
type ReplacedLimit struct {
	// Database is the internal number, or [placement.AllDatabases].
	Database uint8                   `json:"database"`
	Was      placement.DatabaseLimit `json:"was"`
	Now      placement.DatabaseLimit `json:"now"`
}

// String says what has changed, and how to undo it.
func (r ReplacedLimit) String() string {
	now := "no limit"
	if r.Now.MaxBytes != 0 {
		now = fmt.Sprintf("max-bytes=%d with %v", r.Now.MaxBytes, r.Now.Eviction)
	}
	subject := placement.DescribeDatabase(r.Database)
	if r.Database == placement.AllDatabases {
		subject = "the cluster"
	}
	return fmt.Sprintf("No keys were evicted: %s now has %s, like the primary. "+
		"To apply the standby's limit, which may evict keys, run 'katakv set %s'.",
		subject, now, r.Was.Setting(r.Database))
}

// UnsafeLimits returns the size limits in a standby's cluster map that could evict keys that the primary kept, each
// with the primary's limit as its replacement. They must be replaced before a promotion, which enables eviction. If the
// primary's limits were never replicated, the primary counts as unlimited.
func (s *State) UnsafeLimits(m *placement.Map) (replaced []ReplacedLimit) {
	for database, own := range m.Settings.Limits {
		if primary := s.Catalog.Limits[database]; own.EvictsMoreThan(primary) {
			replaced = append(replaced, ReplacedLimit{Database: uint8(database), Was: own, Now: primary})
		}
	}
	return replaced
}

// ReplaceLimits returns the change of the cluster map that replaces limits.
func ReplaceLimits(replaced []ReplacedLimit) placement.Change {
	var changes []placement.Change
	for _, r := range replaced {
		changes = append(changes, r.Now.Changes(r.Database)...)
	}
	return placement.Combine(changes...)
}
