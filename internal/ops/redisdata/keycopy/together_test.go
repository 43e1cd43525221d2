package keycopy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/dump"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/testbed/require"
)

// TestLaneKeepsWrittenValuesInOrder adds a key that waits to be read, is written by a transaction and changes again. The
// last change must not be left to the first entry, which is older than the transaction.
func TestLaneKeepsWrittenValuesInOrder(t *testing.T) {
	q := newQueue(1)
	for _, e := range []entry{
		{key: Key{0, "a"}, task: taskCopy},
		{key: Key{0, "b"}, task: taskWrite, written: []written{{key: "b"}, {key: "a"}}},
		{key: Key{0, "a"}, task: taskChanged},
		{key: Key{0, "a"}, task: taskChanged},
		{key: Key{0, "b"}, task: taskWrite, written: []written{{key: "b"}}},
		{key: Key{0, "c"}, task: taskWrite, written: []written{{key: "c"}}},
	} {
		if err := q.addEntry(t.Context(), e); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for batch := q.lanes[0].tryTake(10); len(batch) > 0; batch = q.lanes[0].tryTake(10) {
		text := ""
		for _, e := range batch {
			text += fmt.Sprint(e.key.Name, e.task, " ")
		}
		got = append(got, text)
		q.lanes[0].done()
	}
	copied, written, changed := fmt.Sprint(taskCopy, " "), fmt.Sprint(taskWrite, " "), fmt.Sprint(taskChanged, " ")
	if want := []string{"a" + copied, "b" + written, "a" + changed, "b" + written + "c" + written}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if q.finished() != q.last() || q.lanes[0].mu.bytes != 0 {
		t.Errorf("%d of %d are finished, and %d bytes left", q.finished(), q.last(), q.lanes[0].mu.bytes)
	}
}

// counting is a target that counts transactions, and may refuse them.
type counting struct {
	Target
	refuses      bool
	transactions [][][]any
}

func (c *counting) TransactAll(ctx context.Context, database int, transactions [][][]any) []error {
	c.transactions = append(c.transactions, transactions...)
	if c.refuses {
		return slices.Repeat([]error{remote.ErrPartial}, len(transactions))
	}
	return c.Target.TransactAll(ctx, database, transactions)
}

func TestWriteTogether(t *testing.T) {
	text := func(key, s string) written {
		return written{key: key, value: dump.Value{Payload: keyspace.DumpString([]byte(s))}, known: true, offset: 7}
	}
	for _, refuses := range []bool{false, true} {
		to, err := RedisTarget(t.Context(), remote.Server{Addr: require.Redis(t)})
		if err != nil {
			t.Fatal(err)
		}
		target := &counting{Target: to, refuses: refuses}
		r := &run{config: Config{Target: target, Database: remote.AllDatabases}, queue: newQueue(1)}
		w := &worker{run: r, lane: r.queue.lanes[0]}
		*w.lane.setReplayed(Key{2, "newer"}, true) = replayState{history: "h", offset: 8}
		*w.lane.setReplayed(Key{2, "older"}, true) = replayState{history: "h", offset: 6}
		gone := written{key: "gone", known: true, offset: 7}
		err = w.process(t.Context(), []entry{
			{key: Key{2, "a"}, task: taskWrite, written: []written{text("a", "1"), text("gone", "1"), text("older", "1")}},
			{key: Key{2, "a"}, task: taskWrite, written: []written{text("a", "2"), gone, text("newer", "1")}},
			{key: Key{0, "{s}a"}, task: taskWrite, written: []written{text("{s}a", "3"), text("{s}b", "3")}},
			{key: Key{0, "single"}, task: taskWrite, written: []written{text("single", "4")}},
		})
		if err != nil {
			t.Fatal(err)
		}
		sizes := map[int]bool{}
		for _, commands := range target.transactions {
			sizes[len(commands)] = true
		}
		if len(target.transactions) != 2 || !sizes[2] || !sizes[3] { // a, gone and older; both in {s}
			t.Errorf("got %d transactions: %s", len(target.transactions), target.transactions)
		}
		for _, want := range []struct {
			database   int
			key, value string
		}{
			{2, "a", "2"}, {2, "gone", ""}, {2, "older", "1"}, {2, "newer", ""}, {0, "{s}a", "3"}, {0, "{s}b", "3"}, {0, "single", "4"},
		} {
			got := to.Run(t.Context(), want.database, [][]any{{"GET", want.key}})[0]
			if got.Err != nil || got.Value.Text() != want.value {
				t.Errorf("refused: %v: %s in %d is %q (%v), want %q", refuses, want.key, want.database, got.Value.Text(), got.Err, want.value)
			}
		}
		if w.lane.isReplayed(Key{2, "older"}) || !w.lane.isReplayed(Key{2, "newer"}) {
			t.Error("a key is followed that was written whole, or one is not that is newer")
		}
	}
}

// TestFollowedKeyGetsANewValue replaces a large value, whose changes are executed, by another one that the feed does not
// have. It must be read again.
func TestFollowedKeyGetsANewValue(t *testing.T) {
	w, from, to := newCopying(t)
	r := w.run
	key := Key{0, "large"}
	if err := from.Do(t.Context(), 0, []any{"SET", key.Name, "new"}); err != nil {
		t.Fatal(err)
	}
	*w.lane.setReplayed(key, true) = replayState{history: "h", offset: 6, read: r.queue.last()}
	e := entry{key: key, task: taskWrite, written: []written{{key: key.Name, offset: 7}}}
	if err := r.queue.addEntry(t.Context(), e); err != nil {
		t.Fatal(err)
	}
	if err := w.process(t.Context(), w.lane.tryTake(10)); err != nil {
		t.Fatal(err)
	}
	if got := to.Run(t.Context(), 0, [][]any{{"GET", key.Name}})[0]; got.Value.Text() != "new" {
		t.Errorf("got %q, %v", got.Value.Text(), got.Err)
	}
}

// TestComparisonWaitsForTransactions compares a key that has changed at the source together with others. If its change
// is on its way, the comparison must not write the key before them; if there is none, the key is copied.
func TestComparisonWaitsForTransactions(t *testing.T) {
	w, from, to := newCopying(t)
	r := w.run
	for _, key := range []string{"changed", "lost"} {
		if err := from.Do(t.Context(), 0, []any{"SET", key, "new"}); err != nil {
			t.Fatal(err)
		}
	}
	r.queue.byScope, r.mu.suspects = true, map[Key]suspect{}
	r.queue.rotateDirty()
	changed, lost := Key{0, "changed"}, Key{0, "lost"}
	for _, key := range []Key{changed, lost} {
		if err := r.queue.add(t.Context(), key, taskCheck); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.process(t.Context(), w.lane.tryTake(10)); err != nil {
		t.Fatal(err)
	}
	if n, err := to.Count(t.Context(), 0); n != 0 || err != nil {
		t.Errorf("the comparison has written %d keys (%v)", n, err)
	}
	e := entry{key: changed, task: taskWrite, written: []written{{key: changed.Name, known: true}}}
	if err := r.queue.addEntry(t.Context(), e); err != nil {
		t.Fatal(err)
	}
	if got := r.settled(clock.Wall(), maps.Clone(r.mu.suspects)); !slices.Equal(got, []Key{lost}) {
		t.Errorf("%v are copied, want %v", got, lost)
	}
}
