package archive_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/internal/ops/archive/archivetest"
	"github.com/katakv/katakv/internal/placement"
)

const cluster katakv.ClusterID = 0xabc

var all = slot.Range{First: 0, Last: katakv.SlotCount - 1}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// keyFile writes a file with the lines, in which "a" stands for a key of 64 times that digit.
func keyFile(t testing.TB, lines ...string) *archive.Keys {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keys")
	for i, line := range lines {
		if len(line) == 1 {
			lines[i] = strings.Repeat(line, 64)
		}
	}
	must(t, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	keys, err := archive.ReadKeys(path)
	must(t, err)
	return keys
}

// put stores an object with a change at each index from first to last that step divides.
func put(t testing.TB, a *archive.Archive, first, last, step katakv.Index) {
	t.Helper()
	w := archive.ChangesWriter{}
	for i := first; i <= last; i++ {
		if i%step == 0 {
			w.Add(i, fmt.Appendf(nil, "change %d", i))
		}
	}
	must(t, a.WriteChanges(context.Background(), &archive.ChangeObject{Shard: 5, First: first, Last: last}, &w))
}

// read returns the indexes of the changes from from to to.
func read(t testing.TB, a *archive.Archive, from, to katakv.Index) (got []katakv.Index, err error) {
	t.Helper()
	err = a.Changes(context.Background(), 5, from, to, func(index katakv.Index, payload []byte) error {
		if want := fmt.Sprint("change ", index); string(payload) != want {
			t.Errorf("got %q, want %q", payload, want)
		}
		got = append(got, index)
		return nil
	})
	return got, err
}

func multiples(from, to, step katakv.Index) (indexes []katakv.Index) {
	for i := from; i <= to; i++ {
		if i%step == 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func TestChanges(t *testing.T) {
	for name, keys := range map[string]*archive.Keys{"plain": nil, "encrypted": keyFile(t, "a")} {
		t.Run(name, func(t *testing.T) {
			store := archivetest.New()
			a := archive.New(store, cluster, keys)
			put(t, a, 100_000, 100_099, 3)
			put(t, a, 100_100, 100_100, 9) // has no change
			for first := katakv.Index(100_101); first < 104_000; first += 100 {
				put(t, a, first, first+99, 3)
			}
			put(t, a, 100_500, 103_900, 3) // the same changes once more
			for _, r := range [][2]katakv.Index{
				{100_000, 103_999}, {100_050, 100_051}, {100_100, 100_100}, {103_000, 103_100}, {103_950, 103_990}, {7, 6},
			} {
				got, err := read(t, a, r[0], r[1])
				if want := multiples(r[0], r[1], 3); err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%v: got %d changes, %v, want %d", r, len(got), err, len(want))
				}
			}
			for r, want := range map[[2]katakv.Index]archive.GapError{
				{99_999, 100_005}:        {Shard: 5, From: 99_999, Until: 100_000},
				{103_990, 200_000}:       {Shard: 5, From: 104_001},
				{104_001, math.MaxInt64}: {Shard: 5, From: 104_001},
			} {
				got, err := read(t, a, r[0], r[1])
				var gap *archive.GapError
				if !errors.As(err, &gap) || *gap != want || got != nil {
					t.Errorf("%v: got %d changes, %v, want %v", r, len(got), err, &want)
				}
			}
		})
	}
}

// A large object that was written in place of small ones is found, though some of the small ones are left.
func TestChangesOfLargeObjectBesideSmallOnes(t *testing.T) {
	a := archive.New(archivetest.New(), cluster, nil)
	put(t, a, 1_000, 90_000, 100)
	put(t, a, 80_000, 80_100, 100)
	put(t, a, 90_001, 90_100, 100)
	got, err := read(t, a, 80_050, 90_100)
	if want := multiples(80_050, 90_100, 100); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %d changes, %v, want %d", len(got), err, len(want))
	}
}

func TestCopies(t *testing.T) {
	ctx, store := context.Background(), archivetest.New()
	a := archive.New(store, cluster, nil)
	c := archive.Copy{
		Shard: 5, Index: 77, Slots: all, Time: time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC), Digest: math.MaxUint64,
	}
	must(t, a.WriteCopyChunk(ctx, &c, []byte("all")))
	must(t, a.WriteCopyChunk(ctx, &c, []byte("keys")))
	if found, err := a.Copies(ctx, 5); err != nil || found != nil {
		t.Fatalf("got %v, %v, want none before it is complete", found, err)
	}
	must(t, a.FinishCopy(ctx, &c))
	found, err := a.Copies(ctx, 5)
	if err != nil || !reflect.DeepEqual(found, []katakv.Index{77}) {
		t.Fatalf("got %v, %v", found, err)
	}
	got, err := a.Copy(ctx, 5, 77)
	if err != nil || !reflect.DeepEqual(*got, c) {
		t.Fatalf("got %+v, %v, want %+v", got, err, c)
	}
	stream := ""
	add := func(data []byte) error { stream += string(data); return nil }
	if err := a.ReadCopy(ctx, got, add); err != nil || stream != "allkeys" {
		t.Errorf("got %q, %v", stream, err)
	}
	again := archive.Copy{Shard: 5, Index: 77, Chunks: 1}
	must(t, a.WriteCopyChunk(ctx, &again, []byte("key")))
	if err := a.ReadCopy(ctx, got, add); err == nil {
		t.Error("a chunk that is too short was not found")
	}
}

