package kv_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// halves returns two keys whose slots lie apart, and the slot of the upper one.
func halves() (low, high string, at katakv.Slot) {
	return slot.Range{First: 0, Last: 100}.Key("low"), slot.Range{First: 9000, Last: 9000}.Key("high"), 9000
}

func splitAt(at katakv.Slot, parent katakv.ReplicaID) *layout.Split {
	return &layout.Split{Child: 7, At: at, Configured: 5, Replicas: []layout.SplitReplica{{Parent: parent, Child: 70}, {Parent: 99, Child: 71}}}
}

func TestSplitDividesTheState(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	low, high, at := halves()
	applyAt(t, w, m, 1000, idempotent("a", time.Hour, set(low, "1")), idempotent("b", time.Hour, set(high, "2")), idempotent("c", time.Hour, incrBy(high+"n", 1)))
	before := *m.Meta()
	split := splitAt(at, before.Replica)
	applyEntry(t, w, m, split.Entry(every()))
	applyEntry(t, w, m, split.Entry(m.Meta().Slots)) // finds it done
	if effective, err := w.Apply(m, m.Meta().Applied+1, 1, split.Entry(every())); effective || err != nil {
		t.Errorf("the split of a shard that had other slots: effective %v, %v", effective, err)
	}
	if got := w.Splits(); len(got) != 1 || got[0] != 7 {
		t.Fatalf("Splits: got %v, want the new shard once", got)
	}
	child := openState(t, e, 7)
	c, p := child.Meta(), m.Meta()
	if c.Replica != 70 || c.Applied != before.Applied+1 || c.AppliedTerm != before.AppliedTerm || c.Clock != before.Clock ||
		*c.Slots != (slot.Range{First: at, Last: katakv.SlotCount - 1}) || c.Configured != 5 || len(c.ConfState.Voters) != 2 {
		t.Errorf("the child begins with %+v", c)
	}
	if *p.Slots != (slot.Range{First: 0, Last: at - 1}) || c.Remembered == 0 || c.Remembered+p.Remembered != before.Remembered {
		t.Errorf("the parent is left with %v and %d bytes of requests of %d, the child has %d", p.Slots, p.Remembered, before.Remembered, c.Remembered)
	}
	got := texts(apply(t, w, child, idempotent("b", time.Hour, set(high, "2")), get(high))) + texts(apply(t, w, m, get(low), get(high)))
	if want := `OK; "2"; "1"; error not-leader: slot 9000 is not in s1: refresh the cluster map and retry; `; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// A split does not name replicas that came after it was planned: nothing of the new shard stays on their nodes.
func TestSplitLeavesNothingWithoutAnHeir(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	low, high, at := halves()
	apply(t, w, m, set(low, "1"), set(high, strings.Repeat("2", 40_000)))
	applyEntry(t, w, m, splitAt(at, 98).Entry(every()))
	if key, err := inventory.FirstKey(e, 7, &slot.Range{First: at, Last: katakv.SlotCount - 1}); key != nil || err != nil || len(w.Splits()) > 0 {
		t.Errorf("key %x is left (%v)", key, err)
	}
}

func TestSplitThatCannotBeUnderstood(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	data := splitAt(9000, 1).Entry(every())
	if _, err := w.Apply(m, m.Meta().Applied+1, 1, data[:len(data)-1]); err == nil {
		t.Error("it was applied")
	}
}
