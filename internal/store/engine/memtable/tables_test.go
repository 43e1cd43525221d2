package memtable_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/testbed/require"
)

// beneath is the engine to which tables are written.
type beneath map[string]string

func (b beneath) Set(key, value []byte) { b[string(key)] = string(value) }
func (b beneath) Delete(key []byte)     { delete(b, string(key)) }
func (b beneath) DeleteRange(span engine.Span) {
	maps.DeleteFunc(b, func(key, _ string) bool { return span.Contains([]byte(key)) })
}

func (b beneath) has(key []byte) bool {
	_, ok := b[string(key)]
	return ok
}

// write takes a table.
func (b beneath) write(table memtable.Sealed) error {
	table.CopyTo(b, b.has)
	return nil
}

// world is tables over an engine, beside a map that holds the same.
type world struct {
	tables  *memtable.Tables
	beneath beneath
	want    beneath
	batch   memtable.Batch
}

// drawKey returns keys of few trees and of many, short and long ones, and some that differ late.
func drawKey(rng *rand.Rand) []byte {
	switch rng.IntN(8) {
	case 0:
		return []byte(strings.Repeat("\x00", rng.IntN(4)))
	case 1:
		return []byte{byte(rng.IntN(256)), byte(rng.IntN(256)), byte(rng.IntN(2))}[:rng.IntN(4)]
	case 2:
		return fmt.Appendf(nil, "k%c", 'a'+rng.IntN(3))
	}
	return fmt.Appendf(nil, "k%c-a long beginning-%d", 'a'+rng.IntN(3), rng.IntN(60))
}

func drawSpan(rng *rand.Rand) engine.Span {
	start, end := drawKey(rng), drawKey(rng)
	if string(start) > string(end) {
		start, end = end, start
	}
	return engine.Span{Start: start, End: end}
}

func (w *world) commit(rng *rand.Rand) {
	changes, isRun := 1+rng.IntN(20), rng.IntN(12) == 0
	if isRun {
		changes *= 10
	}
	for range changes {
		key := drawKey(rng)
		switch rng.IntN(max(changes/2, 10)) {
		case 0:
			span := drawSpan(rng)
			w.batch.DeleteRange(span)
			w.want.DeleteRange(span)
		case 1, 2:
			w.batch.Delete(key)
			w.want.Delete(key)
		default:
			value := []byte(strings.Repeat(fmt.Sprint(rng.IntN(1000)), rng.IntN(3)*rng.IntN(20)))
			w.batch.Set(key, value)
			w.want.Set(key, value)
		}
	}
	if isRun {
		w.tables.CommitRun(memtable.NewRun(&w.batch))
	} else {
		w.tables.Commit(&w.batch)
	}
	w.batch.Reset()
}

// get reads a key as an engine does.
func get(tables interface {
	Get(key []byte) ([]byte, memtable.State)
}, beneath beneath, key []byte,
) (string, bool) {
	value, state := tables.Get(key)
	if state == memtable.Unknown {
		old, ok := beneath[string(key)]
		return old, ok
	}
	return string(value), state == memtable.Present
}

// held is a view with what it must show for ever.
type held struct {
	view          memtable.View
	beneath, want beneath
}

func (w *world) view() held {
	h := held{want: maps.Clone(w.want)}
	h.view = w.tables.View(func() { h.beneath = maps.Clone(w.beneath) })
	return h
}

// scan walks through a view and what lies beneath as an engine does, until it has met enough keys that live, and tells how many others it met.
func scan(view *memtable.View, under beneath, span engine.Span, down bool, enough int) (living []string, dead int) {
	var old []string
	for key := range under {
		if _, hidden := view.Hides([]byte(key)); !hidden && span.Contains([]byte(key)) {
			old = append(old, key)
		}
	}
	slices.Sort(old)
	cursor, sign := view.Cursor(span), 1
	if down {
		slices.Reverse(old)
		cursor, sign = view.CursorDown(span), -1
	}
	key, _, state := cursor.Next()
	for len(living) < enough && (state != memtable.Unknown || len(old) > 0) {
		order := -1 // of the cursor's key
		if state == memtable.Unknown {
			order = 1
		} else if len(old) > 0 {
			order = sign * strings.Compare(string(key), old[0])
		}
		switch {
		case order > 0:
			cursor.FoundLive([]byte(old[0]))
			living = append(living, old[0])
		case state == memtable.Present:
			cursor.FoundLive(key)
			living = append(living, string(key))
		default:
			cursor.FoundDeleted(order == 0)
			dead++
		}
		if order >= 0 {
			old = old[1:]
		}
		if order <= 0 {
			key, _, state = cursor.Next()
		}
	}
	if len(living) < enough {
		cursor.ReachedEnd()
	}
	cursor.Prune()
	return living, dead
}