func TestCuts(t *testing.T) {
	ctx, store := context.Background(), archivetest.New()
	a := archive.New(store, cluster, nil)
	noon := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	w := archive.NewCutWriter(a)
	writes := map[string]int{}
	store.Refuse = func(call, name string) error {
		if call == "put" {
			writes[name]++
		}
		return nil
	}
	metadata := archive.ClusterMetadata{Epoch: 3, Users: []placement.User{{Name: "ann"}}}
	for second := range 150 {
		if second == 70 {
			w = archive.NewCutWriter(a) // another node goes on
		}
		if second == 100 {
			metadata = archive.ClusterMetadata{Epoch: 4}
		}
		cut := archive.Cut{
			Time:   noon.Add(time.Duration(second) * time.Second),
			Shards: []archive.Position{{Shard: 5, Index: katakv.Index(second + 1), Slots: all}},
		}
		must(t, w.Add(ctx, cut, &metadata))
	}
	// Two merged objects, and the cuts that are not merged yet: 10 of the first writer and 50 of the second. Of the first
	// writer's 59 merged cuts it has deleted 20.
	if got, want := len(store.Names()), 2+10+50+39; got != want {
		t.Errorf("%d objects, want %d: %v", got, want, store.Names())
	}
	for name, n := range writes {
		if n > 2 {
			t.Errorf("%s was written %d times", name, n)
		}
	}
	for _, second := range []int{0, 1, 59, 60, 69, 70, 99, 100, 149} {
		cut, metadata, err := a.CutAt(ctx, noon.Add(time.Duration(second)*time.Second+999*time.Millisecond))
		must(t, err)
		if cut.Shards[0].Index != katakv.Index(second+1) || (len(metadata.Users) == 1) != (second < 100) {
			t.Errorf("second %d: got %+v, %+v", second, cut, metadata)
		}
	}
	if _, _, err := a.CutAt(ctx, noon.Add(-time.Millisecond)); !errors.Is(err, archive.ErrNoCut) {
		t.Errorf("got %v, want %v", err, archive.ErrNoCut)
	}
}

