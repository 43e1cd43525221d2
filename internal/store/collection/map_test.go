package collection_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/testbed/require"
)

// mapModel holds a map to a plain one.
type mapModel struct {
	*rand.Rand
	store *collectiontest.Store
	open  func(collection.Store) *collection.Map
	isSet bool
	names int // how many there may be
	want  map[string]string
	times map[string]int64 // when some of them expire
	// scan is one that goes on between changes: what it has found, and what was there throughout.
	cursor       uint64
	found, stays map[string]bool
	scans        int
}

func newMapModel(seed uint64, isSet bool, names int) *mapModel {
	m := &mapModel{
		Rand: rand.New(rand.NewPCG(seed, uint64(names))), store: collectiontest.New(), open: collection.OpenMap, isSet: isSet, names: names,
		want: map[string]string{}, times: map[string]int64{}, found: map[string]bool{}, stays: map[string]bool{},
	}
	if isSet {
		m.open = collection.OpenSet
	}
	return m
}

// name draws one of a few names: integers, binary and long ones.
func (m *mapModel) name() string {
	n := m.IntN(m.names)
	switch n % 5 {
	case 0:
		return fmt.Sprintf("\x00\xff%d", n)
	case 1:
		return strings.Repeat("long", 16+n%3) + fmt.Sprint(n)
	}
	return strconv.Itoa(n - m.names/2)
}

func (m *mapModel) value() string {
	if m.isSet {
		return ""
	}
	if m.IntN(64) == 0 {
		return strings.Repeat("w", 2000)
	}
	return strings.Repeat("v", m.IntN(40))
}

// step changes something, and checks the answers.
func (m *mapModel) step(t *testing.T, grow bool) {
	t.Helper()
	for m.store.Now++; !m.isSet && m.IntN(4) == 0; m.store.Now++ {
	}
	for name, at := range m.times {
		if at <= m.store.Now {
			m.forget(name)
		}
	}
	c := m.open(m.store)
	for range 1 + m.IntN(3)*m.IntN(3) {
		name := m.name()
		old, there := m.want[name]
		if !m.isSet && there && m.IntN(6) == 0 {
			m.expire(t, c, name)
			continue
		}
		if got, found := c.Get([]byte(name)); found != there || string(got) != old {
			t.Fatalf("%q: got %q, %v; want %q, %v", name, got, found, old, there)
		}
		if m.IntN(40) < 2 != grow {
			value := m.value()
			if added := c.Set([]byte(name), []byte(value)); added == there {
				t.Fatalf("set %q: got added %v, and it was there: %v", name, added, there)
			}
			m.want[name] = value
			delete(m.times, name)
			continue
		}
		if deleted := c.Delete([]byte(name)); deleted != there {
			t.Fatalf("delete %q: got %v, want %v", name, deleted, there)
		}
		m.forget(name)
	}
	c.Save()
}

func (m *mapModel) forget(name string) {
	delete(m.want, name)
	delete(m.stays, name)
	delete(m.times, name)
}

// expire says when a name that is there expires, and gives it another value.
func (m *mapModel) expire(t *testing.T, c *collection.Map, name string) {
	t.Helper()
	if got, found := c.ExpireAt([]byte(name)); got != m.times[name] || !found {
		t.Fatalf("%q expires at %d, %v; want %d", name, got, found, m.times[name])
	}
	at := m.store.Now + int64(m.IntN(1000))
	if m.IntN(4) == 0 {
		at = 0
	}
	c.Expire([]byte(name), at)
	if m.times[name] = at; at == 0 {
		delete(m.times, name)
	} else if at == m.store.Now {
		m.forget(name)
		return
	}
	m.want[name] = m.value()
	c.Replace([]byte(name), []byte(m.want[name]))
}

// purge deletes what has expired, and checks that nothing else is left.
func (m *mapModel) purge(t *testing.T) {
	t.Helper()
	next := collection.NextExpiry(m.store.Head())
	c := m.open(m.store)
	if n := c.Purge(5, 1<<20); (n > 0) != (next != 0 && next <= m.store.Now) {
		t.Fatalf("%d elements have expired, and the first one at %d of %d", n, next, m.store.Now)
	}
	for c.Purge(5, 1<<20) > 0 {
	}
	c.Save()
	next = m.store.Now + 1000
	for _, at := range m.times {
		next = min(next, at)
	}
	if got := collection.NextExpiry(m.store.Head()); len(m.times) == 0 && got != 0 || len(m.times) > 0 && got != next {
		t.Fatalf("the next element expires at %d, want %d", got, next)
	}
	if subkeys := m.store.SubkeyCount(); m.store.Size() != len(m.want) || subkeys > 0 && subkeys != len(m.want)+len(m.times) {
		t.Fatalf("%d elements of %d remain, in %d subkeys", m.store.Size(), len(m.want), subkeys)
	}
}