func (h *held) check(t *testing.T, what string, span engine.Span) {
	t.Helper()
	got := maps.Clone(h.beneath)
	maps.DeleteFunc(got, func(key, _ string) bool {
		_, hidden := h.view.Hides([]byte(key))
		return hidden || !span.Contains([]byte(key))
	})
	last := ""
	var found []string
	cursor := h.view.Cursor(span)
	for n := 0; ; n++ {
		key, value, state := cursor.Next()
		if state == memtable.Unknown {
			break
		}
		if n > 0 && string(key) <= last || !span.Contains(key) {
			t.Fatalf("%s: %q follows %q in [%q, %q)", what, key, last, span.Start, span.End)
		}
		last = string(key)
		found = append(found, fmt.Sprint(last, "=", string(value), state))
		delete(got, last)
		if state == memtable.Present {
			got[last] = string(value)
		}
	}
	var down []string
	cursor = h.view.CursorDown(span)
	for key, value, state := cursor.Next(); state != memtable.Unknown; key, value, state = cursor.Next() {
		down = append(down, fmt.Sprint(string(key), "=", string(value), state))
	}
	if slices.Reverse(down); !slices.Equal(down, found) {
		t.Fatalf("%s, [%q, %q): got %q upwards and %q downwards", what, span.Start, span.End, found, down)
	}
	want := maps.Clone(h.want)
	maps.DeleteFunc(want, func(key, _ string) bool { return !span.Contains([]byte(key)) })
	if !maps.Equal(got, want) {
		t.Fatalf("%s, [%q, %q): got %q, want %q", what, span.Start, span.End, got, want)
	}
	for _, down := range []bool{false, true} {
		if living, _ := scan(&h.view, h.beneath, span, down, len(want)/2+1); len(living) != min(len(want), len(want)/2+1) {
			t.Fatalf("%s, [%q, %q): got %q, want the first of %q", what, span.Start, span.End, living, want)
		}
	}
	for key := range h.want {
		if value, ok := get(&h.view, h.beneath, []byte(key)); !ok || value != h.want[key] {
			t.Fatalf("%s: got %q, %t for %q, want %q", what, value, ok, key, h.want[key])
		}
	}
}

// TestTables compares tables over an engine with a map, while tables are sealed and written, and views are held.
func TestTables(t *testing.T) {
	for _, seed := range require.Seeds(t, 20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w := &world{tables: memtable.New(1 + rng.IntN(5)), beneath: beneath{}, want: beneath{}}
		var views []held
		for range 400 {
			switch rng.IntN(12) {
			default:
				w.commit(rng)
			case 0:
				w.tables.Seal(int64(rng.IntN(5000)))
			case 1:
				if _, err := w.tables.WriteOldest(w.beneath.write); err != nil {
					t.Fatal(err)
				}
			case 2:
				views = append(views, w.view())
				views = views[max(0, len(views)-4):]
			case 3:
				key := drawKey(rng)
				want, there := w.want[string(key)]
				if got, ok := get(w.tables, w.beneath, key); got != want || ok != there {
					t.Fatalf("seed %d: got %q, %t for %q, want %q, %t", seed, got, ok, key, want, there)
				}
			case 4:
				span := drawSpan(rng)
				part := held{want: w.want}
				part.view = w.tables.ViewOf(span, func() { part.beneath = w.beneath })
				if span.Contains(span.Start) {
					part.want = maps.Clone(w.want)
					maps.DeleteFunc(part.want, func(key, _ string) bool { return !span.Contains([]byte(key)) })
					part.check(t, fmt.Sprintf("seed %d: part", seed), span)
				}
			}
			for i := range views {
				if rng.IntN(8) == 0 {
					views[i].check(t, fmt.Sprintf("seed %d: view", seed), drawSpan(rng))
				}
			}
		}
	}
}

// deletions records which keys are deleted in an engine.
type deletions struct {
	beneath
	keys []string
}

func (d *deletions) Delete(key []byte) { d.keys = append(d.keys, string(key)) }

