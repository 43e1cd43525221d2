package katakv

import (
	"fmt"
	"strconv"
	"strings"
)

// Revision identifies one write of a key: the index of its log entry, and the position of its operation in the entry.
// A later write of the same key has a higher revision, even if the key was deleted in between. Revisions of different
// keys or clusters cannot be compared. Zero is no revision.
//
//	+-------------------+-----------------------+
//	| index, 43 bits    | position, 20 bits     |   the highest bit is 0
//	+-------------------+-----------------------+
//
// The position is needed because one entry holds the writes of many clients, and two of them may write the same key.
type Revision uint64

const (
	revisionPositionBits = 20 // an entry holds at most MaxCommandArgs operations
	revisionIndexBits    = 43 // at a thousand entries a second, 278 years

	// MaxRevision is the highest possible revision.
	MaxRevision Revision = 1<<(revisionIndexBits+revisionPositionBits) - 1
)

// NewRevision returns the revision of the operation at position in the entry at index. Both must fit.
func NewRevision(index Index, position int) Revision {
	return Revision(index)<<revisionPositionBits | Revision(position)
}

// Index returns the index of the entry.
func (r Revision) Index() Index { return Index(r >> revisionPositionBits) }

// Position returns the position of the operation in the entry, from zero.
func (r Revision) Position() int { return int(r & (1<<revisionPositionBits - 1)) }

// String returns "4711-3": index and position.
func (r Revision) String() string { return fmt.Sprintf("%d-%d", uint64(r.Index()), r.Position()) }

// ParseRevision reads what [Revision.String] returns, in exactly that form.
func ParseRevision(s string) (Revision, error) {
	left, right, _ := strings.Cut(s, "-")
	index, errIndex := strconv.ParseUint(left, 10, revisionIndexBits)
	position, errPosition := strconv.ParseUint(right, 10, revisionPositionBits)
	r := NewRevision(Index(index), int(position))
	if errIndex != nil || errPosition != nil || index == 0 || r.String() != s {
		return 0, fmt.Errorf("%q is no revision, which looks like 4711-0", s)
	}
	return r, nil
}
