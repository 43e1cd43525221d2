package collection_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
)

// run is a Counted beside a sorted slice that must hold the same.
type run struct {
	*collection.Counted
	t      *testing.T
	store  *collectiontest.Store
	keys   []string
	values map[string]string
	// maxWeight of nodes is small, so that a short run has many levels.
	maxWeight int
}

const firstByte = 7

func newRun(t *testing.T, maxWeight int) *run {
	t.Helper()
	r := &run{t: t, store: collectiontest.New(), values: map[string]string{}, maxWeight: maxWeight}
	r.Counted = collection.NewCounted(r.store, firstByte, nil)
	r.SetMaxWeight(maxWeight)
	return r
}

func (r *run) set(key, value string) {
	at, found := slices.BinarySearch(r.keys, key)
	if found {
		r.Replace([]byte(key), []byte(r.values[key]), []byte(value))
	} else {
		r.Insert([]byte(key), []byte(value))
		r.keys = slices.Insert(r.keys, at, key)
	}
	r.values[key] = value
}

func (r *run) remove(at int) {
	key := r.keys[at]
	r.Remove([]byte(key), []byte(r.values[key]))
	r.keys = slices.Delete(r.keys, at, at+1)
	delete(r.values, key)
}

// reopen goes on from what is stored.
func (r *run) reopen() {
	r.Counted = collection.NewCounted(r.store, firstByte, r.AppendState(nil))
	r.SetMaxWeight(r.maxWeight)
}

// check compares ranks and ranges around one place, now and then so often that the store keeps the groups on the way.
func (r *run) check(key string, length int) {
	r.t.Helper()
	r.checkOnce(key, length)
	for i := 0; len(r.keys)%8 == 0 && i < 40; i++ {
		r.checkOnce(key, length)
	}
}

func (r *run) checkOnce(key string, length int) {
	r.t.Helper()
	at, found := slices.BinarySearch(r.keys, key)
	if got := r.Rank([]byte(key)); got != at {
		r.t.Fatalf("rank of %q of %d: got %d, want %d", key, len(r.keys), got, at)
	}
	if value, ok := r.Get([]byte(key)); ok != found || string(value) != r.values[key] {
		r.t.Fatalf("%q: got %q, %t, want %q, %t", key, value, ok, r.values[key], found)
	}
	got, value, ok := r.At(at)
	if ok != (at < len(r.keys)) || ok && (string(got) != r.keys[at] || string(value) != r.values[r.keys[at]]) {
		r.t.Fatalf("element %d of %d: got %q, %d bytes, %t", at, len(r.keys), got, len(value), ok)
	}
	end := min(at+length, len(r.keys))
	var to []byte
	if end < len(r.keys) {
		to = []byte(r.keys[end])
	}
	var up, down, byRank []string
	r.Ascend([]byte(key), to, func(k, _ []byte) bool {
		up = append(up, string(k))
		return true
	})
	r.Descend([]byte(key), to, func(k, _ []byte) bool {
		down = append(down, string(k))
		return true
	})
	r.AscendAt(at, func(k, _ []byte) bool {
		if len(byRank) == length {
			return false
		}
		byRank = append(byRank, string(k))
		return true
	})
	slices.Reverse(down)
	if want := r.keys[at:end]; !slices.Equal(up, want) || !slices.Equal(down, want) || !slices.Equal(byRank, want) {
		r.t.Fatalf("from %q: up %q, down %q, by rank %q, want %q", key, up, down, byRank, want)
	}
}

func TestCountedIsASortedSlice(t *testing.T) {
	random, next := rand.New(rand.NewPCG(1, 2)), int(1e7)
	for _, kind := range []struct {
		name string
		key  func(r *run) string
	}{
		{"anywhere", func(*run) string { return fmt.Sprint(random.Uint32()) }},
		{"binary", func(*run) string {
			return string([]byte{0, 255, 1}[:random.IntN(4)]) + strings.Repeat("\xff\x00", random.IntN(400))
		}},
		{"at the end", func(*run) string { next++; return fmt.Sprintf("%09d", next) }},
		{"at the start", func(*run) string { next++; return fmt.Sprintf("%09d", 1e8-next) }},
		{"behind one another", func(*run) string { return "a" + fmt.Sprintf("%09d", 1e8-random.IntN(1e8)) }},
	} {
		t.Run(kind.name, func(t *testing.T) {
			r := newRun(t, 6)
			levels := byte(0)
			for round := range 8 {
				grow := round%2 == 0
				for range 1000 {
					key := kind.key(r)
					value := ""
					if random.IntN(50) == 0 {
						value = strings.Repeat("v", random.IntN(3000))
					}
					switch {
					case random.IntN(10) < 8 == grow:
						r.set(key, value)
					case len(r.keys) > 0:
						r.remove(random.IntN(len(r.keys)))
					}
					if random.IntN(20) == 0 {
						r.check(kind.key(r), random.IntN(20))
					}
				}
				levels = max(levels, r.AppendState(nil)[0])
				r.reopen()
			}
			if levels < 3 {
				t.Errorf("there were only %d levels", levels)
			}
			r.check("", len(r.keys))
			for len(r.keys) > 0 {
				r.remove(random.IntN(min(len(r.keys), 300)))
				if len(r.keys)%100 == 0 {
					r.check(kind.key(r), 3)
				}
			}
			if n := r.store.SubkeyCount(); n != 0 {
				t.Fatalf("%d subkeys are left of nothing", n)
			}
			if got := r.AppendState(nil); !bytes.Equal(got, []byte{0, 0}) {
				t.Fatalf("state of nothing: %x", got)
			}
		})
	}
}

