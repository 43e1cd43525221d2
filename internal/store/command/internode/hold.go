package internode

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// HoldWrites returns the operation that briefly pauses the proposals of a shard's leader, for a restore point. It is
// answered with the index of the last entry in the leader's log, once that entry is applied.
// See docs/internals/protocols.md.
func HoldWrites(shard katakv.ShardID) command.Operation {
	return command.New("holdwrites", syntax.Number(shard))
}

// ResumeWrites returns the operation that ends the effect of [HoldWrites]. It is answered with the applied index and
// the slots that the shard has there; see [command.Reply.SlotRange]. Like a strong read, it sees all acknowledged
// writes.
func ResumeWrites(shard katakv.ShardID) command.Operation {
	return command.New("resumewrites", syntax.Number(shard))
}

// HoldsWrites reports whether the operation is one of HoldWrites.
func HoldsWrites(op *command.Operation) bool { return op.Spec == holdSpec }

// ResumesWrites reports whether the operation is one of ResumeWrites.
func ResumesWrites(op *command.Operation) bool { return op.Spec == resumeSpec }

var holdSpec = &command.Spec{
	Name: "holdwrites", Arity: 2, Target: command.TargetShard, Flags: command.SpecReadOnly | command.SpecAsksLeader,
	Options: checkShard,
}

var resumeSpec = &command.Spec{
	Name: "resumewrites", Arity: 2, Target: command.TargetShard, Flags: command.SpecReadOnly | command.SpecAsksLeader,
	Options: checkShard,
}

var _ = Commands.AddInternal(holdSpec, resumeSpec)
