package list_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/list"
	"github.com/katakv/katakv/internal/testbed/require"
)

// modelList is a list beside a slice that must hold the same.
type modelList struct {
	*testing.T
	*rand.Rand
	store *collectiontest.Store
	want  [][]byte
}

func (m *modelList) element() []byte {
	if m.IntN(20) == 0 {
		return bytes.Repeat([]byte{byte(m.IntN(3))}, m.IntN(3000))
	}
	return fmt.Append(nil, m.IntN(5))
}

func (m *modelList) end() list.End { return m.IntN(2) == 0 }

// change makes a random change to the list, and to the slice. grow makes insertions likelier than removals.
func (m *modelList) change(grow bool) {
	m.Helper()
	l := list.Open(m.store)
	at, size := m.end(), len(m.want)
	switch choice := m.IntN(10); {
	case choice < 4 || grow && choice < 6:
		elements := make([][]byte, 1+m.IntN(3))
		for i := range elements {
			elements[i] = m.element()
			m.want = slices.Insert(m.want, map[list.End]int{list.Left: 0, list.Right: len(m.want)}[at], elements[i])
		}
		l.Push(at, elements...)
	case choice == 6 && m.IntN(8) == 0:
		from := m.IntN(size + 1)
		n := m.IntN(size - from + 1)
		l.Trim(from, n)
		m.want = m.want[from : from+n]
	case choice < 7:
		n := m.IntN(4)
		popped := l.Pop(at, n)
		n = min(n, size)
		want := slices.Clone(m.want[size-n:])
		if at == list.Left {
			want = slices.Clone(m.want[:n])
			m.want = slices.Delete(m.want, 0, n)
		} else {
			slices.Reverse(want)
			m.want = m.want[:size-n]
		}
		m.same(popped, want, "popped")
	case choice == 7 && size > 0:
		index, element := m.IntN(size), m.element()
		l.Set(index, element)
		m.want[index] = element
	case choice == 8:
		// Often at one place, so that there is no free position between neighbours.
		index, element := min(size, 5+m.IntN(2)), m.element()
		l.Insert(index, element)
		m.want = slices.Insert(m.want, index, element)
	case choice == 9:
		element, n := m.element(), 1+m.IntN(2)
		got := l.Remove(at, element, n)
		if want := m.remove(at, element, n); got != want {
			m.Fatalf("removed %d, want %d", got, want)
		}
	}
	l.Save()
}

func (m *modelList) remove(from list.End, element []byte, n int) (removed int) {
	for ; removed < n; removed++ {
		at := -1
		for i, other := range m.want {
			if bytes.Equal(other, element) && (at < 0 || from == list.Right) {
				at = i
			}
		}
		if at < 0 {
			break
		}
		m.want = slices.Delete(m.want, at, at+1)
	}
	return removed
}

func (m *modelList) same(got, want [][]byte, what string) {
	m.Helper()
	if !slices.EqualFunc(got, want, bytes.Equal) {
		m.Fatalf("%s: got %.300q, want %.300q", what, got, want)
	}
}

// check reads the list from a random index on, both ways.
func (m *modelList) check() {
	m.Helper()
	l := list.Open(m.store)
	if l.Len() != len(m.want) || m.store.Size() != len(m.want) {
		m.Fatalf("got %d elements, want %d", l.Len(), len(m.want))
	}
	if len(m.want) == 0 {
		if m.store.SubkeyCount() > 0 {
			m.Fatalf("an empty list has %d subkeys", m.store.SubkeyCount())
		}
		return
	}
	at := m.IntN(len(m.want))
	if got, found := l.At(at); !found || !bytes.Equal(got, m.want[at]) {
		m.Fatalf("element %d: got %.100q, %t, want %.100q", at, got, found, m.want[at])
	}
	var up, down [][]byte
	l.Ascend(at, func(element []byte) bool {
		up = append(up, slices.Clone(element))
		return true
	})
	l.Descend(at, func(element []byte) bool {
		down = append(down, slices.Clone(element))
		return true
	})
	slices.Reverse(down)
	m.same(up, m.want[at:], "up")
	m.same(down, m.want[:at+1], "down")
}