// TestCutsOfNodesInTurn lets two nodes find moments in turn, as after a restart, when both may take themselves for the
// leader of the meta shard. Each adds its moments to an object of its own.
func TestCutsOfNodesInTurn(t *testing.T) {
	ctx := context.Background()
	a := archive.New(archivetest.New(), cluster, nil)
	noon := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	writers := []*archive.CutWriter{archive.NewCutWriter(a), archive.NewCutWriter(a)}
	for second := range 200 {
		writer := writers[0]
		if second == 1 || second >= 70 && second < 150 && second/10%2 == 0 {
			writer = writers[1]
		}
		must(t, writer.Add(ctx, archive.Cut{
			Time:   noon.Add(time.Duration(second) * time.Second),
			Shards: []archive.Position{{Shard: 5, Index: katakv.Index(second + 1), Slots: all}},
		}, &archive.ClusterMetadata{}))
	}
	for second := range 200 {
		cut, _, err := a.CutAt(ctx, noon.Add(time.Duration(second)*time.Second))
		must(t, err)
		if cut.Shards[0].Index != katakv.Index(second+1) {
			t.Errorf("second %d: got the moment at index %d", second, cut.Shards[0].Index)
		}
	}
}

// A clock that was an hour ahead does not hide the moments after it was set right.
func TestCutsAfterAWrongClock(t *testing.T) {
	ctx := context.Background()
	a := archive.New(archivetest.New(), cluster, nil)
	noon := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	w := archive.NewCutWriter(a)
	for i, at := range []time.Duration{time.Hour, time.Hour + time.Second, 2 * time.Second, 3 * time.Second} {
		shards := []archive.Position{{Shard: 5, Index: katakv.Index(i + 1), Slots: all}}
		must(t, w.Add(ctx, archive.Cut{Time: noon.Add(at), Shards: shards}, &archive.ClusterMetadata{}))
	}
	for at, want := range map[time.Duration]katakv.Index{2 * time.Second: 3, time.Minute: 4, 2 * time.Hour: 2} {
		cut, _, err := a.CutAt(ctx, noon.Add(at))
		must(t, err)
		if got := cut.Shards[0].Index; got != want {
			t.Errorf("%v: got the moment at index %d, want %d", at, got, want)
		}
	}
	for now, want := range map[time.Duration]time.Duration{
		time.Minute: time.Minute, time.Second: time.Hour + time.Second, 2 * time.Hour: 2 * time.Hour,
	} {
		if got, err := a.NewestMoment(ctx, noon.Add(now)); err != nil || !got.Equal(noon.Add(want)) {
			t.Errorf("now is %v: got the newest moment at %v, %v; want %v", now, got.Sub(noon), err, want)
		}
	}
}

func TestClusters(t *testing.T) {
	ctx, store := context.Background(), archivetest.New()
	want := []katakv.ClusterID{1, 0xabc, math.MaxUint64}
	for _, id := range want {
		put(t, archive.New(store, id, nil), 1, 1, 1)
		put(t, archive.New(store, id, nil), 2, 2, 1)
	}
	must(t, store.Put(ctx, "backups of something else/5", nil))
	if got, err := archive.Clusters(ctx, store); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

// TestDamage changes each byte of an object, cuts it and exchanges it for another one.
func TestDamage(t *testing.T) {
	keys := keyFile(t, "a")
	for _, keys := range []*archive.Keys{nil, keys} {
		store := archivetest.New()
		a := archive.New(store, cluster, keys)
		put(t, a, 1, 50, 1)
		put(t, a, 51, 100, 1)
		ctx, name, other := context.Background(), store.Names()[0], store.Names()[1]
		object, err := store.Get(ctx, name)
		must(t, err)
		another, err := store.Get(ctx, other)
		must(t, err)
		refused := func(what string, damaged []byte) {
			t.Helper()
			must(t, store.Put(ctx, name, damaged))
			if got, err := read(t, a, 1, 50); err == nil {
				t.Errorf("%s: %d changes were read", what, len(got))
			}
		}
		for i := range object {
			damaged := append([]byte{}, object...)
			damaged[i] ^= 1 << (i % 8)
			refused(fmt.Sprint("byte ", i), damaged)
			refused(fmt.Sprint("cut to ", i), object[:i])
		}
		refused("longer", append(append([]byte{}, object...), 0))
		refused("another object", another)
		must(t, store.Put(ctx, name, object))
		if got, err := read(t, a, 1, 50); err != nil || len(got) != 50 {
			t.Errorf("%d changes, %v", len(got), err)
		}
	}
}

func TestKeys(t *testing.T) {
	store := archivetest.New()
	first := keyFile(t, "a")
	put(t, archive.New(store, cluster, nil), 1, 1, 1)
	put(t, archive.New(store, cluster, first), 2, 2, 1)
	put(t, archive.New(store, cluster, keyFile(t, "# the new one", "b", "", "a")), 3, 3, 1)
	for _, test := range []struct {
		keys *archive.Keys
		want [3]string // part of the error for each object
	}{
		{nil, [3]string{"", "archive-key-file", "archive-key-file"}},
		{first, [3]string{`"plain"`, "", "another key"}},
		{keyFile(t, "b"), [3]string{`"plain"`, "another key", ""}},
		{keyFile(t, "b", "a", "plain"), [3]string{}},
	} {
		for i, want := range test.want {
			index := katakv.Index(i + 1)
			_, err := read(t, archive.New(store, cluster, test.keys), index, index)
			if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("object %d: got %v, want %q", index, err, want)
			}
		}
	}
	path := filepath.Join(t.TempDir(), "keys")
	for _, text := range []string{"", "# none", "secret", strings.Repeat("a", 63), strings.Repeat("a", 66), "plain"} {
		must(t, os.WriteFile(path, []byte(text), 0o600))
		if _, err := archive.ReadKeys(path); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want an error that does not repeat it", text, err)
		}
	}
}

