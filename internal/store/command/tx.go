package command

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/keycounts"
)

// KeyInfo describes what a key holds, without the value itself.
type KeyInfo struct {
	Type Type
	// Size is the length of a string in bytes, or the number of elements of a collection.
	Size int
	// Revision is that of the last write; zero if the key is absent.
	Revision katakv.Revision
	// ExpireAt is when the key expires, in milliseconds since 1970 by the shard's clock; zero means never.
	ExpireAt int64
}

// Found reports whether the key exists.
func (v KeyInfo) Found() bool { return v.Type != TypeNone }

// Tx gives one command access to a shard's state. Reads see the writes of all earlier commands and of this one. All
// keys must belong to the shard. Slices that are passed in remain the caller's, and must not change until the log entry
// is built.
//
// A command must read strings before its first write. It may read and write collections in any order, if it has opened
// one before its first write. A command that returns an error must not have written anything. If a command holds too
// much memory or returns too much, it is refused whatever its function returns, and its writes are undone.
type Tx interface {
	// Find returns the type, size, revision and expiry of a key.
	Find(key []byte) KeyInfo
	// Exists reports whether the key exists. It also works if the key's record is damaged: commands that delete or
	// replace a whole value use it instead of Find, so that a damaged key can be removed.
	Exists(key []byte) bool
	// AbsentSince returns the index from which on to watch an absent key: every later write of it gets a higher one.
	AbsentSince(key []byte) katakv.Index
	// WrittenAfter reports whether an entry after an index has written or deleted a key. It also returns true if the
	// replica no longer remembers those entries.
	WrittenAfter(key []byte, index katakv.Index) bool
	// Read returns the bytes from (inclusive) to to (exclusive) of a string; both must be within it. The result may be
	// shared and must not be changed.
	Read(key []byte, from, to int) []byte
	// Peek is Read for bytes that the command neither returns nor keeps, so that they do not add up to its limits.
	Peek(key []byte, from, to int) []byte
	// Hold is [collection.Meter.Hold].
	Hold(bytes int) bool
	// Sink returns where the elements of the command's reply go, for [Array]; nil: into the reply itself.
	// expected is their number, as far as it is known.
	Sink(expected int) Sink

	// Collection returns the elements of a key that holds a collection of type t. For an absent key it returns an empty
	// collection; the key exists once elements are written.
	Collection(key []byte, t Type) collection.Store
	// Random returns a random number. Replicas apply the writes of a command instead of executing it again, so writes
	// may depend on the number.
	Random() uint64

	// Used returns a key's idle time in milliseconds, and its LFU counter as in Redis. known is false if the shard
	// keeps no access statistics for all keys of the database; idle is then a lower bound.
	Used(key []byte) (idle int64, frequency uint8, known bool)

	// Now returns the time of the shard's clock, in milliseconds since 1970.
	Now() int64
	// Present returns the time from which relative TTLs count, and which streams record. It differs from Now only
	// while Redis's files are loaded: then Now is zero, so that nothing expires.
	Present() int64

	// Set stores a string under the key, replaces any value of any type, and returns the new revision. expireAt is as
	// in KeyInfo; if it has passed, the key is absent afterwards.
	Set(key, value []byte, expireAt int64) katakv.Revision
	// Expire sets when an existing key expires; zero means never.
	Expire(key []byte, expireAt int64)
	// Write overwrites a part of a string from position at on. It extends the string if necessary, and fills a gap with
	// zeros. An absent key counts as an empty string. The expiry stays. The cost depends on len(data), not on the
	// length of the string.
	Write(key []byte, at int, data []byte)
	// Delete deletes an existing key.
	Delete(key []byte)
	// Copy replaces the key to with the value and expiry of the key from. Move also deletes from; within a slot it
	// takes no longer for a large value.
	Copy(from, to []byte)
	Move(from, to []byte)
	// Event reports a change of a key to clients that subscribe to keyspace events. Events of a refused command are
	// dropped.
	Event(class keyevent.Classes, name string, key []byte)
	// MaxValueBytes is the cluster's limit for the size of a value.
	MaxValueBytes() int
	// BloomDefaults are the cluster's parameters for new Bloom filters, in an operation that may write.
	BloomDefaults() placement.BloomDefaults

	// Execute executes the commands of a transaction in order. If one returns an error, the others still take effect,
	// unless it has an [Operation.Ordinal]. If one is refused because it reads or returns too much, none takes effect.
	Execute(commands []Operation) []Reply
	// Attempt calls do, which executes commands with run; each sees the effects of those before it. run returns false
	// if a command was refused because it reads too much. The writes are kept only if do returns counts = true and no
	// command was refused. Attempt returns the reply of do.
	Attempt(do func(run func(op *Operation) (Reply, bool)) (reply Reply, counts bool)) Reply
	// GovernScript returns the limits for the script that do of Attempt is about to run. If it returns nil, the script
	// must end within fixed limits that are the same on every node.
	GovernScript(ScriptProgram) ScriptGovernor
	// ScriptRules returns [Operation.ScriptRules] of the operation.
	ScriptRules() []byte
	// FeatureLevel returns the cluster's feature level. It is known only to operations that may write.
	FeatureLevel() katakv.FeatureLevel
	// Internode returns what serves the commands between nodes. Their packages declare the interfaces that it has.
	Internode() any
	SubscriberCounter

	Keyspace
}

