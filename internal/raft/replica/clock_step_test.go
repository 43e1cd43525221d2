package replica

import (
	"testing"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

func TestHeldLeapShiftsByNoMoreThanTheStepThatItUndoes(t *testing.T) {
	const now, minute = earliestWall + 1_000_000, 60_000
	back := layout.ClockStep{Index: 5, Time: now - 5000, Distance: -minute, Shift: -minute, Undoable: minute}
	for name, c := range map[string]struct{ distance, shift int64 }{
		"the new leader has applied an entry four seconds late": {minute + 4000, minute},
		"the step back is undone in part":                       {minute / 2, minute / 2},
		"the clocks leap much further":                          {60 * minute, minute},
	} {
		state := clockState{last: back, current: now, wall: now + c.distance, heldFrom: 9}
		if got := state.step(10); got.Shift != c.shift || got.Time != state.wall {
			t.Errorf("%s: got %+v, want a shift of %d", name, got, c.shift)
		}
	}
}

func TestReplicaWithoutStateRecordsNoHeldLeap(t *testing.T) {
	cfg := Config{
		Grants: noGrants{}, Engine: engine.NewMemory(), ElectionTicks: 10, HeartbeatTicks: 1,
		Now: &Time{Wall: 1_000_000, Holding: true},
	}
	r, err := New(cfg, 1, machineAt(t, 0), nil)
	if err != nil {
		t.Fatal(err)
	}
	if r.RecordHeldLeap(); r.clocks.heldFrom != 0 {
		t.Errorf("the records of its snapshot would be shifted from index %d on", r.clocks.heldFrom)
	}
}
