package kv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/testbed/require"
)

// custom returns a command that no client knows.
func custom(exec func(command.Tx) command.Reply) command.Operation {
	spec := &command.Spec{
		Name: "custom", Arity: -2, Flags: command.SpecWrite, FirstKey: 1, LastKey: 1, Step: 1,
		Exec: func(tx command.Tx, _ [][]byte) command.Reply { return exec(tx) },
	}
	return command.Operation{Spec: spec, Args: [][]byte{[]byte("custom"), []byte("{t}")}}
}

// gathered is what a key holds by the model.
type gathered struct {
	of       command.Type
	elements *collectiontest.Store // of a collection
	value    string
	expireAt int64
}

type gatheredKeys map[string]gathered

func (g gatheredKeys) clone() gatheredKeys {
	c := maps.Clone(g)
	for key, held := range c {
		if held.elements != nil {
			held.elements = held.elements.Clone()
			c[key] = held
		}
	}
	return c
}

// gatherer runs random commands on collections beside a model.
type gatherer struct {
	t   *testing.T
	rng *rand.Rand
	// keys is the model, and now the time that it is.
	keys gatheredKeys
	now  int64
	// log is what the commands in hand did.
	log []string
}

var gatheredNames = []string{"{t}a", "{t}b", "{t}c", "other"}

func (g *gatherer) record(format string, args ...any) {
	g.log = append(g.log, fmt.Sprintf(format, args...))
}

func (g *gatherer) fail(format string, args ...any) {
	g.t.Helper()
	g.t.Fatalf("%s\n%s", strings.Join(g.log, "\n"), fmt.Sprintf(format, args...))
}

// drawSubkey returns names that are often the same, and often lie side by side.
func (g *gatherer) drawSubkey() []byte {
	switch g.rng.IntN(10) {
	case 1:
		return []byte{0xff, 0xff}[:1+g.rng.IntN(2)]
	case 2:
		return []byte(strings.Repeat("\x00", 1+g.rng.IntN(2)))
	}
	return fmt.Appendf(nil, "%d", g.rng.IntN(150))
}

// compare looks at a collection as commands do.
func (g *gatherer) compare(key string, got collection.Store, want *collectiontest.Store) {
	g.t.Helper()
	if got.Size() != want.Size() || string(got.Head()) != string(want.Head()) {
		g.fail("%s: got %d elements and the head %q, want %d and %q", key, got.Size(), got.Head(), want.Size(), want.Head())
	}
	for range g.rng.IntN(4) {
		name := g.drawSubkey()
		value, found := got.Subkey(name)
		if wantValue, there := want.Subkey(name); found != there || string(value) != string(wantValue) {
			g.fail("%s: got %q, %v for part %q, want %q, %v", key, value, found, name, wantValue, there)
		}
	}
	for range g.rng.IntN(3) {
		from, to, limit := g.drawSubkey(), g.drawSubkey(), 1+g.rng.IntN(200)
		if g.rng.IntN(3) == 0 {
			from, to = nil, nil
		}
		up := g.rng.IntN(2) == 0
		walk := func(s collection.Store) (all []string) {
			visit := func(name, value []byte) bool {
				all = append(all, fmt.Sprintf("%q=%q", name, value))
				return len(all) < limit
			}
			if up {
				s.Ascend(from, to, visit)
			} else {
				s.Descend(from, to, visit)
			}
			return all
		}
		if a, b := walk(got), walk(want); !slices.Equal(a, b) {
			g.fail("%s from %q to %q, upwards %v:\ngot  %v\nwant %v", key, from, to, up, a, b)
		}
	}
}

// at returns what a key holds now.
func (g *gatherer) at(key string) gathered {
	held := g.keys[key]
	if held.expireAt != 0 && held.expireAt <= g.now {
		return gathered{}
	}
	return held
}

// change changes a collection in both.
func (g *gatherer) change(tx command.Tx, key string) {
	held := g.at(key)
	if held.of == command.TypeNone {
		held = gathered{of: []command.Type{command.TypeHash, command.TypeList, command.TypeSet, command.TypeStream}[g.rng.IntN(4)], elements: collectiontest.New()}
	}
	s := tx.Collection([]byte(key), held.of)
	g.compare(key, s, held.elements)
	for range 1 + g.rng.IntN(3) {
		many := 1
		if g.rng.IntN(8) == 0 {
			many = 150 // more than are deleted one by one
		}
		for range g.rng.IntN(6) * many {
			name, value := g.drawSubkey(), fmt.Appendf(nil, "%d", g.rng.IntN(1000))
			if g.rng.IntN(3) > 0 {
				s.SetSubkey(name, value)
				held.elements.SetSubkey(name, value)
			} else {
				s.DeleteSubkey(name)
				held.elements.DeleteSubkey(name)
			}
		}
		size, head := g.rng.IntN(6), fmt.Appendf(nil, "head %d", g.rng.IntN(1000))
		if size == 0 && (held.of != command.TypeStream || g.rng.IntN(2) == 0) {
			head = nil
		}
		s.Set(size, head)
		held.elements.Set(size, head)
		g.record("%s: %d elements, %q and %d parts", key, size, head, held.elements.SubkeyCount())
		g.keys[key] = held
		if head == nil {
			delete(g.keys, key)
			held.expireAt = 0
		}
		g.compare(key, s, held.elements)
	}
}

