package consistentcut

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// freezes has, for each attempt at a snapshot, how long the shards may be frozen at most. A freeze lasts only as long
// as the three rounds take, so these limits matter when links are slow or a shard does not answer. Up to 1.1 s, a write
// is still proposed within its deadline. The last attempts give the snapshot priority over writes: a cluster that is
// that slow must still have backups.
var freezes = [...]internode.SnapshotStep{
	{Freeze: 400 * time.Millisecond},
	{Freeze: 800 * time.Millisecond},
	{Freeze: 800 * time.Millisecond},
	{Freeze: 1100 * time.Millisecond},
	{Freeze: 1100 * time.Millisecond},
	{Freeze: 1100 * time.Millisecond},
	{Freeze: internode.MaxFreeze, Force: true},
	{Freeze: internode.MaxFreeze, Force: true},
}

// SnapshotAttempts is how many attempts [TakeSnapshot] distinguishes.
const SnapshotAttempts = len(freezes)

// Freeze returns how long an attempt at a snapshot freezes the shards at most.
func Freeze(attempt int) time.Duration { return freezes[attempt].Freeze }

// Pinned says which node has pinned a shard's state for a snapshot, and at which index.
type Pinned struct {
	Position
	Node katakv.NodeID `json:"node"`
}

// Ask sends each operation to the leader of its shard, all at once, and returns the answers in the same order.
type Ask func([]command.Operation) []Answer

// MissedError says that all shards answered an attempt, but their states are no consistent snapshot. Another attempt
// may succeed.
type MissedError struct {
	Shard  katakv.ShardID
	Reason string
}

// Error names the shard and the reason.
func (e *MissedError) Error() string { return fmt.Sprintf("%v %s", e.Shard, e.Reason) }

// TakeSnapshot makes one attempt to pin the states of all shards at a cut in which no transaction is open. attempt
// counts from 0 and is below [SnapshotAttempts]. The error is a *[MissedError], or wraps a shard's *katakv.Error.
func TakeSnapshot(id internode.SnapshotID, attempt int, m *placement.Map, ask Ask) ([]Pinned, error) {
	return drainAndCut(id, attempt, m, internode.RoundPin, ask)
}

// DrainedCutAttempts is how many attempts [TakeDrainedCut] distinguishes. None of them makes a write miss its deadline.
const DrainedCutAttempts = SnapshotAttempts - 2

// TakeDrainedCut is [TakeSnapshot] for a caller that reads the shards' histories: it pins nothing.
func TakeDrainedCut(id internode.SnapshotID, attempt int, m *placement.Map, ask Ask) ([]Pinned, error) {
	return drainAndCut(id, attempt, m, internode.RoundHold, ask)
}

// drainAndCut makes one attempt at a cut without open cross-shard transactions, in three rounds to all leaders. second
// is the middle round: RoundPin also pins an engine snapshot of each shard, and RoundHold does not.
func drainAndCut(
	id internode.SnapshotID, attempt int, m *placement.Map, second internode.SnapshotRound, ask Ask,
) ([]Pinned, error) {
	var shards []Pinned
	for i := range m.Shards {
		if s := &m.Shards[i]; s.Slots != nil {
			shards = append(shards, Pinned{Position: Position{Shard: s.ID, Slots: *s.Slots}})
		}
	}
	var failure error
	run := func(round internode.SnapshotRound) []Answer {
		step, ops := freezes[attempt], make([]command.Operation, len(shards))
		step.ID, step.Round = id, round
		for i := range shards {
			ops[i] = step.Operation(shards[i].Shard)
		}
		answers := ask(ops)
		for i := range answers {
			if err := answers[i].Reply.Err; err != nil && failure == nil {
				failure = fmt.Errorf("%v: %w", shards[i].Shard, err)
			}
		}
		return answers
	}
	// Drain: leaders reject new participants of transactions, and answer once their open ones have finished. Other
	// writes continue, because an open transaction may need a write on another shard to finish.
	//
	// Second round: leaders hold back all writes, and report their applied index and whether a participant is open.
	//
	// Confirm: leaders report their index again, by a strong read, and resume.
	//
	// The confirm round must not start before all shards have answered the second. Only then do equal indexes prove
	// that all these states were current at one instant. No participant was open at that instant, so each transaction
	// is in all of its shards or in none. A leader may end its freeze at any time, which can only fail the attempt.
	var pinned []Answer
	if run(internode.RoundDrain); failure == nil {
		pinned = run(second)
	}
	confirmed := run(internode.RoundConfirm) // also after a failure: it ends the freeze
	if failure != nil {
		return nil, failure
	}
	for i := range shards {
		if reason := shards[i].confirm(&pinned[i], &confirmed[i]); reason != "" {
			return nil, &MissedError{shards[i].Shard, reason}
		}
	}
	return shards, nil
}

// confirm checks one shard's answers to the last two rounds of a consistent snapshot, and records the node and log
// index of its state. It returns why the attempt has failed, or "". The index must be the same in both answers: only
// then was the state current at the instant that all shards share.
func (p *Pinned) confirm(pinned, confirmed *Answer) (reason string) {
	p.Index, p.Node = pinned.Index, pinned.Node
	// The second round answers 1 if the shard had no open participant. Other slots than the map's mean a split, whose
	// new shard was not asked.
	switch slots, err := confirmed.Reply.SlotRange(); {
	case pinned.Reply.Int != 1:
		return "has an open cross-shard transaction"
	case err != nil || slots != p.Slots:
		return "is being split"
	case pinned.Index == 0 || confirmed.Index != pinned.Index:
		return "changed before all shards had answered"
	}
	return ""
}