// check reads everything.
func (m *mapModel) check(t *testing.T) {
	t.Helper()
	c, got := m.open(m.store), map[string]string{}
	c.All(func(name, value []byte) bool {
		got[string(name)] = string(value)
		return true
	})
	if !maps.Equal(got, m.want) || c.Len() != len(m.want) {
		t.Fatalf("got %d elements of %d, want %d: %.200q, want %.200q", len(got), c.Len(), len(m.want), got, m.want)
	}
	name, value, found := c.Random(m.Uint64)
	if want, there := m.want[string(name)]; found != there || string(value) != want || found != (len(m.want) > 0) {
		t.Fatalf("a random element is %q with %q, %v", name, value, found)
	}
}

// scan takes one page, and checks at the end that nothing was missed that stayed.
func (m *mapModel) scan(t *testing.T) {
	t.Helper()
	if m.cursor == 0 {
		clear(m.found)
		m.stays = map[string]bool{}
		for name := range m.want {
			m.stays[name] = true
		}
	}
	c := m.open(m.store)
	m.cursor = c.Scan(m.cursor, 1+m.IntN(20), func(name, value []byte) {
		if want, there := m.want[string(name)]; !there || string(value) != want {
			t.Fatalf("a scan finds %q with %q, want %q, %v", name, value, want, there)
		}
		m.found[string(name)] = true
	})
	if m.cursor > 0 {
		return
	}
	m.scans++
	for name := range m.stays {
		if !m.found[name] {
			t.Fatalf("a scan misses %q", name)
		}
	}
}

// TestMapAgainstPlainMap grows and shrinks maps and sets of three sizes.
func TestMapAgainstPlainMap(t *testing.T) {
	for _, isSet := range []bool{false, true} {
		for _, names := range []int{10, 300, 3000} {
			m := newMapModel(require.Seed(t), isSet, names)
			wasPacked, hadSubkeys := false, false
			metAll := func() bool {
				return m.scans >= 10 && (names <= 100 || hadSubkeys) && (isSet || names != 300 || wasPacked)
			}
			for i := 0; i < 6000 || !metAll() && i < 100_000; i++ {
				m.step(t, i/1500%2 == 0)
				m.scan(t)
				if i%50 == 0 {
					m.check(t)
				}
				if i%100 == 0 {
					m.purge(t)
				}
				wasPacked = wasPacked || hadSubkeys && len(m.want) > 0 && m.store.SubkeyCount() == 0
				hadSubkeys = hadSubkeys || m.store.SubkeyCount() > 0
			}
			m.check(t)
			if !metAll() {
				t.Errorf("%d names: %d scans, had subkeys %v, packed again %v", names, m.scans, hadSubkeys, wasPacked)
			}
		}
	}
}

// TestIntegersPackedAgain has a set of integers shrink until it is packed again. They ascend then, and each is found.
func TestIntegersPackedAgain(t *testing.T) {
	store := collectiontest.New()
	s, left := collection.OpenSet(store), 300
	for i := range left {
		s.Set(strconv.AppendInt(nil, int64(i*7919%1000-500), 10), nil)
	}
	s.Save()
	for ; left > 0; left-- {
		s = collection.OpenSet(store)
		last, ascend := int64(-1000), true
		s.All(func(name, _ []byte) bool {
			n, _ := strconv.ParseInt(string(name), 10, 64)
			ascend, last = ascend && n > last, n
			return true
		})
		if name := fmt.Appendf(nil, "%d", last); s.Len() != left || !s.Has(name) || s.Set(name, nil) || !s.Delete(name) || left < 30 && !ascend {
			t.Fatalf("%d integers are left of %d, in order: %v; the last one is %s", s.Len(), left, ascend, name)
		}
		s.Save()
	}
}

// TestRandomElementsAreFair draws often enough that each element comes about as often as any other.
func TestRandomElementsAreFair(t *testing.T) {
	for _, size := range []int{1, 10, 100, 400} {
		r := rand.New(rand.NewPCG(require.Seed(t), 0))
		s := collection.OpenSet(collectiontest.New())
		for i := range size {
			s.Set(fmt.Appendf(nil, "element %d", i), nil)
		}
		drawn := map[string]int{}
		const each = 200
		for range each * size {
			name, _, _ := s.Random(r.Uint64)
			drawn[string(name)]++
		}
		for name, n := range drawn {
			if n < each/2 || n > each*3/2 { // seven standard deviations
				t.Errorf("of %d elements, %q came %d times, want about %d", size, name, n, each)
			}
		}
		if len(drawn) != size {
			t.Errorf("%d of %d elements were drawn", len(drawn), size)
		}
	}
}

// TestPopsAreFair pops a quarter of the same set again and again, as a leader at feature level 12 does.
func TestPopsAreFair(t *testing.T) {
	const size, rounds = 400, 800
	r, full, popped := rand.New(rand.NewPCG(1, 0)), collectiontest.New(), map[string]float64{}
	s := collection.OpenSet(full)
	for i := range size {
		s.Set(fmt.Append(nil, i), nil)
	}
	s.Save()
	for range rounds {
		store := full.Clone()
		store.Removals = &collection.Budget{}
		for s := collection.OpenSet(store); s.Len() > size*3/4; {
			name, _, _ := s.Random(r.Uint64)
			if popped[string(name)]++; !s.Delete(name) {
				t.Fatalf("drew %q, which is no member", name)
			}
		}
	}
	chiSquared := 0.0
	for i := range size {
		off := popped[fmt.Sprint(i)] - rounds/4
		chiSquared += off * off / (rounds * 3 / 16)
	}
	if chiSquared > size+4*28 { // four standard deviations
		t.Errorf("chi-squared is %.0f, want about %d", chiSquared, size)
	}
}

