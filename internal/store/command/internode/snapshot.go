package internode

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// MaxFreeze bounds [SnapshotStep.Freeze]. It is below the request timeout, so that frozen writes can still be answered.
const MaxFreeze = 3200 * time.Millisecond

// SnapshotID identifies a consistent snapshot of all shards. It is positive.
type SnapshotID int64

// SnapshotRound is one of the rounds in which a consistent snapshot is taken. See package consistentcut.
type SnapshotRound uint16

// The rounds. The first three are in order. Every reply comes with the shard's applied index.
const (
	// RoundDrain makes the leader reject new prepares. It replies once no prepared transaction is left in the shard.
	RoundDrain SnapshotRound = iota + 1
	// RoundPin makes the leader hold back all writes and, once its log is applied, pin an engine snapshot. It replies
	// 1, or 0 if it has pinned nothing because a transaction is prepared there.
	RoundPin
	// RoundConfirm ends the freeze. It is a strong read of the shard's slots: see [command.Reply.SlotRange].
	RoundConfirm
	// RoundHold takes the place of RoundPin if only the index is wanted: it pins nothing, and replies alike.
	RoundHold
)

// SnapshotStep is what one round asks of a shard's leader.
type SnapshotStep struct {
	ID    SnapshotID
	Round SnapshotRound
	// Freeze is how long the shard stays frozen after RoundDrain if RoundConfirm does not arrive.
	Freeze time.Duration
	// Force keeps the shard frozen even if a write then misses its deadline.
	Force bool
}

// Operation encodes one round of a consistent snapshot of all shards as an internal command for a shard's leader.
// Freeze is how long the shard stays frozen if the last round does not arrive. Force keeps it frozen even if a write
// then misses its deadline.
func (s SnapshotStep) Operation(shard katakv.ShardID) command.Operation {
	force := uint16(0)
	if s.Force {
		force = 1
	}
	return command.New("snapshotstep", syntax.Number(shard), syntax.Number(uint64(s.ID)), syntax.Number(s.Round),
		syntax.Number(uint64(s.Freeze.Milliseconds())), syntax.Number(force))
}

// SnapshotStepOf decodes the result of [SnapshotStep.Operation]. It returns false for any other operation.
func SnapshotStepOf(op *command.Operation) (SnapshotStep, bool) {
	if op.Spec != snapshotSpec {
		return SnapshotStep{}, false
	}
	return parseSnapshotStep(op.Args)
}

// parseSnapshotStep decodes and validates the arguments of a [SnapshotStep.Operation], one round of a consistent
// snapshot of all shards. They follow the command's name and the shard. The freeze is bounded by [MaxFreeze], so that
// the writes that it delays do not time out.
func parseSnapshotStep(args [][]byte) (SnapshotStep, bool) {
	var values [4]int64
	for i := range values {
		var ok bool
		if values[i], ok = syntax.ParseInt(args[2+i]); !ok || values[i] < 0 {
			return SnapshotStep{}, false
		}
	}
	id, round, freeze, force := values[0], values[1], values[2], values[3]
	valid := id > 0 && round >= int64(RoundDrain) && round <= int64(RoundHold) &&
		freeze <= MaxFreeze.Milliseconds() && force <= 1
	return SnapshotStep{
		ID: SnapshotID(id), Round: SnapshotRound(round), Freeze: time.Duration(freeze) * time.Millisecond,
		Force: force == 1,
	}, valid
}

func checkSnapshotStep(args [][]byte) *katakv.Error {
	if _, ok := parseSnapshotStep(args); !ok {
		return syntax.ErrSyntax
	}
	return checkShard(args)
}

var snapshotSpec = &command.Spec{
	Name: "snapshotstep", Arity: 6, Target: command.TargetShard, Flags: command.SpecReadOnly | command.SpecAsksLeader,
	Options: checkSnapshotStep,
}

var _ = Commands.AddInternal(snapshotSpec)
