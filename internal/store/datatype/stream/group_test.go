package stream_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/testbed/require"
)

// heldGroup is what the model knows of a group.
type heldGroup struct {
	last      stream.ID
	read      int64
	consumers map[string]heldConsumer
	pending   map[stream.ID]heldPending
}

type heldConsumer struct{ seen, active int64 }

type heldPending struct {
	owner      string
	at         int64
	deliveries uint64
}

// groupModel holds the groups of a stream to plain maps.
type groupModel struct {
	*rand.Rand
	t     *testing.T
	store *collectiontest.Store
	held  map[string]*heldGroup
}

var groupNames = []string{"", "a", "b", strings.Repeat("long", 30), strings.Repeat("long", 30) + "er"}

func (m *groupModel) id() stream.ID {
	if m.IntN(50) == 0 {
		return stream.MaxID
	}
	return stream.ID{Ms: uint64(m.IntN(20)), Seq: uint64(1 + m.IntN(20))}
}

func (m *groupModel) consumerName() string {
	name := fmt.Sprint("consumer ", m.IntN(25))
	if m.IntN(4) == 0 {
		name = strings.Repeat("x", 80) + name
	}
	return name
}

// step opens the stream, changes a group some times, and saves it.
func (m *groupModel) step(grow bool) {
	m.t.Helper()
	s := stream.Open(m.store)
	name := groupNames[m.IntN(len(groupNames))]
	g, held := s.Group([]byte(name)), m.held[name]
	if (g != nil) != (held != nil) {
		m.t.Fatalf("group %q: got %v, want %v", name, g, held)
	}
	switch {
	case held == nil:
		held = &heldGroup{m.id(), int64(m.IntN(9)) - 1, map[string]heldConsumer{}, map[stream.ID]heldPending{}}
		m.held[name] = held
		g = s.CreateGroup([]byte(name), held.last, held.read)
	case m.IntN(400) == 0:
		if !s.DeleteGroup([]byte(name)) || s.Group([]byte(name)) != nil {
			m.t.Fatalf("group %q is not deleted", name)
		}
		delete(m.held, name)
		s.Save()
		return
	}
	if s.CreateGroup([]byte(name), stream.ID{}, 0) != nil {
		m.t.Fatalf("group %q is created twice", name)
	}
	for range 1 + m.IntN(10) {
		m.change(g, held, grow)
	}
	held.last, held.read = m.id(), int64(m.IntN(9))-1
	g.LastID, g.EntriesRead = held.last, held.read
	s.Save()
}

// change changes a consumer or a pending entry.
func (m *groupModel) change(g *stream.Group, held *heldGroup, grow bool) {
	m.t.Helper()
	name, id := m.consumerName(), m.id()
	c := g.Consumer([]byte(name))
	old, known := held.consumers[name]
	if (c != nil) != known || known && (c.SeenAt != old.seen || c.ActiveAt != old.active) {
		m.t.Fatalf("consumer %q: got %+v, want %+v", name, c, old)
	}
	p, found := g.Pending(id)
	if want, known := held.pending[id]; found != known || known && !same(p, id, want) {
		m.t.Fatalf("pending %v: got %+v, want %+v", id, p, want)
	}
	at := m.Int64N(1 << 40)
	switch {
	case grow != (m.IntN(8) == 0):
		if c == nil {
			c = g.CreateConsumer([]byte(name), at)
			held.consumers[name] = heldConsumer{seen: at}
		}
		g.SetPending(stream.Pending{ID: id, Consumer: c, DeliveredAt: at, Deliveries: uint64(at % 3)})
		held.pending[id] = heldPending{name, at, uint64(at % 3)}
		c.ActiveAt = at
		held.consumers[name] = heldConsumer{c.SeenAt, at}
	case m.IntN(30) > 0 || c == nil:
		if g.DeletePending(id) != found {
			m.t.Fatalf("pending %v: deleted %v, and it was there: %v", id, !found, found)
		}
		delete(held.pending, id)
	default:
		n := len(held.pending)
		maps.DeleteFunc(held.pending, func(_ stream.ID, p heldPending) bool { return p.owner == name })
		if got := g.DeleteConsumer(c); got != n-len(held.pending) {
			m.t.Fatalf("consumer %q had %d pending entries, want %d", name, got, n-len(held.pending))
		}
		delete(held.consumers, name)
	}
}

func same(p stream.Pending, id stream.ID, want heldPending) bool {
	return p.ID == id && string(p.Consumer.Name) == want.owner && p.DeliveredAt == want.at &&
		p.Deliveries == want.deliveries
}

// check compares everything.
func (m *groupModel) check() {
	m.t.Helper()
	s := stream.Open(m.store)
	groups := s.Groups()
	if len(groups) != len(m.held) || s.GroupCount() != len(m.held) {
		m.t.Fatalf("got %d groups, %d of them found, want %d", s.GroupCount(), len(groups), len(m.held))
	}
	for i, name := range slices.Sorted(maps.Keys(m.held)) {
		g, held := groups[i], m.held[name]
		if string(g.Name) != name || g.LastID != held.last || g.EntriesRead != held.read {
			m.t.Fatalf("got group %q after %v and %d entries, want %q, %+v", g.Name, g.LastID, g.EntriesRead, name, held)
		}
		ids := slices.SortedFunc(maps.Keys(held.pending), stream.ID.Compare)
		last := stream.ID{}
		if len(ids) > 0 {
			last = ids[len(ids)-1]
		}
		if g.PendingCount() != len(ids) || g.LastPending() != last {
			m.t.Fatalf("got %d pending entries up to %v, want %d up to %v", g.PendingCount(), g.LastPending(), len(ids), last)
		}
		m.checkPending(g, held, nil, ids)
		var names []string
		g.EachConsumer(func(c *stream.Consumer) bool {
			names = append(names, string(c.Name))
			own := slices.DeleteFunc(slices.Clone(ids), func(id stream.ID) bool { return held.pending[id].owner != string(c.Name) })
			if c.Pending() != len(own) {
				m.t.Fatalf("consumer %q has %d pending entries, want %d", c.Name, c.Pending(), len(own))
			}
			m.checkPending(g, held, c, own)
			return true
		})
		if want := slices.Sorted(maps.Keys(held.consumers)); !slices.Equal(names, want) || g.Consumers() != len(want) {
			m.t.Fatalf("got %d consumers, %q, want %q", g.Consumers(), names, want)
		}
	}
	if m.store.Damage != "" {
		m.t.Fatalf("damaged: %s", m.store.Damage)
	}
}

