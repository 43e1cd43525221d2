package patch

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Patch describes a change of one key, so that another shard or cluster can repeat it at a cost that depends on the
// change, not on the size of the value. It names subkeys without the creation revision that their engine keys contain:
// the shard that applies the patch uses its own.
type Patch struct {
	Kind Kind
	DB   uint8
	// Key is the first target of a KindRename, and nil for a KindFlush.
	Key []byte

	// Type, Long, Size, ExpireAt and Head describe the record after a KindReplace or KindUpdate. Long is set for a
	// string that is stored in subkeys. It has a Head only if it is paged. The Head of any other string is its value.
	Type     command.Type
	Long     bool
	Size     int
	ExpireAt int64
	Head     []byte
	// Subkeys are applied in order.
	Subkeys []SubkeyChange
	// Edits describe the same KindUpdate of a list or stream for the change feed, if HasEdits is set.
	Edits    collection.Edits
	HasEdits bool

	// Renames are those of a KindRename. All keys are in one slot.
	Renames []Rename
	// Slots are those of a KindFlush.
	Slots slot.Range

	// Events are published for Key when the patch is applied.
	Events []Event
	// AllowOOM makes a full database accept the patch's [Patch.Operation]. It is not part of the encoded patch.
	AllowOOM bool
}

// Kind says what a [Patch] does.
type Kind uint8

// The kinds of patches. Their numbers are part of the encoding.
const (
	// KindDelete deletes the key, if it exists.
	KindDelete Kind = iota + 1
	// KindReplace replaces any value of the key with a new one.
	KindReplace
	// KindUpdate changes the stored value, which must have the same type, in place.
	KindUpdate
	// KindRename renames stored keys simultaneously, so two keys can swap their values.
	KindRename
	// KindFlush deletes all keys of a database in a range of slots.
	KindFlush
	// KindNotify only publishes events, such as that of an LTRIM that removes nothing.
	KindNotify
)

// SubkeyChange is one change to the subkeys of a collection or long string.
type SubkeyChange struct {
	Kind SubkeyChangeKind
	// Value is the exclusive end of the range for SubkeyDeleteRange, and unused for SubkeyDelete.
	Name, Value []byte
}

// SubkeyChangeKind says what a [SubkeyChange] does.
type SubkeyChangeKind uint8

// The kinds of subkey changes. Their numbers are part of the encoding.
const (
	SubkeySet SubkeyChangeKind = iota + 1
	SubkeyDelete
	SubkeyDeleteRange
)

// Rename gives the value of the key From to the key To.
type Rename struct{ From, To []byte }

// Event is a keyspace event without its key.
type Event struct {
	Class keyevent.Classes
	Name  string
}

// ErrMismatch refuses an operation with a patch that was made for another value than the stored one.
var ErrMismatch = syntax.Invalidf(
	"a key patch does not match the stored value, and nothing was changed: copy the key again")

// Slot returns the slot of the patch's keys, or the first slot of a flush.
func (p *Patch) Slot() katakv.Slot {
	if p.Kind == KindFlush {
		return p.Slots.First
	}
	return slot.In(p.DB, p.Key)
}

// Operation returns the operation that applies the patch. Its reply is the key's new revision, or zero if the key was
// deleted. A flush becomes a [keyspace.FlushRange].
//
// The arguments are the key and the encoded body, which is divided if it is longer than an argument may be.
func (p *Patch) Operation() command.Operation {
	if p.Kind == KindFlush {
		op := keyspace.FlushRange(p.Slots, false)
		op.DB = p.DB
		return op
	}
	spec := patchSpec
	if p.AllowOOM {
		spec = patchAllowOOMSpec
	}
	body := p.appendBody(make([]byte, 0, p.Bytes()))
	args := slices.AppendSeq([][]byte{[]byte(spec.Name), p.Key}, slices.Chunk(body, katakv.MaxValueBytes))
	return command.Operation{Spec: spec, DB: p.DB, Args: args}
}

var (
	patchSpec         = newPatchSpec("patch", command.SpecWrite|command.SpecDenyOOM)
	patchAllowOOMSpec = newPatchSpec("patchallowoom", command.SpecWrite)

	_ = Commands.AddInternal(patchSpec, patchAllowOOMSpec)
)

func newPatchSpec(name string, flags command.SpecFlags) *command.Spec {
	return &command.Spec{
		Name: name, Arity: -3, Flags: flags, FirstKey: 1, LastKey: 1, Step: 1,
		ValueOverhead: katakv.MaxCommandBytes, Exec: applyPatch,
	}
}

// applyPatch executes a [Patch.Operation]: it applies the changes of one key that were computed elsewhere, and returns
// the key's new revision. A long body arrives in several arguments, which are joined again. A flush is not valid here,
// because it is sent as another command.
func applyPatch(tx command.Tx, args [][]byte) command.Reply {
	body := args[2]
	if len(args) > 3 {
		body = bytes.Join(args[2:], nil)
	}
	p := Patch{DB: tx.Database(), Key: args[1]}
	if !p.takeBody(body) || p.Kind == KindFlush {
		err := syntax.Invalidf("these arguments are not a key patch")
		tx.Refuse(err) // the other patches of a transaction must not take effect alone
		return command.ErrorReply(err)
	}
	return command.RevisionReply(tx.Internode().(Shard).ApplyPatch(&p))
}

// Commands are the rows of this package.
var Commands command.Family

// Shard is what these commands need of [command.Tx.Internode].
type Shard interface {
	// AddChunk writes a chunk of a collection from a backup. The first chunk replaces any value of the key. A later one
	// is ignored unless the collection is still incomplete.
	AddChunk(key []byte, p *Chunk, expireAt int64)
	// ApplyPatch applies a patch in its database, and returns the new revision of its key; zero if there is none. It
	// works on the stored record, even if that has expired. A patch that does not match the record refuses the whole
	// operation with [ErrMismatch].
	ApplyPatch(p *Patch) katakv.Revision
}
