package commandtest

import (
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/command"
)

// stored is a collection of a store.
type stored struct {
	of       command.Type
	elements *collectiontest.Store
}

// opened is one as a command sees it: the key is there as long as there are elements.
type opened struct {
	*collectiontest.Store
	s   *Store
	key string
	of  command.Type
}

// Collection implements [command.Tx].
func (s *Store) Collection(key []byte, t command.Type) collection.Store {
	s.t.Helper()
	_, isString := s.find(key)
	held, ok := s.collections[string(key)]
	if s.Refuses && (isString || ok && held.of != t) { // perhaps it would have been deleted
		ok = false
	} else if isString || ok && held.of != t {
		s.fail("opens %q, which holds another type, as %v", key, t)
	}
	if !ok {
		held = stored{t, collectiontest.New()}
	}
	held.elements.Refuses = s.Refuses
	return &opened{held.elements, s, string(key), t}
}

// Expired goes by the clock of the store.
func (o *opened) Expired(at int64) bool { return at <= o.s.Now() }

func (o *opened) Set(size int, head []byte) {
	if o.s.Refuses {
		return
	}
	o.s.Written++
	o.s.revision++
	o.Store.Set(size, head)
	if size == 0 && head == nil {
		delete(o.s.collections, o.key)
		delete(o.s.Expiries, o.key)
		return
	}
	o.s.collections[o.key] = stored{o.of, o.Store}
}

// Random implements [command.Tx].
func (s *Store) Random() uint64 {
	s.random = s.random*6364136223846793005 + 1442695040888963407
	return s.random >> 11
}
