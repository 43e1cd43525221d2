package archive_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// Shard 3 has no copy. It is rebuilt from the copy of shard 1, through the changes of shard 2. Shard 4 is not involved.
func TestPlanNeedsTheChangesOfEveryAncestor(t *testing.T) {
	for shard, needed := range map[katakv.ShardID]bool{1: true, 2: true, 3: true, 4: false} {
		store := archivetest.New()
		c := newArchived(t, 2, store)
		c.copy(c.shards[0])
		for _, parent := range []int{0, 1, 1} {
			c.split(c.shards[parent])
		}
		c.copy(c.shards[1])
		c.copy(c.shards[3])
		c.cut()
		for _, name := range store.Names() {
			if strings.Contains(name, fmt.Sprintf("shard-%d/changes/", uint64(shard))) {
				must(t, store.Delete(t.Context(), name))
			}
		}
		_, _, err := c.archive.PlanAt(t.Context(), c.now)
		if gap, ok := errors.AsType[*archive.GapError](err); needed && (!ok || gap.Shard != shard) || !needed && err != nil {
			t.Errorf("without the changes of %v: got %v, want a gap: %v", shard, err, needed)
		}
	}
}

// A restore point can be stored before the first changes of a shard that was just split off.
func TestPlanNeedsTheFirstChangesAfterASplit(t *testing.T) {
	f := newForked(t)
	f.copy(1, 10, 1)
	f.putChanges(1, 11, 80)
	child := f.Along(6, history.Timelines{List: []history.Timeline{{}, {ID: 7, Start: 70}}})
	must(t, child.WriteTimeline(t.Context(), 6, 7))
	cut := &archive.Cut{Time: f.now, Shards: []archive.Position{
		{Shard: 5, Index: 80, Timeline: 1, Slots: slot.Range{Last: 99}},
		{Shard: 6, Index: 75, Timeline: 7, Slots: slot.Range{First: 100, Last: all.Last}},
	}}
	for _, first := range []katakv.Index{73, 70} {
		_, err := f.Plan(t.Context(), cut, &archive.ClusterMetadata{})
		if gap, ok := errors.AsType[*archive.GapError](err); !ok || gap.Shard != 6 || gap.From != 70 {
			t.Errorf("before the object at %d is stored: got %v, want a gap of s6 at 70", first, err)
		}
		object := archive.ChangeObject{Shard: 6, First: first, Last: first + 2, Timeline: 7}
		must(t, child.WriteChanges(t.Context(), &object, &archive.ChangesWriter{}))
	}
	_, err := f.Plan(t.Context(), cut, &archive.ClusterMetadata{})
	must(t, err)
}