// checkPending compares the pending entries from a random id on.
func (m *groupModel) checkPending(g *stream.Group, held *heldGroup, of *stream.Consumer, ids []stream.ID) {
	m.t.Helper()
	from := m.id()
	ids = slices.DeleteFunc(slices.Clone(ids), func(id stream.ID) bool { return id.Less(from) })
	g.EachPending(from, of, func(p stream.Pending) bool {
		if len(ids) == 0 || !same(p, ids[0], held.pending[ids[0]]) {
			m.t.Fatalf("from %v: got %+v, want the first of %v", from, p, ids)
		}
		ids = ids[1:]
		return true
	})
	if len(ids) > 0 {
		m.t.Fatalf("from %v: %v are missing", from, ids)
	}
}

// newStore returns the store of a stream with one entry.
func newStore() *collectiontest.Store {
	store := collectiontest.New()
	s := stream.Open(store)
	s.Add(stream.ID{Ms: 1}, [][]byte{[]byte("field"), []byte("value")})
	s.Save()
	return store
}

func TestGroups(t *testing.T) {
	for _, seed := range require.Seeds(t, 3) {
		m := &groupModel{rand.New(rand.NewPCG(seed, 0)), t, newStore(), map[string]*heldGroup{}}
		most := 0
		for i := range 4000 {
			m.step(i/1000%2 == 0)
			if i%100 == 99 {
				m.check()
			}
			most = max(most, m.store.SubkeyCount())
		}
		if most < 1000 {
			t.Errorf("there were never more than %d subkeys", most)
		}
	}
}

// What a delivery and an acknowledgement write does not depend on how much is pending.
func TestGroupCosts(t *testing.T) {
	for _, test := range []struct{ pending, subkeys, bytes int }{{10, 1, 150}, {100_000, 3, 500}} {
		store := newStore()
		do := func(change func(g *stream.Group, c *stream.Consumer)) {
			s := stream.Open(store)
			g := s.Group([]byte("group"))
			if g == nil {
				g = s.CreateGroup([]byte("group"), stream.ID{}, 0)
			}
			c := g.Consumer([]byte("consumer"))
			if c == nil {
				c = g.CreateConsumer([]byte("consumer"), 1)
			}
			change(g, c)
			s.Save()
		}
		entry := func(c *stream.Consumer, n int) stream.Pending {
			id := stream.ID{Ms: uint64(1_800_000_000_000 + n)}
			return stream.Pending{ID: id, Consumer: c, DeliveredAt: int64(id.Ms) + 10, Deliveries: 1}
		}
		do(func(g *stream.Group, c *stream.Consumer) {
			for i := range test.pending {
				g.SetPending(entry(c, i))
			}
		})
		for name, change := range map[string]func(g *stream.Group, c *stream.Consumer){
			"deliver":     func(g *stream.Group, c *stream.Consumer) { g.SetPending(entry(c, test.pending)) },
			"acknowledge": func(g *stream.Group, c *stream.Consumer) { g.DeletePending(entry(c, 5).ID) },
		} {
			store.Writes, store.Bytes = 0, 0
			if do(change); store.Writes > 1+test.subkeys || store.Bytes > test.bytes {
				t.Errorf("%s with %d pending entries: got %d writes and %d bytes, want at most %d and %d",
					name, test.pending, store.Writes, store.Bytes, 1+test.subkeys, test.bytes)
			}
			t.Logf("%s with %d pending entries: %d writes of %d bytes", name, test.pending, store.Writes, store.Bytes)
		}
	}
}

// The subkeys of consumers are found by their numbers, some of which end with the highest byte.
func TestPendingEntriesOfManyConsumers(t *testing.T) {
	store := newStore()
	s := stream.Open(store)
	g := s.CreateGroup([]byte("g"), stream.ID{}, 0)
	var last *stream.Consumer
	for i := range 255 {
		last = g.CreateConsumer(fmt.Appendf(nil, "consumer %d", i), 1)
	}
	const entries = 500
	for i := range entries {
		g.SetPending(stream.Pending{ID: stream.ID{Ms: uint64(1 + i)}, Consumer: last, DeliveredAt: 1, Deliveries: 1})
	}
	s.Save()

	s = stream.Open(store)
	g = s.Group([]byte("g"))
	last = g.Consumer([]byte("consumer 254"))
	found := 0
	g.EachPending(stream.ID{}, last, func(stream.Pending) bool { found++; return true })
	if found != entries {
		t.Errorf("the consumer has %d pending entries, want %d", found, entries)
	}
	if got := g.DeleteConsumer(last); got != entries || g.PendingCount() != 0 {
		t.Errorf("deleted with %d pending entries, %d are left", got, g.PendingCount())
	}
	s.Save()
}