// TestWhatCameAndWentIsNotWritten has keys come and go in one table, beside some that the engine beneath has.
func TestWhatCameAndWentIsNotWritten(t *testing.T) {
	tables, got := memtable.New(memtable.LongGap), deletions{beneath: beneath{"changed": "1", "old": "1"}}
	var b memtable.Batch
	for _, key := range []string{"changed", "new"} {
		b.Set([]byte(key), nil)
	}
	tables.Commit(&b)
	for _, key := range []string{"changed", "new", "old"} {
		b.Delete([]byte(key))
	}
	tables.Commit(&b)
	tables.Seal(0)
	var asked []string
	if _, err := tables.WriteOldest(func(table memtable.Sealed) error {
		table.CopyTo(&got, func(key []byte) bool {
			asked = append(asked, string(key))
			return got.has(key)
		})
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(got.keys, []string{"changed", "old"}) || !slices.Equal(asked, []string{"changed", "new"}) {
		t.Errorf("deleted %q beneath after a look at %q; want changed and old, which needs none", got.keys, asked)
	}
}

// TestWhatIsGoneIsForgotten has a queue in which elements come and go, before and after they are written to the engine beneath. Those that
// are gone must not slow later readers down.
func TestWhatIsGoneIsForgotten(t *testing.T) {
	tables, under := memtable.New(memtable.LongGap), beneath{}
	key := func(i int) []byte { return fmt.Appendf(nil, "z%04d", i) }
	commit := func(from, to int, change func(b *memtable.Batch, key []byte)) {
		var b memtable.Batch
		for i := from; i < to; i++ {
			change(&b, key(i))
		}
		tables.Commit(&b)
	}
	first := func() (string, int) {
		view := tables.View(func() {})
		living, dead := scan(&view, under, engine.Span{Start: key(0), End: []byte("{")}, false, 1)
		return fmt.Sprint(living), dead
	}
	commit(0, 1000, func(b *memtable.Batch, key []byte) { b.Set(key, nil) })
	if tables.Seal(0); !written(t, tables, under) {
		t.Fatal("nothing was written")
	}
	commit(1000, 1200, func(b *memtable.Batch, key []byte) { b.Set(key, nil) })
	total := 0
	for popped := range 1100 {
		next, dead := first()
		if next != fmt.Sprintf("[%s]", key(popped)) {
			t.Fatalf("after %d the next element is %s", popped, next)
		}
		commit(popped, popped+1, (*memtable.Batch).Delete)
		total += dead
	}
	if total > 1100*memtable.LongGap {
		t.Errorf("%d deletions were met for 1,100 elements", total)
	}
}

// TestGapsEndWhereOthersWrite has a reader pass a gap, in which something is there beneath, by another way than the tables, before it is hidden.
func TestGapsEndWhereOthersWrite(t *testing.T) {
	span := engine.Span{Start: []byte("a"), End: []byte("b")}
	tables := memtable.New(memtable.LongGap)
	pass := func() *memtable.Cursor {
		view := tables.View(func() {})
		cursor := view.Cursor(span)
		cursor.SkippedDeleted(memtable.LongGap)
		cursor.ReachedEnd()
		return cursor
	}
	hidden := func() bool {
		_, state := tables.Get([]byte("a key"))
		return state == memtable.Deleted
	}
	early, late := pass(), (*memtable.Cursor)(nil)
	_ = tables.ChangeUnderlying(func() error {
		late = pass()
		late.Prune()
		return nil
	})
	early.Prune()
	late.Prune()
	if hidden() {
		t.Error("a reader hides what has come since")
	}
	if pass().Prune(); !hidden() {
		t.Error("nothing is hidden ever: the test shows nothing")
	}
}

func written(t *testing.T, tables *memtable.Tables, under beneath) bool {
	t.Helper()
	ok, err := tables.WriteOldest(under.write)
	if err != nil {
		t.Fatal(err)
	}
	return ok
}

// TestManyKeys has so many keys in one tree that some share a hash. Of these either may go first.
func TestManyKeys(t *testing.T) {
	const keys = 200_000
	tables := memtable.New(memtable.LongGap)
	var b memtable.Batch
	for round := range 2 {
		for i := range keys {
			b.Set(fmt.Appendf(nil, "key%d", i), strconv.AppendInt(nil, int64(i+round), 10))
		}
		tables.Commit(&b)
		b.Reset()
	}
	gone := func(i int) bool { return false }
	check := func() {
		for i := range keys {
			value, state := tables.Get(fmt.Appendf(nil, "key%d", i))
			if want := !gone(i); want && (string(value) != strconv.Itoa(i+1) || state != memtable.Present) || !want && state != memtable.Deleted {
				t.Fatalf("key%d: got %q, state %v", i, value, state)
			}
		}
	}
	check()
	b.DeleteRange(engine.Span{Start: []byte("key1"), End: []byte("key15")})
	b.DeleteRange(engine.Span{Start: []byte("key5"), End: []byte("key9")})
	tables.Commit(&b)
	gone = func(i int) bool {
		key := fmt.Sprint("key", i)
		return key >= "key1" && key < "key15" || key >= "key5" && key < "key9"
	}
	check()
}

// raced is tables over an engine of counters. Odd numbers are no value: the key is absent.
type raced struct {
	tables  *memtable.Tables
	mu      sync.RWMutex
	beneath beneath
	// begun is what commits have begun to make of a key, and done what those made of it that have returned.
	begun, done [racedKeys]atomic.Int64
}

const racedKeys, racingWriters = 16, 2

func racedKey(i int) []byte { return fmt.Appendf(nil, "k%c%d", 'a'+i%4, i) }

// TestNobodySeesAnOldValue lets readers run beside writers that count up, while tables are sealed and written. What a reader sees must be no
// older than what the last commit had made when the read began, and a view must show commits whole.
func TestNobodySeesAnOldValue(t *testing.T) {
	r := &raced{tables: memtable.New(2), beneath: beneath{}}
	var writing, others sync.WaitGroup
	var over atomic.Bool
	for w := range racingWriters {
		writing.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 1))
			for n := int64(2); n <= 10_000; n += 2 {
				if rng.IntN(20) == 0 {
					r.commit(w, n-1)
				}
				r.commit(w, n)
			}
		})
	}
	others.Go(func() {
		for !over.Load() {
			r.tables.Seal(0)
			if _, err := r.tables.WriteOldest(r.write); err != nil {
				t.Error(err)
			}
		}
	})
	for seed := range uint64(2) {
		others.Go(func() {
			rng := rand.New(rand.NewPCG(seed, 2))
			for !over.Load() && !t.Failed() {
				r.read(t, rng.IntN(racedKeys))
				r.look(t)
			}
		})
	}
	writing.Wait()
	over.Store(true)
	others.Wait()
}

