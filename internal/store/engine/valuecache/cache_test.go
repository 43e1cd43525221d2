package valuecache_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/valuecache"
)

// TestNobodySeesAnOldValue lets readers run beside writers that count up, delete and clear. What a reader sees must be no older than
// what the last write had made when the read began.
func TestNobodySeesAnOldValue(t *testing.T) {
	for _, size := range []int64{0, 20 << 10, 1 << 20} {
		t.Run(fmt.Sprint(size), func(t *testing.T) { raceReaders(t, size) })
	}
}

const racedKeys, writers = 64, 2

// raced is an engine of counters behind a cache.
type raced struct {
	cache *valuecache.Cache
	// held is what the engine holds, and done the least that a reader may see. Odd numbers are no value: the key is absent.
	held, done [racedKeys]atomic.Uint64
	found      atomic.Int64
}

func racedKey(i int) []byte { return fmt.Appendf(nil, "k%07d", i) }

func raceReaders(t *testing.T, size int64) {
	r := &raced{cache: valuecache.New(size)}
	var writing, reading sync.WaitGroup
	var over atomic.Bool
	for w := range writers {
		writing.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(w), 1))
			for range 10_000 {
				r.write(rng, rng.IntN(racedKeys/writers)*writers+w)
			}
		})
	}
	for i := range 4 {
		reading.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(i), 2))
			for !over.Load() {
				r.read(t, rng, rng.IntN(racedKeys))
				runtime.Gosched()
			}
		})
	}
	writing.Wait()
	over.Store(true)
	reading.Wait()
	for i := range 2 * racedKeys { // on a busy machine, the readers may hardly have begun
		r.read(t, rand.New(rand.NewPCG(3, 3)), i%racedKeys)
	}
	if size > 0 && r.found.Load() == 0 {
		t.Error("nothing was ever found in the cache")
	}
}

func (r *raced) write(rng *rand.Rand, i int) {
	n := r.held[i].Load()
	switch rng.IntN(100) {
	default:
		n = n/2*2 + 2
		r.held[i].Store(n)
		r.cache.Set(racedKey(i), binary.BigEndian.AppendUint64(nil, n), rng.IntN(2) == 0)
	case 0, 1, 2, 3:
		n = n/2*2 + 1
		r.held[i].Store(n)
		r.cache.Delete(racedKey(i))
	case 4:
		n = n/2*2 + 1
		r.held[i].Store(n)
		r.cache.DeleteRange(engine.Span{Start: racedKey(i), End: racedKey(i + 1)})
	}
	r.done[i].Store(n)
	if rng.IntN(100) == 0 {
		r.cache.Shrink()
	}
	if rng.IntN(4) == 0 {
		runtime.Gosched()
	}
}

func (r *raced) read(t *testing.T, rng *rand.Rand, i int) {
	least := r.done[i].Load()
	if rng.IntN(2) == 0 {
		r.cache.Prefetch([][]byte{racedKey(i), racedKey(i + 1), nil})
	}
	value, place := r.cache.Get(racedKey(i))
	var seen uint64
	if value != nil {
		r.found.Add(1)
		seen = binary.BigEndian.Uint64(value)
	} else if seen = r.held[i].Load(); seen%2 == 0 {
		runtime.Gosched()
		r.cache.Add(place, racedKey(i), binary.BigEndian.AppendUint64(nil, seen))
	}
	if seen < least {
		t.Errorf("key %d: saw %d when %d was written", i, seen, least)
	}
}

func add(c *valuecache.Cache, key, value string) {
	_, place := c.Get([]byte(key))
	c.Add(place, []byte(key), []byte(value))
}

func has(c *valuecache.Cache, key string) bool {
	value, _ := c.Get([]byte(key))
	return value != nil
}

func TestShrinkFreesDeletedValues(t *testing.T) {
	const keys, kept, valueBytes = 1000, 100, 2000
	c := valuecache.New(4 << 30)
	empty := c.Stats().Bytes
	for i := range keys {
		if add(c, fmt.Sprint("key", i), string(make([]byte, valueBytes))); i >= kept {
			c.Delete(fmt.Append(nil, "key", i))
		}
	}
	c.Shrink()
	if got := c.Stats().Bytes - empty; got > 2*kept*valueBytes {
		t.Errorf("%d values of %d bytes take %d", kept, valueBytes, got)
	}
	for i := range keys {
		if got := has(c, fmt.Sprint("key", i)); got != (i < kept) {
			t.Fatalf("key %d is cached: %t", i, got)
		}
	}
}