func TestFilledAtOnceIsTheSame(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	for _, count := range []int{0, 1, 5, 6, 7, 100, 5000} {
		r := newRun(t, 6)
		for i := range count {
			key := fmt.Sprintf("%05d", 3*i)
			r.keys, r.values[key] = append(r.keys, key), strings.Repeat("v", random.IntN(100)/99*3000)
		}
		r.Fill(count, func(i int) (key, value []byte) { return []byte(r.keys[i]), []byte(r.values[r.keys[i]]) })
		r.reopen()
		for range 3000 {
			key := fmt.Sprintf("%05d", random.IntN(3*count+3))
			r.check(key, 3)
			if at, found := slices.BinarySearch(r.keys, key); !found {
				r.set(key, "")
			} else if random.IntN(3) == 0 {
				r.remove(at)
			}
		}
		for len(r.keys) > 0 {
			r.remove(random.IntN(len(r.keys)))
		}
		if n := r.store.SubkeyCount(); n != 0 {
			t.Fatalf("%d subkeys are left of %d elements", n, count)
		}
	}
}

func TestCountedWritesLittleMoreThanTheElement(t *testing.T) {
	r := newRun(t, 256)
	random := rand.New(rand.NewPCG(3, 4))
	const elements, changes, elementBytes = 100_000, 10_000, 16
	insert := func(times int) {
		for range times {
			key := []byte(fmt.Sprintf("%015d", random.Uint64N(1e15)))
			r.Insert(key, nil)
		}
	}
	insert(elements)
	r.store.Writes, r.store.Bytes = 0, 0
	insert(changes)
	if writes, bytes := r.store.Writes, r.store.Bytes; writes > 3.1*changes || bytes > 2*changes*elementBytes {
		t.Errorf("%d insertions took %d writes, %d bytes", changes, writes, bytes)
	}
}

func TestRunsOfChangesAreLikeSingleOnes(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	r, next := newRun(t, 12), 0
	for round := range 600 {
		count, grows := 1+random.IntN(12), round%200 < 100 == (random.IntN(5) > 0)
		at := random.IntN(len(r.keys) + 1)
		if grows {
			prefix := fmt.Sprintf("%03d-", random.IntN(4))
			keys := make([]string, count)
			for i := range keys {
				next++
				keys[i] = fmt.Sprintf("%s%06d", prefix, next)
				r.values[keys[i]] = strings.Repeat("v", random.IntN(30)/29*1000)
			}
			r.InsertAll(count, func(i int) (key, value []byte) { return []byte(keys[i]), []byte(r.values[keys[i]]) })
			r.keys = append(r.keys, keys...)
			slices.Sort(r.keys)
		} else {
			keys := r.keys[at:min(at+count, len(r.keys))]
			r.RemoveAll(len(keys), false, func(i int) (key, value []byte) { return []byte(keys[i]), []byte(r.values[keys[i]]) })
			for _, key := range keys {
				delete(r.values, key)
			}
			r.keys = slices.Delete(r.keys, at, at+len(keys))
		}
		r.reopen()
		for _, key := range r.keys[random.IntN(len(r.keys)+1):] {
			if random.IntN(20) == 0 {
				r.checkOnce(key, 3)
			}
		}
	}
}

func TestARunWritesItsNodesOnce(t *testing.T) {
	const count = 10_000
	r := newRun(t, collection.MaxNodeWeight)
	r.InsertAll(count, func(i int) (key, value []byte) { return fmt.Appendf(nil, "%06d", i), nil })
	if r.store.Writes > count+count/10 {
		t.Errorf("%d elements have taken %d writes", count, r.store.Writes)
	}
}