// step does one thing to the store and to the model.
func (g *gatherer) step(tx command.Tx) {
	key := gatheredNames[g.rng.IntN(len(gatheredNames))]
	held := g.at(key)
	v := tx.Find([]byte(key))
	if v.Type != held.of || v.ExpireAt != held.expireAt || held.elements != nil && v.Size != held.elements.Size() {
		g.fail("%s is %+v, want %+v", key, v, held)
	}
	switch action := g.rng.IntN(14); {
	case held.of == command.TypeNone && action < 3:
		tx.Set([]byte(key), []byte("string"), 0)
		g.keys[key] = gathered{of: command.TypeString, value: "string"}
		g.record("%s: a string", key)
	case held.of == command.TypeString && action < 8, held.of != command.TypeNone && action == 0:
		tx.Delete([]byte(key))
		delete(g.keys, key)
		g.record("%s: deleted", key)
	case held.of != command.TypeNone && action == 1:
		value := strings.Repeat("long ", g.rng.IntN(2)*10_000)
		tx.Set([]byte(key), []byte(value), 0)
		g.keys[key] = gathered{of: command.TypeString, value: value}
		g.record("%s: overwritten", key)
	case held.of != command.TypeNone && action == 2:
		held.expireAt = g.now + int64(g.rng.IntN(300))
		tx.Expire([]byte(key), held.expireAt)
		if g.keys[key] = held; held.expireAt == g.now {
			delete(g.keys, key)
		}
		g.record("%s: expires at %d", key, held.expireAt)
	case held.of != command.TypeNone && action < 5 && strings.HasPrefix(key, "{t}"):
		to := gatheredNames[(slices.Index(gatheredNames, key)+1)%3]
		if action == 3 {
			tx.Copy([]byte(key), []byte(to))
			g.keys[to] = gatheredKeys{to: held}.clone()[to]
			g.record("%s: copied to %s", key, to)
			return
		}
		tx.Move([]byte(key), []byte(to))
		g.keys[to] = held
		delete(g.keys, key)
		g.record("%s: moved to %s", key, to)
	case held.of != command.TypeString:
		g.change(tx, key)
	}
}

// command returns one that does some things, and may be refused for its reply after all.
func (g *gatherer) command() command.Operation {
	refused := g.rng.IntN(6) == 0
	op := custom(func(tx command.Tx) command.Reply {
		before := g.keys.clone()
		tx.Collection([]byte("{t}none"), command.TypeSet) // before it writes anything
		for range 1 + g.rng.IntN(3) {
			g.step(tx)
		}
		if !refused {
			return command.OKReply()
		}
		g.keys = before
		g.record("refused")
		return command.BulkReply(make([]byte, katakv.MaxRememberedReplyBytes))
	})
	if refused {
		op = idempotent(fmt.Sprint(g.rng.Uint64()), 0, op)
	}
	return op
}