func TestCacheKeepsWhatIsRead(t *testing.T) {
	const size, valueBytes = 1 << 20, 150
	c := valuecache.New(size)
	value := string(make([]byte, valueBytes))
	for i := range 1000 {
		add(c, fmt.Sprint("often", i), value)
	}
	for i := range 100_000 {
		has(c, fmt.Sprint("often", i%1000))
		add(c, fmt.Sprint("once", i), value)
	}
	often, once := 0, 0
	for i := range 1000 {
		if has(c, fmt.Sprint("often", i)) {
			often++
		}
	}
	for i := range 100_000 {
		if has(c, fmt.Sprint("once", i)) {
			once++
		}
	}
	t.Logf("%d of 1000 that are read often, %d of those read once", often, once)
	if often < 900 {
		t.Errorf("%d of 1000 that are read often are left", often)
	}
	if most := size / valueBytes; often+once > most || often+once < most/2 {
		t.Errorf("%d values of %d bytes in %d", often+once, valueBytes, size)
	}
}

// TestReadingAheadIsNoSecondRead: else values that are read once would displace those that are read often.
func TestReadingAheadIsNoSecondRead(t *testing.T) {
	c, key := valuecache.New(1<<20), []byte("key")
	before, place := c.Peek(key)
	added := c.AddAhead(place, key, []byte("old"))
	after, _ := c.Peek(key)
	if before != nil || !added || string(after) != "old" || !has(c, "key") {
		t.Fatalf("the cache has %q before the value is added, and %q after; added: %v", before, after, added)
	}
	if got := c.Stats(); got.Hits != 0 || got.Misses != 1 {
		t.Errorf("got %+v, want one miss", got)
	}
	_, place = c.Peek(key)
	if c.Set(key, []byte("new"), false); has(c, "key") {
		t.Error("the new value is kept, as if the old one had been read twice")
	}
	added = c.AddAhead(place, key, []byte("old"))
	if added || has(c, "key") {
		t.Error("a value is kept that was read before the key changed")
	}
}

func TestReserve(t *testing.T) {
	const size = 4 << 20
	c := valuecache.New(size)
	for _, reserved := range []int64{0, size / 4, size, 0} {
		c.Reserve(reserved)
		for i := range 2 * size / 1000 {
			add(c, fmt.Sprint(reserved, " ", i), string(make([]byte, 1000)))
		}
		if got, want := c.Stats().Bytes, max(size-reserved, size/4); got > want*21/20 || got < want*9/10 {
			t.Errorf("%d bytes are reserved: the cache takes %d, want about %d", reserved, got, want)
		}
	}
}

func TestCacheValues(t *testing.T) {
	c := valuecache.New(4 << 20)
	for _, n := range []int{0, 1, 7, 8, 1000, 5000} {
		key, value := fmt.Appendf(nil, "%*d", n%13+4, n), bytes.Repeat([]byte("v"), n)
		_, place := c.Get(key)
		if got := c.Add(place, key, value); !bytes.Equal(got, value) || got == nil {
			t.Errorf("%d bytes: added %q", n, got)
		}
		if got, _ := c.Get(key); !bytes.Equal(got, value) || got == nil {
			t.Errorf("%d bytes: got %q", n, got)
		}
	}
	add(c, "large", string(make([]byte, 1<<20)))
	if has(c, "large") {
		t.Error("a value that leaves no capacity for others is kept")
	}
}

func TestCacheFollowsWrites(t *testing.T) {
	c := valuecache.New(1 << 20)
	add(c, "read", "1")
	add(c, "found", "1")
	has(c, "found")
	c.Set([]byte("read"), []byte("2"), false)
	c.Set([]byte("found"), []byte("2"), false)
	c.Set([]byte("led"), []byte("2"), true)
	c.Set([]byte("followed"), []byte("2"), false)
	if has(c, "read") {
		t.Error("a value that nobody has found is kept when it is written over")
	}
	if has(c, "followed") {
		t.Error("a value is kept that nobody will read")
	}
	for _, key := range []string{"found", "led"} {
		if got, _ := c.Get([]byte(key)); string(got) != "2" {
			t.Errorf("got %q of what was written to %q", got, key)
		}
	}
	c.DeleteRange(engine.Span{Start: []byte("a"), End: []byte("b")})
	if !has(c, "found") {
		t.Error("the deletion of other keys has emptied the cache")
	}
	c.DeleteRange(engine.Span{Start: []byte("f"), End: []byte("g")})
	if has(c, "found") {
		t.Error("a deleted range is still there")
	}
}

func TestCacheForgetsDeletedSpans(t *testing.T) {
	c := valuecache.New(4 << 20)
	key := func(span, i int) string { return fmt.Sprintf("%03d-%d", span, i) }
	held := func(span int) (n int) {
		for i := range 20 {
			if has(c, key(span, i)) {
				n++
			}
		}
		return n
	}
	for span := range 200 {
		for i := range 20 {
			add(c, key(span, i), "1")
		}
	}
	remove := func(from, to int) {
		for span := from; span < to; span++ {
			c.DeleteRange(engine.Span{Start: []byte(key(span, 0)), End: []byte(key(span+1, 0))})
		}
	}
	remove(1, 2)
	c.Set([]byte(key(1, 7)), []byte("2"), true)
	if n := held(1); n != 1 {
		t.Errorf("%d keys of a deleted span are left, want the one that was written again", n)
	}
	if n := held(0) + held(2); n != 40 {
		t.Errorf("%d of 40 keys beside a deleted span are left", n)
	}
	remove(3, 199) // more than the cache remembers
	for span := 3; span < 199; span++ {
		if held(span) > 0 {
			t.Fatalf("keys of span %d are left, after the deletion of many", span)
		}
	}
}

