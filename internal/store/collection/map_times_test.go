package collection_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// scannedStore counts the subkeys that scans visit. It also counts the deleted ones that they pass, as an engine must.
type scannedStore struct {
	*collectiontest.Store
	deleted [][]byte
	passed  int
}

func (s *scannedStore) DeleteSubkey(name []byte) {
	s.deleted = append(s.deleted, bytes.Clone(name))
	s.Store.DeleteSubkey(name)
}

func (s *scannedStore) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	last := from
	s.Store.Ascend(from, to, func(name, value []byte) bool {
		s.passed++
		last = bytes.Clone(name)
		return visit(name, value)
	})
	for _, name := range s.deleted {
		if bytes.Compare(from, name) <= 0 && bytes.Compare(name, last) < 0 {
			s.passed++
		}
	}
}

// mostlyExpired returns a hash with fields that have expired one after the other, and some that expire much later.
func mostlyExpired(expired, live int) (*collection.Map, *scannedStore) {
	store := &scannedStore{Store: collectiontest.New()}
	m := collection.OpenMap(store)
	for i := range expired {
		m.SetWithExpiry(fmt.Appendf(nil, "expired %d", i), nil, int64(1000+i))
	}
	for i := range live {
		m.SetWithExpiry(fmt.Appendf(nil, "live %d", i), nil, 1_000_000)
	}
	m.Save()
	store.Now, store.passed = int64(1000+expired), 0
	return m, store
}

func TestWritesDoNotPassPurgedFields(t *testing.T) {
	const expired = 2000
	m, store := mostlyExpired(expired, 10)
	m.Purge(expired, 1<<20)
	m.Save()
	for _, at := range []int64{2_000_000, 500_000} {
		store.passed = 0
		m.SetWithExpiry([]byte("new"), nil, at)
		m.Save()
		next, want := collection.NextExpiry(store.Head()), min(at, 1_000_000)
		if next != want || store.passed > 1 {
			t.Errorf("the next expiry is %d after %d subkeys, want %d after one", next, store.passed, want)
		}
	}
}

// However many fields are drawn, the expired ones are counted once and passed once.
func TestDrawsAmongExpiredFields(t *testing.T) {
	const expired, live, rounds = 5000, 10, 30
	random := rand.New(rand.NewPCG(require.Seed(t), 0)).Uint64
	m, store := mostlyExpired(expired, live)
	for name, draw := range map[string]func() []collection.Element{
		"with repetitions": func() []collection.Element { return m.Draw(5, random) },
		"distinct":         func() []collection.Element { return m.DrawDistinct(5, random) },
		"one": func() []collection.Element {
			field, _, _ := m.Random(random)
			return []collection.Element{{Name: field}}
		},
	} {
		store.passed = 0
		drawn := map[string]bool{}
		for range rounds {
			for _, e := range draw() {
				drawn[string(e.Name)] = true
				if !m.Has(e.Name) {
					t.Errorf("%s: %q is no field", name, e.Name)
				}
			}
		}
		const most = rounds * 2 * (expired + live)
		if len(drawn) < live/2 || store.passed > most {
			t.Errorf("%s: %d fields were drawn from %d subkeys, want at least %d from at most %d",
				name, len(drawn), store.passed, live/2, most)
		}
	}
}
