package kv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// mirror is what a reader of changes makes of them.
type mirror struct {
	t    *testing.T
	next katakv.Index
	keys map[modelKey]cdc.KeyChange
	log  []string
	// dumped counts, by type, the dumps that were compared.
	dumped map[command.Type]int
}

// read applies the changes since the last call.
func (m *mirror) read(s *kv.ShardState, e engine.Engine, ask cdc.Query) {
	m.t.Helper()
	for m.next <= s.Meta().Applied {
		ask.Shard, ask.From = s.Shard(), m.next
		reply := read(s, e, ask.Operation())
		page, err := cdc.DecodePage(&reply)
		if err != nil || !page.Kept || page.Next <= m.next {
			m.t.Fatalf("read from %d: %v, %+v, %v", m.next, text(reply), page, err)
		}
		m.next = page.Next
		for rest := page.Changes; len(rest) > 0; {
			var c cdc.KeyChange
			if c, rest, err = rest.Next(); err != nil {
				m.t.Fatal(err)
			}
			m.apply(&c)
		}
	}
}

func (m *mirror) apply(c *cdc.KeyChange) {
	key := modelKey{c.Database, string(c.Key)}
	switch c.Effect {
	case cdc.KeySet:
		m.keys[key] = *c
	case cdc.KeysFlushed:
		for k := range m.keys {
			if k.database == c.Database && c.Slots.Contains(slot.In(k.database, []byte(k.key))) {
				delete(m.keys, k)
			}
		}
	default:
		delete(m.keys, key)
	}
	m.log = append(m.log, fmt.Sprint([...]string{"", "set", "deleted", "expired", "flushed", "split"}[c.Effect], " ", string(c.Key)))
}

// check compares the mirror with what commands find.
func (m *mirror) check(s *kv.ShardState, e engine.Engine, keys []string) {
	m.t.Helper()
	for _, database := range []uint8{0, 3, slot.Single} {
		for _, key := range keys {
			got, told := m.keys[modelKey{database, key}]
			reply := read(s, e, in(database, kata.Describe([]byte(key))))
			want, found, err := kata.DecodeDescription(&reply)
			if err != nil {
				m.t.Fatal(err)
			}
			if !found && told && got.ExpireAt != 0 && got.ExpireAt <= s.Meta().Time {
				continue // the entry that deletes it is still to come
			}
			if found != told || found && (want.Revision != got.Revision || want.Type != got.Type || want.Elements != got.Size || want.ExpireAt != got.ExpireAt) {
				m.t.Fatalf("%q in %d: the changes tell %v, %+v; there is %v, %+v", key, database, told, got, found, want)
			}
			if value := read(s, e, in(database, get(key))); got.HasValue && string(got.Value) != string(value.Bulk) {
				m.t.Fatalf("%q in %d: the changes tell %q, there is %q", key, database, got.Value, value.Bulk)
			}
			if got.Dump == nil {
				continue
			}
			m.dumped[got.Type]++
			if value := read(s, e, in(database, do("dump", key))); string(got.Dump) != string(value.Bulk) {
				m.t.Fatalf("%q in %d: the changes tell the payload %q, there is %q", key, database, got.Dump, value.Bulk)
			}
		}
	}
}

// TestChangesTellWhatBecameOfKeys executes random commands, and applies the changes that are told to a map.
func TestChangesTellWhatBecameOfKeys(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 5))
	e := engine.NewMemory()
	w, s := kv.NewWriter(e), makeReplica(t, e, 1, every())
	apply(t, w, s, set("before", "x"))
	changeHistory(t, w, s, 1)
	m := &mirror{t: t, next: s.Meta().Applied + 1, keys: map[modelKey]cdc.KeyChange{}, dumped: map[command.Type]int{}}
	keys := []string{"{t}a", "{t}b", "{t}c", "{t}d", "{t}\x00\xff", "{t}"}
	leads, now := kv.NewEvaluator(e, s), int64(noon)
	for round := range 3000 {
		key, other, n := keys[rng.IntN(len(keys))], keys[rng.IntN(len(keys))], fmt.Sprint(rng.IntN(9))
		all := []command.Operation{
			set(key, n), set(key, strings.Repeat(n, 40_000)), do("set", key, n, "px", "50"), do("append", key, n),
			do("setrange", key, "35000", n), incrBy(key, 1), do("del", key), do("del", key, other), do("hset", key, n, strings.Repeat(n, 500)),
			do("hdel", key, n, "1", "2", "3"), do("rpush", key, n, n), do("lpop", key), do("sadd", key, n, "m"), do("srem", key, n, "m"),
			do("zadd", key, n, "m"), do("zrem", key, "m"), do("xadd", key, "*", "f", strings.Repeat(n, 2000)), do("xtrim", key, "maxlen", "1"),
			do("rename", key, other), do("copy", key, other, "replace"), do("pexpire", key, "30"), do("pexpire", key, "-1"), do("persist", key),
			do("lmove", key, other, "left", "right"), do("sunionstore", other, key), do("getdel", key), do("xgroup", "create", key, "g", "$", "mkstream"),
			do("flushdb"), keyspace.FlushRange(slot.All, true), do("kata|set", key, n),
		}
		ops := make([]command.Operation, 1+rng.IntN(3))
		for i := range ops {
			ops[i] = all[rng.IntN(len(all))]
			if strings.HasPrefix(ops[i].Spec.Name, "flush") && rng.IntN(8) > 0 {
				ops[i] = set(key, n)
			}
			ops[i].DB = []uint8{0, 0, 3, slot.Single}[rng.IntN(4)]
			if ops[i].Spec.Name == "flushdb" && ops[i].DB == 0 {
				ops[i].DB = 3
			}
		}
		now += int64(rng.IntN(20))
		data, _ := evaluate(t, leads, s.Meta().Applied+1, now, ops...)
		if len(data) > 0 {
			leads.Proposed(data)
		}
		applyEntry(t, w, s, data)
		leads.Applied(s.Meta().Applied)
		if round%3 == 0 {
			m.read(s, e, cdc.Query{MaxBytes: 1 + rng.IntN(1000), Database: cdc.AllDatabases, Values: true, Dumps: round%2 == 0})
			m.check(s, e, keys)
		}
	}
	for kind := command.TypeString; kind < command.TypeStream; kind++ {
		if m.dumped[kind] < 20 {
			t.Errorf("%d changes of a %v told its payload", m.dumped[kind], kind)
		}
	}
}