func (r *raced) write(table memtable.Sealed) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.beneath.write(table)
}

// commit makes all keys of a writer n.
func (r *raced) commit(writer int, n int64) {
	var b memtable.Batch
	for i := writer; i < racedKeys; i += racingWriters {
		r.begun[i].Store(n)
		switch key := racedKey(i); {
		case n%2 == 0:
			b.Set(key, fmt.Append(nil, n))
		case n%4 == 1:
			b.Delete(key)
		default:
			b.DeleteRange(engine.Span{Start: key, End: append(key, 0)})
		}
	}
	r.tables.Commit(&b)
	for i := writer; i < racedKeys; i += racingWriters {
		r.done[i].Store(n)
	}
}

func (r *raced) read(t *testing.T, i int) {
	least := r.done[i].Load()
	value, state := r.tables.Get(racedKey(i))
	if state == memtable.Unknown {
		r.mu.RLock()
		value = []byte(r.beneath[string(racedKey(i))])
		r.mu.RUnlock()
	}
	if most := r.begun[i].Load(); len(value) == 0 {
		if least%2 == 0 && most == least && least > 0 {
			t.Errorf("key %d is absent when %d was written", i, least)
		}
		return
	}
	if seen, err := strconv.ParseInt(string(value), 10, 64); err != nil || seen < least {
		t.Errorf("key %d: saw %q when %d was written", i, value, least)
	}
}

// look checks that a view shows one commit of the first writer.
func (r *raced) look(t *testing.T) {
	span := engine.Span{Start: []byte("k"), End: []byte("l")}
	var under beneath
	view := r.tables.ViewOf(span, func() {
		r.mu.RLock()
		defer r.mu.RUnlock()
		under = maps.Clone(r.beneath)
	})
	defer func() { _, _ = scan(&view, under, span, false, racedKeys) }()
	cursor := view.Cursor(span)
	shown := make(map[string]bool)
	for key, value, state := cursor.Next(); state != memtable.Unknown; key, value, state = cursor.Next() {
		if last := key[len(key)-1]; (last-'0')%racingWriters == 0 {
			shown[string(value)] = true
		}
	}
	if len(shown) > 1 {
		t.Errorf("a view shows a part of a commit: %v", shown)
	}
}

// TestBytes counts what is in memory: not what was written over, but the table that was written last, until it is forgotten.
func TestBytes(t *testing.T) {
	tables := memtable.New(memtable.LongGap)
	var b memtable.Batch
	b.Set([]byte("key"), []byte("value"))
	committed := int64(b.Bytes())
	tables.Commit(&b)
	tables.Commit(&b)
	if want := (memtable.Fill{Bytes: committed, Committed: 2 * committed}); tables.Newest() != want {
		t.Errorf("got %+v, want %+v", tables.Newest(), want)
	}
	tables.Seal(0)
	for _, want := range []int64{committed, 0} {
		if got := tables.Bytes(); got != want {
			t.Errorf("got %d bytes, want %d", got, want)
		}
		if _, err := tables.WriteOldest(beneath{}.write); err != nil {
			t.Fatal(err)
		}
	}
}
