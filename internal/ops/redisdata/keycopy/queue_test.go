package keycopy

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

func TestDifferencesWhileADatabaseIsCopied(t *testing.T) {
	r := &run{queue: newQueue(1)}
	r.mu.suspects = map[Key]suspect{}
	for _, test := range []struct {
		jobs []job
		want int64
	}{
		{[]job{{Task: taskDelete, Database: 2}}, 0}, // as after FLUSHDB, which is older than the comparison
		{[]job{{Task: taskCopy, Database: 3}}, 1},
	} {
		key := Key{Database: 2, Name: "key"}
		r.mu.jobs = test.jobs
		r.compared(entry{key: key, number: 7}, "exists at the target only")
		r.settled(clock.Wall(), maps.Clone(r.mu.suspects))
		if got := r.progress().Differed; got != test.want {
			t.Errorf("with %+v left: got %d differences, want %d", test.jobs, got, test.want)
		}
	}
}

func TestQueueTellsWhatIsFinished(t *testing.T) {
	q := newQueue(1)
	lane := q.lanes[0]
	add := func(name string, what task) {
		if err := q.add(t.Context(), Key{0, name}, what); err != nil {
			t.Fatal(err)
		}
	}
	add("a", taskCheck)
	add("b", taskCopy)
	add("a", taskChanged) // waits already, and keeps its place
	if q.finished() != 0 || q.last() != 3 {
		t.Fatalf("got %d of %d finished, want 0 of 3", q.finished(), q.last())
	}
	batch, err := lane.take(t.Context(), 1)
	if err != nil || len(batch) != 1 || batch[0].key.Name != "a" || batch[0].task != taskChanged {
		t.Fatalf("got %+v, %v, want a, changed", batch, err)
	}
	add("a", taskChanged) // while it is copied: it must be copied again
	if lane.done(); q.finished() != 1 {
		t.Errorf("got %d finished, want 1", q.finished())
	}
	if batch, _ = lane.take(t.Context(), 10); len(batch) != 2 || q.finished() != 1 {
		t.Errorf("got %+v and %d finished, want b, a and 1", batch, q.finished())
	}
	if lane.done(); q.finished() != 4 {
		t.Errorf("got %d finished, want all 4", q.finished())
	}
}