// TestElementsThatHaveChanged changes large collections at random. Whoever applies the elements that are told has the same
// collection.
func TestElementsThatHaveChanged(t *testing.T) {
	rng := rand.New(rand.NewPCG(6, 6))
	e := engine.NewMemory()
	w, s := kv.NewWriter(e), makeReplica(t, e, 1, every())
	changeHistory(t, w, s, 1)
	elements := func(database uint8, key string) map[string]string { // each with its value or score, and the type
		all := map[string]string{}
		for _, ask := range []command.Operation{do("hgetall", key), do("smembers", key), do("zrange", key, "0", "-1", "withscores")} {
			reply, step := read(s, e, in(database, ask)), 2
			if ask.Spec.Name == "smembers" {
				step = 1
			}
			for at := 0; at < len(reply.Array); at += step {
				all[string(reply.Array[at].Bulk)] = string(reply.Array[at+step-1].Bulk)
			}
		}
		return all
	}
	copies, partly, now := map[modelKey]map[string]string{}, map[command.Type]int{}, int64(noon)
	for range 600 {
		from := s.Meta().Applied + 1
		ops := make([]command.Operation, 1+rng.IntN(3))
		for i := range ops {
			kind := rng.IntN(3)
			key, other := fmt.Sprint("{t}", kind, rng.IntN(2)), fmt.Sprint("{t}", kind, rng.IntN(2))
			name := strings.Repeat("n", rng.IntN(2)*rng.IntN(90)) + fmt.Sprint(rng.IntN(300))
			many := []string{key}
			for n := range 1 + 150*rng.IntN(2) {
				many = append(many, fmt.Sprint(n), fmt.Sprint(n, name[:len(name)/2]))
			}
			all := [][]command.Operation{
				{do("hset", many...), do("hset", key, name, "v"), do("hdel", key, name, "7"), do("hpexpire", key, "9000", "fields", "1", name)},
				{do("sadd", many...), do("sadd", key, name), do("srem", key, name, "7"), do("spop", key, "9")},
				{do("zadd", many...), do("zincrby", key, "1.5", name), do("zrem", key, name, "7"), do("zremrangebyrank", key, "0", "9")},
			}[kind]
			all = append(all, do("pexpire", key, "9000000"))
			if rng.IntN(20) == 0 {
				all = []command.Operation{do("del", key), do("rename", key, other), do("copy", key, other, "replace"), set(key, "x")}
			}
			ops[i] = in([]uint8{0, 3}[rng.IntN(2)], all[rng.IntN(len(all))])
		}
		now++
		applyAt(t, w, s, now, ops...)
		ask := cdc.Query{Shard: s.Shard(), From: from, MaxBytes: 1 << 20, Database: cdc.AllDatabases, Elements: true}
		reply := read(s, e, ask.Operation())
		page, err := cdc.DecodePage(&reply)
		for rest := page.Changes; len(rest) > 0 && err == nil; {
			var c cdc.KeyChange
			c, rest, err = rest.Next()
			at, want := modelKey{c.Database, string(c.Key)}, elements(c.Database, string(c.Key))
			if !c.HasElements {
				copies[at] = want
				continue
			}
			partly[c.Type]++
			seen := map[string]bool{}
			for _, one := range c.Elements {
				if seen[string(one.Name)] {
					t.Fatalf("%v: %q is told twice after %v", at, one.Name, ops)
				}
				seen[string(one.Name)] = true
				switch {
				case one.Deleted:
					delete(copies[at], string(one.Name))
				case c.Type == command.TypeSet:
					copies[at][string(one.Name)] = string(one.Name)
				default:
					copies[at][string(one.Name)] = string(one.Value)
				}
			}
			if !maps.Equal(copies[at], want) {
				t.Fatalf("%v: got %v, want %v after %v", at, copies[at], want, ops)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []command.Type{command.TypeHash, command.TypeSet, command.TypeSortedSet} {
		if partly[kind] < 20 {
			t.Errorf("%d changes of a %v told which elements had changed", partly[kind], kind)
		}
	}
}

func TestChangesThatAreToldInWords(t *testing.T) {
	e := engine.NewMemory()
	w, s := kv.NewWriter(e), makeReplica(t, e, 1, every())
	changeHistory(t, w, s, 1)
	from := s.Meta().Applied + 1
	applyAt(t, w, s, noon, set("a", "1"), do("set", "b", "1", "px", "5"), do("hset", "h", "f", "v"), do("hpexpire", "h", "5", "fields", "1", "f"),
		incrBy("n", 1), incrBy("n", 1), in(slot.Scripts, set("sha", "return 1")))
	applyAt(t, w, s, noon+20_000, do("del", "a"), in(3, set("a", "1")))
	applyAt(t, w, s, noon+60_000, in(3, do("flushdb")), do("rpush", "l", "x"))
	applyEntry(t, w, s, splitAt(9000, s.Meta().Replica).Entry(every()))
	for _, tt := range []struct {
		name string
		ask  cdc.Query
		want []string
	}{
		{"all", cdc.Query{Database: cdc.AllDatabases}, []string{
			"set a", "set b", "set h", "set n", "deleted a", "set a", "expired b", "expired h", "flushed ", "set l", "split ",
		}},
		{"of a prefix", cdc.Query{Database: 0, Prefix: []byte("a")}, []string{"set a", "deleted a", "split "}},
		{"of a database", cdc.Query{Database: 3}, []string{"set a", "flushed ", "split "}},
		{"of a type", cdc.Query{Database: 0, Type: command.TypeList}, []string{"deleted a", "expired b", "expired h", "set l", "split "}},
	} {
		m := &mirror{t: t, next: from, keys: map[modelKey]cdc.KeyChange{}}
		m.read(s, e, tt.ask)
		slices.Sort(m.log)
		slices.Sort(tt.want)
		if !slices.Equal(m.log, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, m.log, tt.want)
		}
	}
}

func TestChangesThatAreNotKept(t *testing.T) {
	e := engine.NewMemory()
	w, s := kv.NewWriter(e), makeReplica(t, e, 1, every())
	kept := func(from katakv.Index) cdc.Page {
		t.Helper()
		ask := cdc.Query{Shard: 1, From: from, Database: cdc.AllDatabases}
		reply := read(s, e, ask.Operation())
		page, err := cdc.DecodePage(&reply)
		if err != nil {
			t.Fatalf("%v, %v", text(reply), err)
		}
		return page
	}
	if kept(0).Kept || kept(1).Kept {
		t.Error("a shard without a history has changes")
	}
	changeHistory(t, w, s, 1)
	end := kept(0)
	if want := s.Meta().Applied + 1; !end.Kept || end.Next != want || end.Slots != slot.All {
		t.Errorf("got %+v, want the end at %d", end, want)
	}
	apply(t, w, s, set("a", "1"))
	if page := kept(end.Next); !page.Kept || page.Next != end.Next+1 || len(page.Changes) == 0 {
		t.Errorf("got %+v, want one change", page)
	}
	changeHistory(t, w, s, end.Next+1)
	if kept(end.Next).Kept {
		t.Error("a change that was trimmed is still there")
	}
}

func FuzzKeyChanges(f *testing.F) {
	var all cdc.KeyChanges
	for _, c := range []cdc.KeyChange{
		{Effect: cdc.KeySet, Index: 300, Key: []byte("k"), Revision: 9, Type: command.TypeString, Value: []byte("v"), HasValue: true},
		{
			Effect: cdc.KeySet, Key: []byte("k"), Type: command.TypeHash, HasElements: true,
			Elements: []cdc.ElementChange{{Name: []byte("f"), Value: []byte("v"), ExpireAt: 7}, {Name: []byte("g"), Deleted: true}},
		},
		{Effect: cdc.KeySet, Key: []byte("k"), Type: command.TypeSet, Dump: []byte("d")},
		{Effect: cdc.KeyDeleted, Database: 3, Key: []byte("k")},
		{Effect: cdc.KeysFlushed, Slots: slot.All},
		{Effect: cdc.ShardSplit, Child: 7},
	} {
		f.Add([]byte(all.Append(&c)))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		c, rest, err := cdc.KeyChanges(data).Next()
		if err != nil {
			return
		}
		again, left, err := cdc.KeyChanges(nil).Append(&c).Next()
		if err != nil || len(left) > 0 || fmt.Sprint(again) != fmt.Sprint(c) || len(rest) >= len(data) {
			t.Errorf("read %+v, written and read again as %+v, %v", c, again, err)
		}
	})
}
