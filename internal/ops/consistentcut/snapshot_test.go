package consistentcut_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// leaders answers each round as idle shards do, lets spoil change the last shard's answer, and records the steps.
func leaders(m *placement.Map, steps *[]internode.SnapshotStep, spoil func(internode.SnapshotRound, *consistentcut.Answer)) consistentcut.Ask {
	return func(ops []command.Operation) []consistentcut.Answer {
		step, _ := internode.SnapshotStepOf(&ops[0])
		*steps = append(*steps, step)
		answers := make([]consistentcut.Answer, len(ops))
		for i := range answers {
			answers[i] = consistentcut.Answer{Index: 10, Node: katakv.NodeID(step.Round), Reply: command.IntReply(1)}
			if step.Round == internode.RoundConfirm {
				answers[i].Reply = command.SlotRangeReply(m.Shards[i+1].Slots)
			}
		}
		spoil(step.Round, &answers[len(ops)-1])
		return answers
	}
}

func TestTakeSnapshot(t *testing.T) {
	m, down := aMap(t), command.ErrorReply(katakv.Errorf(katakv.CodeClusterDown, "no leader"))
	for _, tt := range []struct {
		round  internode.SnapshotRound
		spoil  func(*consistentcut.Answer)
		want   string
		missed bool
	}{
		{internode.RoundDrain, func(a *consistentcut.Answer) { a.Index = 5 }, "", false},
		{internode.RoundDrain, func(a *consistentcut.Answer) { a.Reply = down }, "no leader", false},
		{internode.RoundPin, func(a *consistentcut.Answer) { a.Reply = down }, "no leader", false},
		{internode.RoundPin, func(a *consistentcut.Answer) { a.Reply = command.IntReply(0) }, "open cross-shard", true},
		{internode.RoundConfirm, func(a *consistentcut.Answer) { a.Index++ }, "changed", true},
		{internode.RoundConfirm, func(a *consistentcut.Answer) { a.Reply = command.SlotRangeReply(&slot.Range{}) }, "split", true},
		{internode.RoundConfirm, func(a *consistentcut.Answer) { a.Reply = down }, "no leader", false},
	} {
		var steps []internode.SnapshotStep
		pinned, err := consistentcut.TakeSnapshot(7, 0, m, leaders(m, &steps, func(round internode.SnapshotRound, a *consistentcut.Answer) {
			if round == tt.round {
				tt.spoil(a)
			}
		}))
		_, missed := errors.AsType[*consistentcut.MissedError](err)
		switch {
		case steps[len(steps)-1].Round != internode.RoundConfirm:
			t.Errorf("%q: the freeze was not ended: %+v", tt.want, steps)
		case tt.want == "":
			if err != nil || len(pinned) != 2 || pinned[1].Index != 10 || pinned[1].Node != katakv.NodeID(internode.RoundPin) {
				t.Errorf("got %+v and %v, want the index and node of the second round", pinned, err)
			}
		case err == nil || !strings.Contains(err.Error(), tt.want) || missed != tt.missed:
			t.Errorf("round %d: got %v, want %q", tt.round, err, tt.want)
		}
	}
}

func TestLaterAttemptsFreezeLonger(t *testing.T) {
	var steps []internode.SnapshotStep
	m := aMap(t)
	for attempt := range consistentcut.SnapshotAttempts {
		if _, err := consistentcut.TakeSnapshot(7, attempt, m, leaders(m, &steps, func(internode.SnapshotRound, *consistentcut.Answer) {})); err != nil {
			t.Fatal(err)
		}
	}
	first, last := steps[0], steps[len(steps)-1]
	ascending := slices.IsSortedFunc(steps, func(a, b internode.SnapshotStep) int { return int(a.Freeze - b.Freeze) })
	if !ascending || first.Force || !last.Force || last.Freeze != internode.MaxFreeze {
		t.Errorf("got %+v", steps)
	}
}