func testCollections(t *testing.T, e engine.Engine, seed uint64, steps int) {
	l := newLeaderOf(t, e, 1, every())
	l.evaluator = kv.NewEvaluator(l.engine, l.machine)
	g := &gatherer{t: t, rng: rand.New(rand.NewPCG(seed, 3)), keys: gatheredKeys{}, now: noon}
	type made struct {
		data []byte
		keys gatheredKeys
		now  int64
	}
	var waiting []made
	shown := made{keys: gatheredKeys{}, now: noon}
	for range steps {
		before, time := g.keys.clone(), g.now
		g.now += int64(g.rng.IntN(50))
		for range g.rng.IntN(3) {
			l.stepSearch(g.t, g.now)
		}
		l.evaluator.Begin(l.next, layout.Stamp{Clock: g.now, Time: g.now})
		g.record("entry %d at %d", l.next, g.now)
		for range 1 + g.rng.IntN(4) {
			result, err := l.evaluator.Execute([]command.Operation{g.command()}, kv.Options{})
			replies := result.Replies
			if err != nil {
				g.fail("%v", err)
			}
			if got := text(replies[0]); got != "OK" && !strings.HasPrefix(got, "error too-large") {
				g.fail("got %s", got)
			}
		}
		data, err := l.evaluator.Entry()
		switch {
		case err != nil:
			g.fail("%v", err)
		case data == nil:
			g.now = time
		case g.rng.IntN(10) == 0:
			g.keys, g.now = before, time
			g.record("not proposed")
		default:
			l.evaluator.Proposed(data)
			l.next++
			waiting = append(waiting, made{data, g.keys.clone(), g.now})
		}
		for len(waiting) > 0 && g.rng.IntN(4) > 0 {
			l.apply(t, waiting[0].data)
			shown, waiting = waiting[0], waiting[1:]
		}
		// Who reads sees what is applied.
		reads := &gatherer{t: t, rng: g.rng, keys: shown.keys, now: shown.now, log: append(g.log, "read")}
		op := custom(func(tx command.Tx) command.Reply {
			for _, key := range gatheredNames {
				held := reads.at(key)
				if v := tx.Find([]byte(key)); v.Type != held.of {
					reads.fail("%s is %+v, want %+v", key, v, held)
				}
				if held.elements != nil {
					reads.compare(key, tx.Collection([]byte(key), held.of), held.elements)
				}
			}
			return command.OKReply()
		})
		op.Spec.Flags = command.SpecReadOnly
		if got := text(read(l.machine, l.engine, op)); got != "OK" {
			reads.fail("got %s", got)
		}
	}
	for _, m := range waiting {
		l.apply(t, m.data)
	}
	checkSubkeys(t, l.engine)
	checkMarkers(t, l.engine)
	checkTransfer(t, l)
}

