package kv_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// markersIn returns how many expiry markers there are in an engine, by the record's engine key and its time.
func markersIn(t testing.TB, r engine.Reader) map[string]int64 {
	t.Helper()
	markers := map[string]int64{}
	for _, prefix := range []byte{'X', 'x'} {
		err := r.Scan(engine.Span{Start: []byte{prefix}, End: []byte{prefix + 1}}, func(key, _ []byte) bool {
			head := 3
			if prefix == 'X' {
				head = 4
			}
			record := string(prefix-'x'+'k') + string(key[1:head]) + string(key[head+8:])
			if _, twice := markers[record]; twice {
				t.Errorf("%q has two notes of when it expires", record)
			}
			markers[record] = int64(binary.BigEndian.Uint64(key[head:]))
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return markers
}

// checkMarkers wants a marker for each record that expires, and no others.
func checkMarkers(t testing.TB, r engine.Reader) {
	t.Helper()
	markers := markersIn(t, r)
	for _, prefix := range []byte{'K', 'k'} {
		err := r.Scan(engine.Span{Start: []byte{prefix}, End: []byte{prefix + 1}}, func(key, value []byte) bool {
			name := string(key)
			if prefix == 'K' {
				name = string(key[:4]) + string(key[8:]) // without the checksum
			}
			if got, want := markers[name], int64(binary.BigEndian.Uint64(value[2:])); got != want {
				t.Errorf("key %q expires at %d, and the note says %d", key, want, got)
			}
			delete(markers, name)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(markers) > 0 {
		t.Errorf("notes of keys that are gone: %v", markers)
	}
}

// expireAt returns the operation that lets a key expire at noon and so many milliseconds.
func expireAt(key string, after int) command.Operation {
	return do("pexpireat", key, fmt.Sprint(noon+after))
}

// expire makes entries for nothing but what has expired, until nothing is due.
func (l *leader) expire(t testing.TB, now int64) {
	t.Helper()
	for l.expiryDue(t, now) {
		if data, _ := l.propose(t, now); data != nil {
			l.apply(t, data)
		}
	}
}

// What expires is deleted also if its slot was dealt with while the write was on its way, or if the entry that was to delete it
// came to nothing.
func TestEverythingExpiresInTheEnd(t *testing.T) {
	long := strings.Repeat("x", 100_000)
	for name, meanwhile := range map[string]func(*leader){
		"a write on its way": func(l *leader) {
			written, _ := l.propose(t, noon, set("{k}2", long), expireAt("{k}2", 3000))
			deleted, _ := l.propose(t, noon+2000)
			l.apply(t, written)
			l.apply(t, deleted)
		},
		"an entry that raft refused": func(l *leader) {
			if data, _ := evaluate(t, l.evaluator, l.next, noon+2000); data == nil {
				t.Error("nothing is deleted")
			}
		},
		"a new leader": func(l *leader) { l.evaluator = kv.NewEvaluator(l.engine, l.machine) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			data, _ := l.propose(t, noon, set("{k}1", long), expireAt("{k}1", 100), in(3, set("k", "v")), in(3, expireAt("k", 100)))
			l.apply(t, data)
			meanwhile(l)
			l.expire(t, noon+100_000)
			if markers, subkeys := markersIn(t, l.engine), subkeysIn(t, l.engine); len(markers)+len(subkeys) > 0 {
				t.Errorf("there are still notes %v and parts %v", markers, subkeys)
			}
			checkMarkers(t, l.engine)
		})
	}
}

// A place that was looked into rests. What expires there meanwhile moves the shard's time all the same, by which KEYS and DBSIZE go.
func TestTimeGoesOnWhileAPlaceRests(t *testing.T) {
	l := newLeader(t)
	for _, at := range []int{100, 2000} {
		data, _ := l.propose(t, noon+int64(at)-50, set("a", "v"), expireAt("a", at))
		l.apply(t, data)
		l.expire(t, noon+int64(at)+1000)
		if got := l.machine.Meta().Time; got < int64(noon+at) {
			t.Errorf("a key expired at %d, and a second later the shard's time is %d", noon+at, got)
		}
	}
	if len(markersIn(t, l.engine)) == 0 {
		t.Error("nothing rested")
	}
}

// What has expired is counted once, whether it is deleted as such or another value replaces it.
func TestExpiredKeysAreCounted(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, set("a", "v"), expireAt("a", 100), set("b", "v"), expireAt("b", 100), set("c", "v"))
	l.apply(t, data)
	data, _ = l.propose(t, noon+100, set("a", "w"))
	l.apply(t, data)
	l.expire(t, noon+100_000)
	if first, again := l.evaluator.TakeExpired(), l.evaluator.TakeExpired(); first != 2 || again != 0 {
		t.Errorf("got %d and then %d, want 2 and 0", first, again)
	}
}

// A clock that somebody has seen a key expire by stays in the log, although nothing else changes: the key would be there again.
func TestExpiredKeyStaysAway(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, set("k", "v"), expireAt("k", 10), set("other", "v"))
	l.apply(t, data)
	l.expire(t, noon) // and rests then
	if data, replies := l.propose(t, noon+9, get("k"), do("exists", "other")); data != nil || replies != `"v"; 1; ` {
		t.Errorf("before its time: got %s and an entry of %d bytes", replies, len(data))
	}
	data, replies := l.propose(t, noon+10, get("k"))
	if data == nil || replies != "nil; " {
		t.Fatalf("got %s and an entry of %d bytes, want nil and one that holds the time", replies, len(data))
	}
	if _, replies := l.propose(t, noon, get("k"), do("setnx", "k", "w"), do("pttl", "k")); replies != "nil; 1; -1; " {
		t.Errorf("by a clock that is behind: got %s", replies)
	}
	l.apply(t, data)
	if got := text(read(l.machine, l.engine, get("k"))); got != "nil" {
		t.Errorf("after it is applied: got %s", got)
	}
}

// A new leader looks for what expires in many slots, while requests come. Space returns soon all the same, and no entry takes long.
func TestSpaceReturnsUnderLoad(t *testing.T) {
	const keys, patience, most = 3000, 20_000, 200
	l := newLeader(t)
	var ops []command.Operation
	for i := range keys {
		after := 1 + i%1000
		if i%10 > 0 {
			after += 1_000_000
		}
		ops = append(ops, set(fmt.Sprint(i), "v"), expireAt(fmt.Sprint(i), after))
	}
	data, _ := evaluate(t, l.evaluator, l.next, noon, ops...)
	applyEntry(t, l.writer, l.machine, data)
	l.next, l.evaluator = l.next+1, kv.NewEvaluator(l.engine, l.machine)
	left := len(markersIn(t, l.engine))
	for now := int64(noon + 1000); left > keys*9/10; now += 5 {
		if now > noon+patience {
			t.Fatalf("after %d ms there are still %d keys", patience, left-keys*9/10)
		}
		if data, _ := l.propose(t, now, get("other")); data != nil {
			l.apply(t, data)
			before := left
			if left = len(markersIn(t, l.engine)); before-left > most {
				t.Fatalf("an entry deletes %d keys, want %d at most", before-left, most)
			}
		}
	}
	checkMarkers(t, l.engine)
}

// watched counts what is read of markers.
type watched struct {
	engine.Engine
	markers int
	from    int64 // the earliest time from which markers of database 3 were looked for
}

func (w *watched) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	if span.Start[0] == 'X' && len(span.Start) >= 12 && span.Start[3] == 3 {
		w.from = min(w.from, int64(binary.BigEndian.Uint64(span.Start[4:])))
	}
	return w.Engine.Scan(span, func(key, value []byte) bool {
		if key[0] == 'X' || key[0] == 'x' {
			w.markers++
		}
		return visit(key, value)
	})
}

// To find what is due costs no more where many keys expire later, or did before: Pebble remembers deleted keys for a while, and
// would walk over them.
func TestFewMarkersAreRead(t *testing.T) {
	const keys, due = 11_000, 600
	l := newLeader(t)
	var ops []command.Operation
	for i := range keys {
		key := fmt.Sprint(i)
		ops = append(ops, in(3, set(key, "v")), in(3, expireAt(key, 10*(i+1))))
	}
	data, _ := evaluate(t, l.evaluator, l.next, noon, ops...)
	applyEntry(t, l.writer, l.machine, data)
	w := &watched{Engine: l.engine}
	l.next, l.evaluator, l.engine = l.next+1, kv.NewEvaluator(w, l.machine), w
	l.expire(t, noon) // it looks where there are markers
	now := int64(noon)
	for range 10 {
		now += 10_000
		l.expire(t, now)
	}
	before := len(markersIn(t, l.engine))
	w.markers, w.from = 0, math.MaxInt64
	l.expire(t, now+10*due)
	if deleted := before - len(markersIn(t, w.Engine)); deleted != due || w.markers > due+10 || w.from < now {
		t.Errorf("%d keys were deleted; %d notes were read, from %d on; want %d, and about as many notes from %d on",
			deleted, w.markers, w.from-noon, due, now-noon)
	}
}

// A key that is written again stays, although the engine still has the marker of when it was to expire.
func TestKeyWrittenAnewDoesNotExpire(t *testing.T) {
	const later = noon + 40_000
	for name, written := range map[string]int64{
		"before its time, and not applied yet":   noon + 50,
		"in the entry that deletes what expired": later,
	} {
		for _, database := range []uint8{0, 3} {
			l := newLeader(t)
			data, _ := l.propose(t, noon, in(database, set("k", "old")), in(database, expireAt("k", 100)),
				in(database, set("{k}2", "old")), in(database, expireAt("{k}2", 100)))
			l.apply(t, data)
			first, _ := l.propose(t, written, in(database, set("k", "new")))
			second, _ := l.propose(t, later, in(database, set("other", "v")))
			l.apply(t, first)
			l.apply(t, second)
			if got := text(read(l.machine, l.engine, in(database, get("k")))); got != `"new"` {
				t.Errorf("%s, database %d: got %s", name, database, got)
			}
			if markers := markersIn(t, l.engine); len(markers) > 0 {
				t.Errorf("%s, database %d: nothing was deleted: %v", name, database, markers)
			}
		}
	}
}

// SET deletes the old expiry marker, even if the engine lacked it when the leader searched the neighboring slots.
func TestSetDeletesMarkerAfterNeighborWasSearched(t *testing.T) {
	key, neighbor := keyIn(t, 0, 31), keyIn(t, 32, 63)
	for _, applied := range []bool{false, true} {
		l := newLeader(t)
		data, _ := l.propose(t, noon, set(key, "old"))
		l.apply(t, data)
		l.evaluator = kv.NewEvaluator(l.engine, l.machine)
		first, _ := l.propose(t, noon, expireAt(key, 100))
		if applied {
			l.apply(t, first)
			l.evaluator = kv.NewEvaluator(l.engine, l.machine)
		}
		second, _ := l.propose(t, noon, set(neighbor, "v"), set(key, "new"))
		if !applied {
			l.apply(t, first)
		}
		l.apply(t, second)
		if markers := markersIn(t, l.engine); len(markers) > 0 {
			t.Errorf("applied %v: notes are left: %v", applied, markers)
		}
	}
}

// Clients write keys with a short TTL, faster than a sweep with pauses could delete them. Entries have few writes or
// many.
func TestExpiryKeepsPaceWithWrites(t *testing.T) {
	const keysPerMilli, ttlMillis, millis = 50, 100, 5000
	for _, keysPerEntry := range []int{keysPerMilli, 50 * keysPerMilli} {
		c := &cache{newLeader(t), noon}
		stored := 0
		for written := 0; written < keysPerMilli*millis; written += keysPerEntry {
			ops := make([]command.Operation, keysPerEntry)
			for i := range ops {
				key := fmt.Sprintf("{%d}%d", i%10, written+i)
				ops[i] = do("set", key, "v", "px", fmt.Sprint(ttlMillis))
			}
			c.now = noon + int64(written/keysPerMilli)
			c.do(t, ops...)
			stored += keysPerEntry - c.evaluator.TakeExpired()
		}
		// A sweep that has caught up pauses for a second.
		if most := keysPerMilli * (ttlMillis + 1200); stored > most {
			t.Errorf("with %d keys per entry, %d keys are stored, want at most %d", keysPerEntry, stored, most)
		}
		checkMarkers(t, c.engine)
	}
}