func TestListIsASlice(t *testing.T) {
	for round := range 10 {
		m := &modelList{T: t, Rand: rand.New(rand.NewPCG(require.Seed(t), uint64(round))), store: collectiontest.New()}
		for i := range 2000 {
			m.change(i/400%2 == 0)
			if i%7 == 0 {
				m.check()
			}
		}
	}
}

// TestListRebalancesAtOnePlace inserts repeatedly at one place of a long list, which uses up free positions fastest.
func TestListRebalancesAtOnePlace(t *testing.T) {
	const long, inserted = 3000, 3000
	for _, step := range []int{0, 1} { // before the last one that was inserted, and behind it
		store := collectiontest.New()
		l := list.Open(store)
		for range long {
			l.Push(list.Right, []byte("x"))
		}
		l.Save()
		store.Writes = 0
		for i := range inserted {
			l = list.Open(store)
			l.Insert(long/2+i*step, fmt.Append(nil, i))
			l.Save()
		}
		for _, i := range []int{0, 1, inserted - 1} {
			at := long/2 + i
			if step == 0 {
				at = long/2 + inserted - 1 - i
			}
			if got, _ := list.Open(store).At(at); string(got) != fmt.Sprint(i) {
				t.Errorf("step %d: at %d: got %q, want %d", step, at, got, i)
			}
		}
		if each := store.Writes / inserted; each > 200 {
			t.Errorf("step %d: %d writes for each insertion", step, each)
		} else {
			t.Logf("step %d: %d writes for each insertion", step, each)
		}
	}
}

// TestListWritesLittleAtItsEnds counts what a push and a pop write, whatever the length.
func TestListWritesLittleAtItsEnds(t *testing.T) {
	element := []byte(strings.Repeat("j", 100))
	for _, size := range []int{0, 5, 100, 1000, 100_000} {
		store := collectiontest.New()
		l := list.Open(store)
		for range size {
			l.Push(list.Right, element)
		}
		l.Save()
		store.Writes, store.Bytes = 0, 0
		const rounds = 1000
		for range rounds {
			l = list.Open(store)
			l.Push(list.Left, element)
			l.Save()
			l = list.Open(store)
			l.Pop(list.Right, 1)
			l.Save()
		}
		writes, written := float64(store.Writes)/rounds, store.Bytes/rounds
		t.Logf("%d elements: %.1f writes and %d bytes for a push and a pop", size, writes, written)
		if writes > 9 || written > 2*1100 {
			t.Errorf("%d elements: %.1f writes and %d bytes for a push and a pop", size, writes, written)
		}
	}
}

func TestListRemovesManyAtOnce(t *testing.T) {
	m := &modelList{T: t, Rand: rand.New(rand.NewPCG(3, 4)), store: collectiontest.New()}
	for range 24 {
		m.store.Removals = &collection.Budget{Left: m.IntN(2) * collection.RemovalBudget}
		l, common := list.Open(m.store), m.IntN(100)
		for range 3000 {
			element := []byte("common")
			if m.IntN(100) > common {
				element = fmt.Append(nil, m.Int())
			}
			l.Push(list.Right, element)
			m.want = append(m.want, element)
		}
		l.Save()
		l = list.Open(m.store)
		if from, n := m.end(), 1+m.IntN(len(m.want)); m.IntN(2) == 0 {
			if got, want := l.Remove(from, []byte("common"), n), m.remove(from, []byte("common"), n); got != want {
				t.Fatalf("removed %d, want %d", got, want)
			}
		} else {
			first := m.IntN(len(m.want) - n + 1)
			l.Trim(first, n)
			m.want = m.want[first : first+n]
		}
		l.Save()
		var all [][]byte
		list.Open(m.store).Ascend(0, func(element []byte) bool {
			all = append(all, slices.Clone(element))
			return true
		})
		m.same(all, m.want, "all")
		m.check()
	}
}
