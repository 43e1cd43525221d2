package stream_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// clocked is a store whose time the test sets.
type clocked struct {
	collection.Store
	t   *testing.T
	now uint64
}

func (c *clocked) Expired(at int64) bool { return at <= int64(c.now) }
func (c *clocked) Damaged(what string)   { c.t.Fatal(what) }

func TestIdempotencyModel(t *testing.T) {
	type message struct {
		iid string
		at  uint64
	}
	rng, store := rand.New(rand.NewPCG(1, 0)), &clocked{Store: collectiontest.New(), t: t}
	queues, window := map[string][]message{}, stream.DefaultWindow
	for step := range 5000 {
		s := stream.Open(store)
		ids := s.Idempotency()
		if step%500 == 499 {
			window, queues = stream.Window{Duration: 1 + rng.Uint64N(3), MaxSize: 1 + rng.Uint64N(5)}, map[string][]message{}
			ids.SetWindow(window)
		}
		store.now += 1 + rng.Uint64N(150)
		live, listed := 0, 0
		for name, queue := range queues {
			queues[name] = slices.DeleteFunc(queue, func(m message) bool { return m.at+1000*window.Duration <= store.now })
			if live += len(queues[name]); len(queues[name]) == 0 {
				delete(queues, name)
			}
		}
		ids.Each(func([]byte, []byte, stream.ID) { listed++ })
		if producers, tracked := ids.Tracked(); int(producers) != len(queues) || int(tracked) != live || listed != live {
			t.Fatalf("step %d: %d producers, %d ids, %d listed; want %d and %d", step, producers, tracked, listed, len(queues), live)
		}
		name, iid := fmt.Sprintf("%070d", rng.IntN(1+rng.IntN(20))), fmt.Sprintf("%070d", rng.IntN(8))
		at := slices.IndexFunc(queues[name], func(m message) bool { return m.iid == iid })
		entry, found := ids.Find([]byte(name), []byte(iid))
		if found != (at >= 0) || found && entry.Ms != queues[name][at].at {
			t.Fatalf("step %d: got %v, %v, want number %d of %v", step, entry, found, at, queues[name])
		}
		if !found {
			ids.Record([]byte(name), []byte(iid), stream.ID{Ms: store.now})
			queue := append(queues[name], message{iid, store.now})
			queues[name] = queue[max(0, len(queue)-int(window.MaxSize)):]
		}
		s.Save()
	}
}

func TestProducersThatNeverReturnAreSwept(t *testing.T) {
	store := &clocked{Store: collectiontest.New(), t: t}
	for i := range 5000 {
		store.now += 1000 // so 100 producers have an id that has not expired
		s := stream.Open(store)
		s.Idempotency().Record(fmt.Append(nil, i), []byte("id"), stream.ID{Ms: store.now})
		s.Save()
	}
	subkeys := 0
	store.Names([]byte{0}, nil, func([]byte) bool { subkeys++; return true })
	if subkeys > 3*200 {
		t.Errorf("%d subkeys are stored for 100 live producers", subkeys)
	}
}
