package txn

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/store/command"
)

// Each command and watched key of a transaction that rolls back carries its position, the ordinal. Whoever executes one
// that fails refuses the whole operation, and names the ordinal. So they may be divided among shards, and share a
// commit with those of MULTI. docs/decisions/0110-rollback.md has the reasons.

// number gives the commands and watched keys their ordinals.
func (t *Transaction) number() {
	for i := range t.Watched {
		t.Watched[i].Ordinal = uint32(i + 1)
	}
	for i := range t.Commands {
		t.Commands[i].Ordinal = uint32(i + 1)
	}
}

// Failure returns the error of a transaction whose command op, at a position from 1, has got a reply. It returns nil if
// the command has succeeded. A conditional write that was not applied has failed.
func Failure(position int, op *command.Operation, reply *command.Reply) *katakv.Error {
	reply = reply.ForClient()
	isConditional := op.Spec.IsConditional != nil && op.Spec.IsConditional(op.Args)
	switch {
	case reply.Kind == command.ReplyError:
		return rollback.Reason{Operation: position, Cause: reply.Err}.Err()
	case isConditional && len(reply.Array) > 0 && reply.Array[0].Int == 0:
		return rollback.Reason{Operation: position}.Err()
	}
	return nil
}

// Require refuses the running operation unless the condition of a watched key with an ordinal holds, and reports
// whether it does.
func (w *Watched) Require(tx command.Tx) bool {
	info := tx.Find(w.Key)
	holds := info.Revision == w.Revision
	if w.Predicate != "" {
		holds = w.Predicate.Holds(tx, w.Key, info)
	}
	if !holds {
		tx.Refuse(rollback.Reason{Condition: int(w.Ordinal)}.Err())
	}
	return holds
}

// digestMark is set in every digest. It distinguishes one from zero, and from the other numbers in a prepare's header.
const digestMark = 1 << 63

// Digest returns a checksum of the commands and conditions of a transaction that rolls back, and zero for any other.
//
// A rollback is stored under the request id with this checksum. A delayed attempt of the same request then fails too,
// although the keys may have changed. Any other request may still use the id, such as one with the current revisions.
func Digest(commands []command.Operation, watched []WatchedIn) uint64 {
	if len(commands) == 0 || commands[0].Ordinal == 0 {
		return 0
	}
	hasher := xxh3.New()
	var length [binary.MaxVarintLen64]byte
	add := func(args ...[]byte) {
		_, _ = hasher.Write(binary.AppendUvarint(length[:0], uint64(len(args)))) // a hash never fails to write
		for _, arg := range args {
			_, _ = hasher.Write(binary.AppendUvarint(length[:0], uint64(len(arg))))
			_, _ = hasher.Write(arg)
		}
	}
	for i := range commands {
		add([]byte(commands[i].Spec.FullName()))
		add(IdentityArgs(&commands[i])...)
	}
	for i := range watched {
		add(watched[i].Key, watched[i].stateArgument())
	}
	return hasher.Sum64() | digestMark
}

// DigestOf is [Digest] for an operation.
func DigestOf(op *command.Operation) uint64 {
	t := Of(op)
	if t == nil {
		return 0
	}
	return Digest(t.Commands, t.AppendWatched(nil))
}