// Walk selects the keys that [Keyspace.Walk] visits.
type Walk struct {
	// First and Last limit the slots, both inclusive. First must belong to the shard.
	First, Last katakv.Slot
	// Hash is the lowest CRC-32C of a key that is visited in the slot First. It is ignored in database 0.
	Hash uint32
	// From is the lowest key that is visited in the slot First. It applies only in database 0.
	From []byte
	// Prefix is a hint: keys that do not begin with it may be left out. Some are still visited, and show the caller the
	// progress of the walk.
	Prefix []byte
	// Brief limits the walk to about a millisecond's worth of keys, so that a read does not delay others for long.
	Brief bool
}

// Reach says which slots the commands of an operation may use.
type Reach uint8

const (
	// OneSlot allows only [Keyspace.OperationSlot].
	OneSlot Reach = iota
	// OwnShard allows the slots of the shard: see [Operation.AnySlot]. Any other refuses the whole operation.
	OwnShard
	// AllShards allows all slots: the operation runs on a workspace.
	AllShards
)

// Keyspace is the part of [Tx] for commands on whole slots and databases.
type Keyspace interface {
	// Database returns the number of the command's database.
	Database() uint8
	// OperationSlot returns the slot of the whole operation, of which this command may be a part, as in a transaction.
	// The shard has this slot; a split may take any other from it.
	OperationSlot() katakv.Slot
	// Reach returns which slots the operation may use.
	Reach() Reach
	// TimeReached reports whether the clock that decides when keys expire has reached at, in milliseconds since 1970.
	TimeReached(at int64) bool
	// Walk calls visit for keys of the database until visit returns false. They come by slot, then in the order in
	// which they are stored: by key in database 0, otherwise by CRC-32C and key. A key is valid only during the call.
	// Walk returns the slot after the last one that was visited completely, which may lie before w.Last because the
	// shard ends there. It returns 0 if keys of the walk are left.
	Walk(w Walk, visit func(s katakv.Slot, key []byte, v KeyInfo) bool) (next int)
	// KeyCounts counts the keys of a walk, from cached counts where it can. next is as for Walk.
	KeyCounts(w Walk) (result keycounts.Result, next int)
	// Flush deletes the keys of the database in the slots of w, or those of all databases if all is set. Its result is
	// that of Walk.
	Flush(w Walk, all bool) (next int)
	// DatabaseZero returns the database that the client calls 0, on a workspace.
	DatabaseZero() uint8
	// InDatabase calls do with another database as that of the command.
	InDatabase(database uint8, do func())
	// Transfer is [Tx.Copy] or [Tx.Move] to a key of another database.
	Transfer(from []byte, database uint8, to []byte, move bool)
	// Refuse refuses the whole operation, with the other commands of its transaction.
	Refuse(err *katakv.Error)
}
