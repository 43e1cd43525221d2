package placement_test

import (
	"errors"
	"testing"

	"github.com/katakv/katakv/internal/placement"
)

func mapForBatches(t *testing.T) *placement.Map {
	t.Helper()
	m, err := placement.Bootstrap(1, make([]placement.Node, 3), 1, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestBatchIsAtomic(t *testing.T) {
	m := mapForBatches(t)
	hold := placement.Change{SetHold: &placement.SetHold{Hold: true}}
	both := placement.Combine(hold, placement.Change{SetMoves: &placement.SetMoves{Moves: 2}})
	next, err := m.Apply(both)
	if err != nil || next.Epoch != m.Epoch+1 || !next.Settings.Hold || next.Settings.Moves != 2 {
		t.Fatalf("got %+v, %v, want both settings in the next epoch", next, err)
	}
	if epoch, err := placement.DecodeEpoch(next.Encode()); epoch != next.Epoch || err != nil {
		t.Errorf("decoded epoch %d, %v, want %d", epoch, err, next.Epoch)
	}
	for _, c := range []placement.Change{both, placement.Barrier()} {
		if _, err := next.Apply(c); !errors.Is(err, placement.ErrNoChange) {
			t.Errorf("%v: got %v, want no change", c, err)
		}
	}
	for _, bad := range []placement.Change{
		{},
		both,
		{Epoch: m.Epoch, SetHold: hold.SetHold},
		{SetMaxBytes: &placement.SetMaxBytes{MaxBytes: 1}},
		{SetReadOnly: &placement.SetReadOnly{ReadOnly: true}},
	} {
		if next, err := m.Apply(placement.Combine(hold, bad)); next != nil || err == nil || m.Settings.Hold {
			t.Errorf("a batch with %q was applied", bad)
		}
	}
}
