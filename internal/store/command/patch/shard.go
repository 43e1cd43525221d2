package patch

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of a [command.Tx], beyond its own methods.
type Shard interface {
	// AddPiece writes a piece of a collection from a backup. The first piece replaces any value of the key. A later one
	// is ignored unless the collection is still incomplete.
	AddPiece(key []byte, p *Piece, expireAt int64)
	// ApplyPatch applies a patch in its database, and returns the new revision of its key; zero if there is none. It
	// works on the stored record, even if that has expired. A patch that does not match the record refuses the whole
	// operation with [ErrMismatch].
	ApplyPatch(p *Patch) katakv.Revision
}
