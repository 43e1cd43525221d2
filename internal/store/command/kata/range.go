package kata

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// RangeSpec is the row of KATA RANGE. The server answers it, because it may need all shards.
var RangeSpec = &command.Spec{
	Name: "kata|range", Arity: -3, Flags: command.SpecReadOnly | command.SpecAfterSync,
	Syntax: "prefix [FROM key] [TO key] [AFTER key] [REVERSE | UNORDERED] [LIMIT count] [NOVALUES] [PACKED]",
	Target: command.TargetDatabase, Since: sinceRedis, PermissionOf: "scan", FeatureLevel: feature.KeyRanges,
	Complexity: "O(N) for N keys returned, and a seek in each slot unless the prefix has a hash tag",
	Summary: "Returns whether more keys follow, and a page of a range: each key with its type, revision, size, " +
		"expiry and value",
}

var _ = Commands.Add(RangeSpec, &command.Spec{
	Name: "kata|observe", Arity: -3, Flags: command.SpecReadOnly | command.SpecAfterSync | command.SpecNoMulti,
	Syntax: "prefix [EXACT | [FROM key] [TO key]] [NOVALUES] [PACKED]",
	Target: command.TargetDatabase, Since: sinceRedis, PermissionOf: "get", FeatureLevel: feature.KeyRanges,
	Complexity: "O(N) for N keys in the range at first, and then O(1) for each change",
	Summary: "Waits for the next page of the connection's watch of a key or range: first the present records, " +
		"and then their changes",
}, &command.Spec{
	Name: "kata|delrange", Syntax: "prefix [FROM key] [TO key] [CHECK]", Arity: -3,
	Flags: command.SpecWrite | command.SpecNoTouch, Since: sinceRedis, Access: "RW access delete", PermissionOf: "del",
	Complexity:   "O(N) for N keys in the range, or in a database other than 0",
	FeatureLevel: feature.KeyRanges, Exec: deleteRange,
	Options: func(args [][]byte) *katakv.Error {
		_, _, err := syntax.ParseKataDelRange(args)
		return err
	},
	DeletedRange: func(args [][]byte) keyrange.Range {
		r, _, _ := syntax.ParseKataDelRange(args)
		return r
	},
	Summary: "Atomically deletes a range within one slot, and returns the number of keys; CHECK only tests whether " +
		"the deletion is allowed",
})

// An atomic deletion must fit into one log entry. These limits also keep it from holding up its core for over some
// tenths of a second.
const (
	// MaxDeletedKeys limits the keys that it visits: those of the range in database 0, and otherwise all.
	MaxDeletedKeys = 50_000
	// maxDeletedKeyBytes limits the total length of the keys that it deletes.
	maxDeletedKeyBytes = 8 << 20
)

var (
	errRangeInSeveralSlots = katakv.Errorf(katakv.CodeCrossSlot,
		"an atomic deletion needs a prefix with a hash tag, such as {user1}: add one, or delete the range in steps")
	errLargeRange = katakv.Errorf(katakv.CodeTooLarge, "nothing was deleted, because an atomic deletion is limited to "+
		"%d MiB of keys, and to %d keys in the range, or in a database other than 0: delete the range in steps",
		maxDeletedKeyBytes>>20, MaxDeletedKeys)
)

// DeleteRange returns the operation that deletes a range, which must have passed [keyrange.Range.CheckDeletion]. Its
// reply is the number of deleted keys. With onlyCheck it fails as the deletion would for lack of permission, and
// deletes nothing.
func DeleteRange(r keyrange.Range, onlyCheck bool) command.Operation {
	return command.New("kata|delrange", syntax.DelRangeCommand(r, onlyCheck)[2:]...)
}

// deleteRange executes KATA DELRANGE. It deletes each key as DEL does, so that all observers of keys notice.
func deleteRange(tx command.Tx, args [][]byte) command.Reply {
	r, onlyCheck, _ := syntax.ParseKataDelRange(args)
	_, hasTag := slot.OfPrefix(r.Prefix)
	switch {
	case onlyCheck:
		return command.IntReply(0)
	case tx.Database() == 0 && !hasTag:
		return command.ErrorReply(errRangeInSeveralSlots)
	}
	keys, err := keysToDelete(tx, r)
	if err != nil {
		return command.ErrorReply(err)
	}
	for _, key := range keys {
		tx.Delete(key)
		command.NotifyDeleted(tx, key)
	}
	return command.IntReply(int64(len(keys)))
}

// keysToDelete returns the keys of a range within one slot.
func keysToDelete(tx command.Tx, r keyrange.Range) (keys [][]byte, err *katakv.Error) {
	bounds, at := r.Bounds(), slot.In(tx.Database(), r.Prefix)
	isSorted := tx.Database() == 0
	visited, size := 0, 0
	walk := command.Walk{First: at, Last: at, From: bounds.From}
	tx.Walk(walk, func(_ katakv.Slot, key []byte, _ command.KeyInfo) bool {
		if isSorted && bounds.EndsBy(key) {
			return false
		}
		visited++
		if bounds.Contains(key) {
			keys, size = append(keys, bytes.Clone(key)), size+len(key)
		}
		if visited > MaxDeletedKeys || size > maxDeletedKeyBytes {
			err = errLargeRange
		}
		return err == nil
	})
	return keys, err
}
