package placement_test

import (
	"errors"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
)

func mapForBatches(t *testing.T, level katakv.FeatureLevel) *placement.Map {
	t.Helper()
	m, err := placement.Bootstrap(1, make([]placement.Node, 3), 1, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	m.FeatureLevel = level
	return m
}

func TestBatchIsAtomic(t *testing.T) {
	m := mapForBatches(t, feature.BatchMapChanges)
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

func TestDividedBatchEvictsNothingExtra(t *testing.T) {
	var limits []placement.DatabaseLimit
	for _, size := range []int64{0, 2 << 20, 100 << 20} {
		for _, policy := range []placement.Eviction{placement.NoEviction, placement.AllKeysLRU, placement.VolatileLRU} {
			limits = append(limits, placement.DatabaseLimit{MaxBytes: size, Eviction: policy})
		}
	}
	for _, from := range limits {
		for _, to := range limits {
			m := mapForBatches(t, feature.BatchMapChanges-1)
			m.Settings.Limits[0] = from
			steps, _ := m.Proposals(placement.Combine(
				placement.Change{SetMaxBytes: &placement.SetMaxBytes{MaxBytes: to.MaxBytes}},
				placement.Change{SetEviction: &placement.SetEviction{Eviction: to.Eviction}}))
			for _, step := range steps {
				if next, err := m.Apply(step); err == nil {
					m = next
				}
				if l := m.Settings.Limits[0]; step.Batch != nil || l.EvictsMoreThan(from) && l.EvictsMoreThan(to) {
					t.Errorf("from %v to %v: %q leads to %v", from, to, step, l)
				}
			}
			if got := m.Settings.Limits[0]; got != to {
				t.Errorf("from %v: got %v, want %v", from, got, to)
			}
		}
	}
}