// TestNamesThatResembleLongOnes has a short name that is what stands for a long one, as far as it can.
func TestNamesThatResembleLongOnes(t *testing.T) {
	store := collectiontest.New()
	s := collection.OpenMap(store)
	long := []byte(strings.Repeat("x", 5000))
	s.Set(long, []byte("v"))
	s.Save()
	var subkey []byte
	store.Ascend(nil, nil, func(name, _ []byte) bool {
		subkey = bytes.Clone(name)
		return true
	})
	for _, name := range [][]byte{subkey, subkey[4:], subkey[5:], long[:64], long[:65], long[:4999]} {
		if s.Has(name) || !s.Set(name, nil) || s.Delete(long[:100]) {
			t.Errorf("%d bytes are taken for another name", len(name))
		}
	}
	if value, _ := s.Get(long); string(value) != "v" || s.Len() != 7 {
		t.Errorf("got %q and %d elements", value, s.Len())
	}
}

// TestEncodings follows Redis 7.2.
func TestEncodings(t *testing.T) {
	numbers := func(n int) (names []string) {
		for i := range n {
			names = append(names, strconv.Itoa(i*7-100))
		}
		return names
	}
	words := func(n int) []string {
		names := numbers(n)
		for i := range names {
			names[i] += "x"
		}
		return names
	}
	long := strings.Repeat("x", 65)
	for _, tt := range []struct {
		isSet bool
		names []string
		want  collection.Encoding
	}{
		{true, numbers(512), collection.Intset},
		{true, numbers(513), collection.Hashtable},
		{true, []string{"1", "01"}, collection.Listpack},
		{true, []string{"9223372036854775808"}, collection.Listpack},
		{true, []string{"-9223372036854775808", "0"}, collection.Intset},
		{true, []string{"1", "-0"}, collection.Listpack},
		{true, slices.Concat(numbers(127), []string{"x"}), collection.Listpack},
		{true, slices.Concat(numbers(128), []string{"x"}), collection.Hashtable},
		{true, words(128), collection.Listpack},
		{true, words(129), collection.Hashtable},
		{true, []string{long[1:]}, collection.Listpack},
		{true, []string{"1", long}, collection.Hashtable},
		{false, numbers(512), collection.Listpack},
		{false, numbers(513), collection.Hashtable},
		{false, []string{long}, collection.Hashtable},
		{false, []string{long[1:]}, collection.Listpack},
	} {
		open := collection.OpenMap
		if tt.isSet {
			open = collection.OpenSet
		}
		m := open(collectiontest.New())
		for _, name := range tt.names {
			m.Set([]byte(name), nil)
		}
		if got := m.Encoding(); got != tt.want {
			t.Errorf("set %v, %d elements, last %.9q: got %v, want %v", tt.isSet, len(tt.names), tt.names[len(tt.names)-1], got, tt.want)
		}
		for _, name := range tt.names[1:] {
			m.Delete([]byte(name))
		}
		if m.Save(); m.Encoding() != tt.want {
			t.Errorf("after deletions: got %v, want %v", m.Encoding(), tt.want)
		}
	}
}

// TestSmallSetsAreInOrder: integers ascend until something else comes.
func TestSmallSetsAreInOrder(t *testing.T) {
	s := collection.OpenSet(collectiontest.New())
	for _, name := range []string{"10", "9", "-5", "100", "9", "x", "1", "a"} {
		s.Set([]byte(name), nil)
	}
	s.Delete([]byte("10"))
	var got []string
	s.All(func(name, _ []byte) bool {
		got = append(got, string(name))
		return true
	})
	if want := "-5 9 100 x 1 a"; strings.Join(got, " ") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestWholeMapIsUnpackedLate changes hashes of 3 KB that were written whole, until they have subkeys.
func TestWholeMapIsUnpackedLate(t *testing.T) {
	const hashes, fields = 200, 30
	changes := 0
	for hash := range hashes {
		store := collectiontest.New()
		m := collection.OpenMap(store)
		for i := range fields {
			m.Set(fmt.Appendf(nil, "field %d", i), fmt.Appendf(nil, "%0100d", hash))
		}
		for m.Save(); store.SubkeyCount() == 0 && changes < 100*hashes; changes++ {
			m = collection.OpenMap(store)
			m.Set([]byte("field 0"), fmt.Appendf(nil, "%0100d", changes))
			m.Save()
		}
		if m.Len() != fields {
			t.Fatalf("got %d fields, want %d", m.Len(), fields)
		}
	}
	if mean := changes / hashes; mean < 10 || mean > 24 {
		t.Errorf("a hash is unpacked after %d changes on average, want about 16", mean)
	}
}
