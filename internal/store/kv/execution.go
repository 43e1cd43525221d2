package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

// mode says where the writes of commands go.
type mode uint8

const (
	modeRead     mode = iota // commands may only read: see [Answers]
	modeEvaluate             // into the pending entry of a shard's leader: see [Evaluator]
	modeSandbox              // into key patches for several shards: see [Sandbox]
)

// execution is the context of the running command, which a tx shares with its reader and its writer: the shard, the
// time, the locks and the verdict.
type execution struct {
	verdict
	mode    mode
	shard   *ShardState
	pending *pendingEntry // unless the mode is modeRead
	sandbox *Sandbox      // with modeSandbox

	database uint8
	op       *command.Operation // the one that is being executed
	clock    expiryClock
	locks    lockGuard
	random   random
	// changes counts calls that write a key.
	changes int
}

// Now implements [command.Tx].
func (x *execution) Now() int64 {
	if x.mode == modeSandbox {
		x.sandbox.UsedTime = true
	}
	return max(x.clock.time(), x.clock.present)
}

// Present implements [command.Tx].
func (x *execution) Present() int64 { return max(x.Now(), x.clock.loadTime) }

// ownsSlot reports whether the shard owns slot s, and refuses the command if not.
func (x *execution) ownsSlot(s katakv.Slot) bool {
	err := x.shard.checkSlot(s)
	if err == nil {
		return true
	}
	// The operation was routed correctly, but also needs a key of another shard. ErrLacksSlots makes the node repeat it
	// across shards, instead of refreshing its cluster map.
	if x.Reach() == command.OwnShard && x.shard.checkSlot(x.op.Slot()) == nil {
		err = command.ErrLacksSlots
	}
	x.refuse(err)
	return false
}

// Reach implements [command.Tx]. It returns which slots the operation may use: all in the sandbox of a cross-shard
// executor, those of this shard if the operation has AnySlot, and otherwise only its own.
func (x *execution) Reach() command.Reach {
	switch {
	case x.mode == modeSandbox:
		return command.AllShards
	case x.op != nil && x.op.AnySlot:
		return command.OwnShard
	}
	return command.OneSlot
}

// TimeReached implements [command.Tx].
func (x *execution) TimeReached(at int64) bool { return x.clock.reached(at) }
