package stream_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/testbed/require"
)

// longStream returns a stream with several blocks, of which one entry fills one by itself, and without some entries.
func longStream() *collectiontest.Store {
	store := collectiontest.New()
	s := stream.Open(store)
	for i := range uint64(200) {
		fields := texts("field", fmt.Sprint("value ", i), "other", "")
		switch {
		case i == 70:
			fields = texts("field", strings.Repeat("long", 1000))
		case i%9 == 0:
			fields = fields[:2]
		}
		s.Add(stream.ID{Ms: i / 3, Seq: i}, fields)
	}
	s.Trim(stream.Trimming{MaxLen: 190})
	s.Delete(stream.ID{Ms: 20, Seq: 60})
	s.Save()
	return store
}

func texts(words ...string) (texts [][]byte) {
	for _, word := range words {
		texts = append(texts, []byte(word))
	}
	return texts
}

// use does what commands do with the entries of a stream.
func use(s *stream.Stream, at stream.ID) {
	all := func(stream.Entry) bool { return true }
	s.Ascend(at, stream.MaxID, all)
	s.Descend(stream.ID{}, at, all)
	s.Ascend(at, at, all)
	s.TopID()
	s.Delete(at)
	s.Trim(stream.Trimming{ByID: true, MinID: at, Approximate: true, Limit: 9})
	s.SetLastID(stream.ID{Ms: s.LastID().Ms, Seq: s.LastID().Seq / 2})
	if id, ok := s.LastID().Next(); ok {
		s.Add(id, texts("field", "value", "other", "value"))
	}
	s.Trim(stream.Trimming{MaxLen: 3})
	s.Save()
}

// FuzzDamage replaces the head or a block of a stream by any bytes. Commands on it come to an end.
func FuzzDamage(f *testing.F) {
	whole := longStream()
	f.Add(0, whole.Head(), uint64(0))
	n := 1
	whole.Ascend(nil, nil, func(_, block []byte) bool {
		f.Add(n, block, uint64(n*10))
		f.Add(n, block[:len(block)/2], uint64(n*10))
		n++
		return true
	})
	if n < 5 {
		f.Fatalf("only %d subkeys", n)
	}
	f.Fuzz(func(t *testing.T, subkey int, data []byte, at uint64) {
		store := whole.Clone()
		if subkey == 0 {
			store.Set(store.Size(), append([]byte{}, data...))
		}
		var names [][]byte
		store.Ascend(nil, nil, func(name, _ []byte) bool {
			names = append(names, name)
			return true
		})
		if subkey > 0 && subkey <= len(names) {
			store.SetSubkey(names[subkey-1], data)
		}
		use(stream.Open(store), stream.ID{Ms: at, Seq: 3 * at})
	})
}

// TestDamage changes or loses bytes of blocks: commands mostly notice.
func TestDamage(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	whole := longStream()
	noticed := 0
	const rounds = 500
	for range rounds {
		store := whole.Clone()
		damageSubkey(r, store)
		use(stream.Open(store), stream.ID{Ms: uint64(r.IntN(70))})
		if store.Damage != "" {
			noticed++
		}
	}
	if noticed < rounds/10 {
		t.Errorf("%d of %d damages were noticed", noticed, rounds)
	}
	if use(stream.Open(whole), stream.ID{Ms: 9}); whole.Damage != "" {
		t.Errorf("a sound stream: %s", whole.Damage)
	}
}

// TestBytes compares the estimate with what a stream takes.
func TestBytes(t *testing.T) {
	store := longStream()
	want := len(store.Head())
	store.Ascend(nil, nil, func(name, value []byte) bool {
		want += len(name) + len(value)
		return true
	})
	s := stream.Open(store)
	if got := s.Bytes(0); got != want {
		t.Errorf("got %d bytes, want %d", got, want)
	}
	if got := s.Bytes(4); got < want/3 || got > want*3 {
		t.Errorf("from four samples: got %d bytes, want about %d", got, want)
	}
}