func TestSweepFreesMemory(t *testing.T) {
	const size = 32 << 20
	c := valuecache.New(size)
	c.Set([]byte("a"), []byte("small"), true)
	for i := range size / 1500 {
		c.Set(fmt.Appendf(nil, "k%d", i), make([]byte, 1000), true)
	}
	full := heapBytes()
	c.DeleteRange(engine.Span{Start: []byte("k"), End: []byte("l")})
	for c.Sweep() {
	}
	if freed := full - heapBytes(); freed < size/2 {
		t.Errorf("%d bytes were freed of %d", freed, size)
	}
	if !has(c, "a") {
		t.Error("a key of no deleted span is gone")
	}
}

// heapBytes returns how much memory is in use after a collection.
func heapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestLargeValuesWasteNoMemory: whatever the size of the values, most of the cache holds them.
func TestLargeValuesWasteNoMemory(t *testing.T) {
	const size = 4 << 20
	for _, valueBytes := range []int{1000, 9000, 17_000, 33_000, 100_000} {
		c := valuecache.New(size)
		before, held := heapBytes(), 0
		n := 3 * size / valueBytes
		for i := range n {
			c.Set(fmt.Appendf(nil, "k%d", i), make([]byte, valueBytes), true)
		}
		taken := heapBytes() - before
		for i := range n {
			if has(c, fmt.Sprint("k", i)) {
				held += valueBytes
			}
		}
		if share := float64(held) / float64(taken); share < 0.6 || taken > size+size/4 {
			t.Errorf("values of %d bytes: %d bytes of %d hold them, and the cache may take %d", valueBytes, held, taken, size)
		} else {
			t.Logf("values of %d bytes: %.2f of the memory holds them", valueBytes, share)
		}
	}
}

func BenchmarkGet(b *testing.B) {
	c := valuecache.New(64 << 20)
	keys := make([][]byte, 50_000)
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "k00key:%012d", i)
		_, place := c.Get(keys[i])
		c.Add(place, keys[i], make([]byte, 146))
	}
	b.ReportAllocs()
	found := 0
	for i := 0; b.Loop(); i++ {
		if value, _ := c.Get(keys[i*7919%len(keys)]); value != nil {
			found++
		}
	}
	b.ReportMetric(100*float64(found)/float64(b.N), "%found")
}

func TestStats(t *testing.T) {
	c := valuecache.New(1 << 20)
	if got := c.Stats(); got.Hits+got.Misses != 0 || got.Bytes > 1<<10 {
		t.Errorf("an empty cache: got %+v", got)
	}
	_, place := c.Get([]byte("key"))
	c.Add(place, []byte("key"), make([]byte, 1000))
	for range 3 {
		c.Get([]byte("key"))
	}
	if got := c.Stats(); got.Hits != 3 || got.Misses != 1 || got.Bytes < 1000 || got.Bytes > 4<<10 {
		t.Errorf("after 4 reads of a kilobyte: got %+v", got)
	}
}

// TestFewKeysTakeLittleMemory: however large the cache may grow, and however often they are written.
func TestFewKeysTakeLittleMemory(t *testing.T) {
	const keys, entryBytes = 2000, 152
	c, value := valuecache.New(128<<20), make([]byte, 128)
	for round := range 100 {
		value[0] = byte(round)
		for i := range keys {
			c.Set(racedKey(i), value, true)
		}
	}
	if got := c.Stats().Bytes; got > 3*keys*entryBytes {
		t.Errorf("entries of %d bytes take %d", keys*entryBytes, got)
	}
	for i := range keys {
		if got, _ := c.Get(racedKey(i)); !bytes.Equal(got, value) {
			t.Fatalf("key %d has the value %x, want %x", i, got, value)
		}
	}
}

// TestCacheWithCapacityLosesHardlyAnyKey: a full bucket of the hash table drops a key. Just after a bulk load, a read of that
// key costs as much as twenty others.
func TestCacheWithCapacityLosesHardlyAnyKey(t *testing.T) {
	for keys := 40_000; keys < 90_000; keys += 8000 { // the tables double once in between
		c, lost := valuecache.New(32<<20), 0
		rng := rand.New(rand.NewPCG(1, 2))
		all := make([]string, keys)
		for i := range all {
			all[i] = fmt.Sprint("k", rng.Uint64())
			c.Set([]byte(all[i]), []byte("value"), true)
		}
		for _, key := range all {
			if !has(c, key) {
				lost++
			}
		}
		if lost > keys/1000 {
			t.Errorf("%d of %d keys are lost", lost, keys)
		}
	}
}