func TestFollow(t *testing.T) {
	a := archive.New(archivetest.New(), cluster, nil)
	for _, p := range [][2]katakv.Index{{1, 10}, {11, 20}, {15, 30}, {31, 31}, {40, 50}} {
		put(t, a, p[0], p[1], 1)
	}
	for from, want := range map[katakv.Index]katakv.Index{1: 32, 12: 32, 32: 32, 40: 51, 45: 51, 51: 51, 99: 99} {
		chain, next, err := a.Follow(context.Background(), 5, from)
		if err != nil || next != want || (next > from) != (len(chain) > 0) {
			t.Errorf("from %d: got %d by %d objects, %v, want %d", from, next, len(chain), err, want)
		}
	}
}

// TestPrune keeps what is needed for a moment ten days ago, and a day more.
func TestPrune(t *testing.T) {
	ctx, store := context.Background(), archivetest.New()
	a := archive.New(store, cluster, nil)
	now := time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)
	w := archive.NewCutWriter(a)
	for day := 20; day >= 0; day-- { // each day has a change object, a copy and a cut; copies of every fifth are not finished
		index := katakv.Index(100 * (21 - day))
		at := now.AddDate(0, 0, -day)
		put(t, a, index-99, index, 10)
		c := archive.Copy{Shard: 5, Index: index, Slots: all, Time: at}
		must(t, a.WriteCopyChunk(ctx, &c, []byte("state")))
		if day%5 != 1 {
			must(t, a.FinishCopy(ctx, &c))
		}
		cut := archive.Cut{Time: at, Shards: []archive.Position{{Shard: 5, Index: index, Slots: all}}}
		must(t, w.Add(ctx, cut, &archive.ClusterMetadata{}))
	}
	since := now.AddDate(0, 0, -10)
	for range 2 {
		must(t, a.Prune(ctx, 5, since))
		must(t, a.PruneCuts(ctx, since))
	}
	copies, err := a.Copies(ctx, 5)
	must(t, err)
	if want := katakv.Index(100 * (21 - 12)); copies[0] != want { // that of day 11 was not finished
		t.Errorf("the oldest copy is at %d, want %d", copies[0], want)
	}
	if _, err := read(t, a, copies[0]+1, 2100); err != nil {
		t.Error(err)
	}
	if _, _, err := a.CutAt(ctx, since); err != nil {
		t.Error(err)
	}
	if _, _, err := a.CutAt(ctx, now.AddDate(0, 0, -12)); !errors.Is(err, archive.ErrNoCut) {
		t.Errorf("an old cut is still there: %v", err)
	}
	for _, name := range store.Names() {
		if strings.Contains(name, fmt.Sprintf("%020d", 800)) {
			t.Errorf("%s is left", name)
		}
	}
}