func TestQueueHoldsBackPassesOnly(t *testing.T) {
	q := newQueue(1)
	for i := range maxWaitingScanned {
		if err := q.add(t.Context(), Key{0, fmt.Sprint(i)}, taskCopy); err != nil {
			t.Fatal(err)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := q.add(ended, Key{0, "more"}, taskCopy); err == nil {
		t.Error("a pass adds keys without end")
	}
	if err := q.add(ended, Key{0, "more"}, taskChanged); err != nil {
		t.Errorf("a change waits behind a pass: %v", err)
	}
}

func TestQueueKnowsWhatChanged(t *testing.T) {
	q := newQueue(2)
	q.rotateDirty()
	key, other := Key{0, "a"}, Key{1, "a"}
	seen := q.last()
	if q.changedSince(key, seen) {
		t.Error("changed before anything came")
	}
	if err := q.add(t.Context(), key, taskChanged); err != nil {
		t.Fatal(err)
	}
	if !q.changedSince(key, seen) || q.changedSince(key, q.last()) || q.changedSince(other, seen) {
		t.Error("a change counts for its key, from its number on")
	}
	if q.markDatabaseDirty(1); !q.changedSince(other, seen) {
		t.Error("a database that was emptied has changed in all keys")
	}
	if changed, complete := q.rotateDirty(); len(changed) != 1 || !complete {
		t.Errorf("got %v, %v, want one key and all", changed, complete)
	}
	if !q.changedSince(key, seen) {
		t.Error("a change is forgotten before the differences of its time are judged")
	}
}

func TestChangesOfFollowedKeysKeepTheirOrder(t *testing.T) {
	q := newQueue(1)
	lane, key := q.lanes[0], Key{3, "large"}
	add := func(c *change) {
		if err := q.addChange(t.Context(), key, c); err != nil {
			t.Fatal(err)
		}
	}
	add(&change{offset: 1}) // is not followed yet: the key will be read
	if batch, _ := lane.take(t.Context(), 10); len(batch) != 1 || batch[0].change != nil {
		t.Fatalf("got %+v, want the key", batch)
	}
	lane.setReplayed(key, true)
	lane.done()
	add(&change{offset: 2})
	add(&change{offset: 3})
	if err := q.add(t.Context(), key, taskCheck); err != nil {
		t.Fatal(err)
	}
	add(&change{offset: 4})
	if taken, whole := lane.takeChanges(key, 2); len(taken) != 1 || !whole {
		t.Errorf("got %+v, %v, want the change up to offset 2", taken, whole)
	}
	if batch, _ := lane.take(t.Context(), 10); len(batch) != 1 || batch[0].change == nil || batch[0].change.offset != 3 {
		t.Errorf("got %+v, want the change before the comparison", batch)
	}
	if batch, _ := lane.take(t.Context(), 10); len(batch) != 1 || batch[0].task != taskCheck {
		t.Errorf("got %+v, want the comparison", batch)
	}
	add(nil)                // such as DEL: the key will be read, with all changes until then
	add(&change{offset: 5}) // one of these
	if batch, _ := lane.take(t.Context(), 10); len(batch) != 1 || batch[0].change == nil || batch[0].change.offset != 4 {
		t.Errorf("got %+v, want the change behind the comparison", batch)
	}
	if batch, _ := lane.take(t.Context(), 10); len(batch) != 1 || batch[0].task != taskChanged {
		t.Errorf("got %+v, want the key", batch)
	}
	if keys := q.replayedKeys(3); len(keys) != 1 || len(q.replayedKeys(0)) != 0 {
		t.Errorf("got %v in database 3, want one key there only", keys)
	}
}

// TestChangesWhileALargeKeyIsRead checks that changes from before a key is read do not let it be read once more.
func TestChangesWhileALargeKeyIsRead(t *testing.T) {
	q := newQueue(1)
	lane, key := q.lanes[0], Key{0, "large"}
	add := func(what task, c *change) {
		if err := q.addEntry(t.Context(), entry{key: key, task: what, change: c}); err != nil {
			t.Fatal(err)
		}
	}
	add(taskExecute, &change{offset: 1}) // waits for the key to be read
	lane.setReplayed(key, true)
	lane.beginReading(key)
	add(taskExecute, &change{offset: 2})
	add(taskCheck, nil)
	lane.beginReading(key) // as after an error
	if batch := lane.tryTake(10); len(batch) != 1 || batch[0].change == nil || batch[0].change.offset != 2 {
		t.Errorf("got %+v, want the second change", batch)
	}
	if batch := lane.tryTake(10); len(batch) != 1 || batch[0].task != taskCheck {
		t.Errorf("got %+v, want the comparison", batch)
	}
}

func TestFollowedKeysAreReadAgainAfterAGap(t *testing.T) {
	m := &master{Server: remote.Server{Addr: "source"}}
	r := &run{
		config: Config{Source: remote.Server{Database: remote.AllDatabases}, OnNote: func(string) {}}, queue: newQueue(1),
		masters: &masters{all: []*master{m}}, moreJobs: make(chan struct{}, 1),
	}
	lane, key := r.queue.lanes[0], Key{3, "large"}
	lane.setReplayed(key, true)
	before := Position{History: "old", Offset: 7}
	f := newReplica(r, m, before)
	err := f.reset(t.Context(), "new", "9", before)
	if want := (Position{History: "new", Offset: 9}); err != nil || f.position() != want {
		t.Errorf("got %v at %+v, want %+v", err, f.position(), want)
	}
	if batch := lane.tryTake(10); len(batch) != 1 || batch[0].key != key || batch[0].task != taskChanged {
		t.Errorf("got %+v, want the key that is followed", batch)
	}
}

// listed is a target that has one key, and tells when it is listed.
type listed struct {
	Target
	asked chan struct{}
}

func (l listed) Keys(context.Context, int) iter.Seq2[string, error] {
	close(l.asked)
	return func(yield func(string, error) bool) { yield("key", nil) }
}

// TestKeysAreDeletedAfterEarlierWrites checks that the keys of a database that was emptied are listed only when no
// worker writes any more what it has read before.
func TestKeysAreDeletedAfterEarlierWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := listed{asked: make(chan struct{})}
		r := &run{config: Config{Target: target, Database: remote.AllDatabases}, queue: newQueue(1)}
		if err := r.queue.add(t.Context(), Key{2, "late"}, taskChanged); err != nil {
			t.Fatal(err)
		}
		lane := r.queue.lanes[0]
		lane.tryTake(1)
		ended := make(chan error)
		go func() { ended <- r.passTarget(t.Context(), job{Task: taskDelete, Database: 2}) }()
		time.Sleep(time.Minute)
		select {
		case <-target.asked:
			t.Error("the keys are listed while an earlier one is written")
		default:
		}
		lane.done()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if batch := lane.tryTake(10); len(batch) != 1 || batch[0].task != taskDelete {
			t.Errorf("got %+v, want the key", batch)
		}
	})
}

func TestKeysStayDirtyUntilCompared(t *testing.T) {
	q := newQueue(1)
	q.rotateDirty()
	key := Key{0, "large"}
	if q.markDirty(key); q.changedSince(key, 0) {
		t.Error("the key counts as changed")
	}
	if changed, _ := q.rotateDirty(); len(changed) != 1 {
		t.Errorf("got %v, want the key", changed)
	}
}