// checkTransfer wants a snapshot to bring the same state to another engine.
func checkTransfer(t *testing.T, l *leader) {
	t.Helper()
	view, target := l.engine.NewSnapshot(), engine.NewMemory()
	makeReplica(t, target, 1, every())
	reader, err := snapshot.NewReader(view, 1)
	if err != nil {
		t.Fatal(err)
	}
	in, err := snapshot.NewInstaller(target, 1, 5, every())
	if err != nil {
		t.Fatal(err)
	}
	for final := false; !final; {
		var data []byte
		if data, final, err = reader.Next(10_000); err == nil {
			err = in.Add(data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := in.Commit(); err != nil {
		t.Fatal(err)
	}
	if got, want := checksumOf(t, target, 1), checksumOf(t, view, 1); got != want {
		t.Errorf("checksums %x and %x", got, want)
	}
	if err := view.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestCollections compares collections with those in memory, while entries wait to be applied, are lost, and requests
// are refused.
func TestCollections(t *testing.T) {
	for _, seed := range require.Seeds(t, 20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { testCollections(t, engine.NewMemory(), seed, 300) })
	}
}

func TestCollectionsOnPebble(t *testing.T) {
	for _, seed := range require.Seeds(t, 2) {
		e := openPebble(t, vfs.NewMem())
		testCollections(t, e, seed, 200)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// onElements returns a command that does something with the set "{t}set".
func onElements(do func(command.Tx, collection.Store) command.Reply) command.Operation {
	return custom(func(tx command.Tx) command.Reply { return do(tx, tx.Collection([]byte("{t}set"), command.TypeSet)) })
}

// fill returns a command that makes so many subkeys.
func fill(subkeys int) command.Operation {
	return onElements(func(_ command.Tx, s collection.Store) command.Reply {
		for i := range subkeys {
			s.SetSubkey(fmt.Appendf(nil, "%07d", i), []byte("value"))
		}
		s.Set(subkeys, nil)
		return command.OKReply()
	})
}

// count is a command that reads all subkeys.
func count() command.Operation {
	op := onElements(func(_ command.Tx, s collection.Store) command.Reply {
		n := 0
		s.Ascend(nil, nil, func(_, _ []byte) bool { n++; return true })
		return command.IntReply(int64(n))
	})
	op.Spec.Flags = command.SpecReadOnly
	return op
}

func TestLargeCollectionGoesAtOnce(t *testing.T) {
	for _, op := range []command.Operation{do("del", "{t}set"), set("{t}set", "v"), do("pexpireat", "{t}set", "1")} {
		l := newLeader(t)
		data, _ := l.propose(t, noon, set("{t}", strings.Repeat("x", 40_000)), fill(100_000))
		l.apply(t, data)
		if data, _ = l.propose(t, noon, op); len(data) > 150 {
			t.Errorf("%s makes an entry of %d bytes", op.Spec.Name, len(data))
		}
		l.apply(t, data)
		checkSubkeys(t, l.engine)
	}
}

// A range of subkeys is deleted one by one or at once, and the others stay.
func TestSubkeysOfARangeAreDeleted(t *testing.T) {
	for _, subkeys := range []int{5, 5000} {
		l := newLeader(t)
		data, _ := l.propose(t, noon, fill(subkeys))
		l.apply(t, data)
		data, _ = l.propose(t, noon, onElements(func(_ command.Tx, s collection.Store) command.Reply {
			s.DeleteSubkeys([]byte("0000001x"), []byte("9"))
			s.Set(2, nil)
			return command.OKReply()
		}))
		if l.apply(t, data); len(data) > 400 {
			t.Errorf("%d parts: an entry of %d bytes", subkeys, len(data))
		}
		if got := text(read(l.machine, l.engine, count())); got != "2" {
			t.Errorf("%d parts: %s are left", subkeys, got)
		}
	}
}

// Who does not know collections must not apply an entry that has one.
func TestCollectionsHaveALevel(t *testing.T) {
	l := newLeader(t)
	plain, _ := l.propose(t, noon, set("k", "v"))
	with, _ := l.propose(t, noon, set("k", "v"), fill(1))
	copied, _ := l.propose(t, noon, do("copy", "{t}set", "{t}copy"))
	if plain[1] != 1 || with[1] != 4 || copied[1] != 4 {
		t.Errorf("got levels %d, %d and %d", plain[1], with[1], copied[1])
	}
}

// A core does not answer what takes long, but whoever has time does.
func TestLongReadsOfCollections(t *testing.T) {
	const subkeys = 10_000
	l := newLeader(t)
	data, _ := l.propose(t, noon, fill(subkeys))
	l.apply(t, data)
	if replies := l.machine.ReadAll(l.engine, []command.Operation{get("k"), count()}, noon, true, 0); kv.TakesTooLong(&replies[0]) || !kv.TakesTooLong(&replies[1]) {
		t.Errorf("beside others: got %s", texts(replies))
	}
	if got := text(read(l.machine, l.engine, count())); got != fmt.Sprint(subkeys) {
		t.Errorf("got %s", got)
	}
}

// gone is a state that has changed after some reads.
type gone struct{ after int }

func (g *gone) StateIsCurrent() bool { g.after--; return g.after >= 0 }

func TestReadsStopWhenTheStateChanges(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, fill(50))
	l.apply(t, data)
	answers := kv.NewAnswers(l.engine)
	answers.Guard(&gone{after: 20})
	seen, op := 0, count()
	op.Spec.Exec = func(tx command.Tx, _ [][]byte) command.Reply {
		s := tx.Collection([]byte("{t}set"), command.TypeSet)
		s.Ascend(nil, nil, func(_, _ []byte) bool { seen++; return true })
		if _, found := s.Subkey([]byte("0000001")); found || s.Size() != 0 {
			t.Error("it goes on reading")
		}
		return command.OKReply()
	}
	if got := text(answers.Read(l.machine, &op)); !strings.HasPrefix(got, "error not-leader") || seen != 19 { // the head was read first
		t.Errorf("got %s, after %d parts", got, seen)
	}
}

// What does not fit an entry is refused, and nothing of it remains.
func TestLargeChangeIsRefused(t *testing.T) {
	l := newLeader(t)
	value := make([]byte, 1<<20)
	data, replies := l.propose(t, noon, set("{t}a", "v"), onElements(func(_ command.Tx, s collection.Store) command.Reply {
		for i := range 66 {
			s.SetSubkey([]byte{byte(i)}, value)
		}
		s.Set(66, nil)
		return command.OKReply()
	}), do("exists", "{t}set", "{t}a"))
	if !strings.HasPrefix(replies, "OK; error too-large: the command changes more than 64 MiB") || !strings.HasSuffix(replies, "; 1; ") || len(data) > 200 {
		t.Errorf("got %s, and an entry of %d bytes", replies, len(data))
	}
}

// A listing tells of a collection what it is.
func TestPagesTellOfCollections(t *testing.T) {
	l := newLeader(t)
	for _, database := range []uint8{0, 3} {
		data, _ := l.propose(t, noon, in(database, fill(7)), in(database, set("{t}text", "v")))
		l.apply(t, data)
		scan := scanOf(database, keyrange.Range{Prefix: []byte("{t}")}, keyrange.Stored)
		_, records := readPage(t, l.machine, l.engine, database, scan)
		told := map[string]string{}
		for _, r := range records {
			told[string(r.Key)] = fmt.Sprintf("%s %d %s", r.Type, r.Size, r.Value)
		}
		if len(told) != 2 || told["{t}set"] != "set 7 " || told["{t}text"] != " 1 v" {
			t.Errorf("database %d: got %v", database, told)
		}
	}
}
