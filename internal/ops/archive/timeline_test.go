package archive_test

import (
	"errors"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// forked is the archive of shard 5, whose timeline 1 begins at index 1, and was rolled back to index 100, where
// timeline 2 continues.
type forked struct {
	*archive.Archive
	t     *testing.T
	store *archivetest.Memory
	now   time.Time
}

func newForked(t *testing.T) *forked {
	store := archivetest.New()
	timelines := history.Timelines{List: []history.Timeline{{ID: 1, Start: 1}, {ID: 2, Start: 101}}}
	f := &forked{archive.New(store, cluster, nil).Along(5, timelines), t, store, time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)}
	must(t, errors.Join(f.WriteTimeline(t.Context(), 5, 1), f.WriteTimeline(t.Context(), 5, 2)))
	return f
}

func (f *forked) ago(days int) time.Time { return f.now.AddDate(0, 0, -days) }

func (f *forked) copy(timeline katakv.TimelineID, index katakv.Index, days int) {
	c := archive.Copy{Shard: 5, Index: index, Timeline: timeline, Slots: all, Time: f.ago(days)}
	must(f.t, errors.Join(f.WriteCopyChunk(f.t.Context(), &c, nil), f.FinishCopy(f.t.Context(), &c)))
}

func (f *forked) putChanges(timeline katakv.TimelineID, first, last katakv.Index) {
	p := archive.ChangeObject{Shard: 5, First: first, Last: last, Timeline: timeline}
	must(f.t, f.WriteChanges(f.t.Context(), &p, &archive.ChangesWriter{}))
}

func (f *forked) cut(timeline katakv.TimelineID, index katakv.Index, days int) {
	cut := archive.Cut{Time: f.ago(days), Shards: []archive.Position{{Shard: 5, Index: index, Timeline: timeline, Slots: all}}}
	must(f.t, archive.NewCutWriter(f.Archive).Add(f.t.Context(), cut, &archive.ClusterMetadata{}))
}

// The abandoned timeline has the indexes that the new one lacks, and the other way round.
func TestPlansKeepToTheirTimeline(t *testing.T) {
	f := newForked(t)
	f.copy(1, 10, 9)
	f.putChanges(1, 11, 150)
	f.copy(1, 120, 8)
	f.cut(1, 150, 7)
	f.cut(1, 160, 6)
	f.cut(2, 130, 5)
	for _, step := range []struct {
		write   func()
		missing archive.GapError
	}{
		{func() {}, archive.GapError{Shard: 5, From: 101}},
		{func() { f.putChanges(2, 101, 110) }, archive.GapError{Shard: 5, From: 111}},
	} {
		step.write()
		_, earlier, err := f.PlanAt(t.Context(), f.now)
		if gap, ok := errors.AsType[*archive.GapError](err); !ok || *gap != step.missing || earlier == nil ||
			!earlier.Time.Equal(f.ago(7)) {
			t.Errorf("got %v and the earlier plan %+v, want %v", err, earlier, &step.missing)
		}
	}
	f.putChanges(2, 111, 200)
	if _, _, err := f.PlanAt(t.Context(), f.now); err != nil {
		t.Error(err)
	}
	if _, _, err := f.PlanAt(t.Context(), f.ago(6)); err == nil {
		t.Error("the new timeline's changes complete a restore point of the abandoned one")
	}
}

func TestPruneKeepsAnAbandonedTimelineForItsTime(t *testing.T) {
	f := newForked(t)
	f.copy(2, 200, 20)
	f.copy(1, 110, 5) // the cluster ran from the old snapshot for a while
	f.putChanges(1, 111, 120)
	f.cut(1, 120, 5)
	must(t, f.Prune(t.Context(), 5, f.ago(10)))
	if _, _, err := f.PlanAt(t.Context(), f.ago(5)); err != nil {
		t.Error(err)
	}
	must(t, f.Prune(t.Context(), 5, f.ago(2)))
	if left := f.store.Names(); len(left) != 4 { // the cut, the record of timeline 2, and its copy
		t.Errorf("%q are left", left)
	}
}

func TestCutWriterNoticesALoss(t *testing.T) {
	f := newForked(t)
	w := archive.NewCutWriter(f.Archive)
	add := func(seconds int) {
		for range seconds {
			f.now = f.now.Add(time.Second)
			must(t, w.Add(t.Context(), archive.Cut{Time: f.now}, &archive.ClusterMetadata{}))
		}
	}
	for range 10 {
		add(30)
		must(t, w.Check(t.Context()))
	}
	if n := len(f.store.Names()); n > 2+4+60 {
		t.Errorf("five minutes take %d objects", n)
	}
	for _, name := range f.store.Names() {
		must(t, f.store.Delete(t.Context(), name))
	}
	add(30) // among them a merge, which writes an earlier name again
	if err := w.Check(t.Context()); !errors.Is(err, archive.ErrLost) {
		t.Errorf("got %v, want %v", err, archive.ErrLost)
	}
	add(1)
	must(t, w.Check(t.Context()))
}
