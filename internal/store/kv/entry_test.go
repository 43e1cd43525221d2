package kv_test

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// leader is a replica that evaluates, with an engine of its own.
type leader struct {
	engine    engine.Engine
	machine   *kv.ShardState
	writer    *kv.Writer
	evaluator *kv.Evaluator
	options   kv.Options   // of propose
	next      katakv.Index // of the next entry
	// searching is the search for expired keys that stepSearch has started, and searched is set once it has run.
	searching *expiry.Search
	searched  bool
}

// newLeader returns one of a shard with all slots.
func newLeader(t testing.TB) *leader {
	t.Helper()
	l := newLeaderOf(t, engine.NewMemory(), 1, every())
	l.evaluator = kv.NewEvaluator(l.engine, l.machine)
	return l
}

// newLeaderOf returns a replica that does not evaluate yet.
func newLeaderOf(t testing.TB, e engine.Engine, shard katakv.ShardID, slots *slot.Range) *leader {
	t.Helper()
	m := makeReplica(t, e, shard, slots)
	return &leader{engine: e, machine: m, writer: kv.NewWriter(e), next: m.Meta().Applied + 1}
}

// propose evaluates an entry that is not applied yet.
func (l *leader) propose(t testing.TB, stamp int64, ops ...command.Operation) (data []byte, replies string) {
	t.Helper()
	data, result := evaluateResult(t, l.evaluator, l.next, stamp, l.options, ops...)
	if data != nil {
		l.evaluator.Proposed(data)
		l.next++
	}
	return data, texts(result.Replies)
}

// search runs the searches for expired keys that are due, unless one of stepSearch is under way.
func (l *leader) search(t testing.TB, now int64) {
	t.Helper()
	err := l.evaluator.Expiry().Search(l.engine, now)
	if err != nil {
		t.Fatal(err)
	}
}

// stepSearch takes one of the three steps of a search for expired keys: its start, its reads, or its end.
func (l *leader) stepSearch(t testing.TB, now int64) {
	t.Helper()
	switch {
	case l.searching == nil:
		l.searching, l.searched = l.evaluator.Expiry().StartSearch(now), false
	case l.searched:
		l.evaluator.Expiry().EndSearch(l.searching)
		l.searching = nil
	default:
		l.searched = true
		err := l.searching.Run(expiry.Readers{Engine: l.engine})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// expiryDue searches, and reports whether the leader then makes an entry without requests.
func (l *leader) expiryDue(t testing.TB, now int64) bool {
	t.Helper()
	for l.searching != nil {
		l.stepSearch(t, now)
	}
	l.search(t, now)
	return l.evaluator.DeletionDue(now)
}

// apply applies an entry that was proposed.
func (l *leader) apply(t testing.TB, data []byte) {
	t.Helper()
	applyEntry(t, l.writer, l.machine, data)
	l.evaluator.Applied(l.machine.Meta().Applied)
}

// headBytes is what an entry takes beside its effects, and recordBytes what a record does beside key and value.
const headBytes, recordBytes = 14, 18

func TestIncrementsAreOneEffect(t *testing.T) {
	l := newLeader(t)
	ops := make([]command.Operation, 64)
	for i := range ops {
		ops[i] = do("incr", "n")
	}
	data, replies := l.propose(t, noon, ops...)
	if effect := 3 + len("k..n") + recordBytes + len("64"); len(data) != headBytes+effect || !strings.HasSuffix(replies, " 64; ") {
		t.Errorf("an entry of %d bytes, want %d: %x; replies %s", len(data), headBytes+effect, data, replies)
	}
	l.apply(t, data)
	if got := text(read(l.machine, l.engine, get("n"))); got != `"64"` {
		t.Errorf("got %s", got)
	}
}

func TestEntryOfNothing(t *testing.T) {
	l := newLeader(t)
	first, _ := l.propose(t, noon, set("k", "v"), idempotent("id", time.Minute, set("once", "1")))
	for _, applied := range []bool{false, true} {
		if applied {
			l.apply(t, first)
		}
		for _, op := range []command.Operation{
			get("k"), do("set", "k", "w", "nx"), do("set", "absent", "w", "xx", "get"), do("setnx", "k", "w"), do("del", "absent"),
			do("getdel", "absent"), do("incr", "k"), do("setrange", "k", "7", ""), do("kata|set", "k", "w", "if", "absent"),
			do("kata|del", "k", "if", "4711-0"), do("append", "k", strings.Repeat("x", katakv.MaxValueBytes)),
			idempotent("id", time.Minute, set("once", "1")), keyspace.CountKeys(7),
		} {
			if data, replies := l.propose(t, noon, op); data != nil {
				t.Errorf("applied %v: %s, which answers %s, makes an entry: %x", applied, op.Spec.FullName(), replies, data)
			}
		}
	}
}

// An entry that was evaluated and not proposed is forgotten.
func TestEntryThatWasNotProposed(t *testing.T) {
	l := newLeader(t)
	evaluate(t, l.evaluator, l.next, noon, set("k", "lost"), idempotent("id", time.Minute, set("n", "7")))
	data, got := l.propose(t, noon, get("k"), idempotent("id", time.Minute, do("incr", "n")))
	if got != "nil; 1; " {
		t.Errorf("got %s", got)
	}
	l.apply(t, data)
}

func TestEntryForOtherSlotsHasNoEffect(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, set("k", "v"))
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, &slot.Range{First: 0, Last: 16000}), kv.NewWriter(e)
	effective, err := w.Apply(m, 11, 1, data)
	if err := w.Commit(); err != nil {
		t.Fatal(err)
	}
	if got := text(read(m, e, get("k"))); effective || err != nil || got != "nil" || m.Meta().Applied != 11 || m.Meta().Clock != 0 {
		t.Errorf("effective %v, %v; k is %s; %+v", effective, err, got, m.Meta())
	}
}

// malformed returns entries that no leader makes.
func malformed(good []byte) map[string][]byte {
	with := func(at int, b ...byte) []byte {
		return append(append(bytes.Clone(good[:at]), b...), good[at+len(b):]...)
	}
	head := good[:headBytes]
	return map[string][]byte{
		"version":          with(0, 9),
		"level":            with(1, byte(katakv.MaxFeatureLevel)+1),
		"flags":            with(2, 0x80),
		"stamp":            with(3, bytes.Repeat([]byte{0xff}, 9)...),
		"slots":            with(10, 7, 0, 3, 0),
		"only a head":      good[:3],
		"head cut short":   good[:headBytes-3],
		"effect cut short": good[:len(good)-1],
		"a byte too many":  append(bytes.Clone(good), 1),
		"unknown effect":   append(bytes.Clone(head), 5, 1, 'k', 0),
		"effect zero":      append(bytes.Clone(head), 0, 1, 'k', 0),
		"no key":           append(bytes.Clone(head), 1, 0, 0),
		"long key":         append(binary.AppendUvarint(append(bytes.Clone(head), 1), 1<<63), 'k'),
		"range backwards":  append(bytes.Clone(head), 3, 1, 'd', 1, 'c'),
	}
}

// effects are those of every kind: puts, deletions of a key and of a range, remembered requests and an audit.
func effects(t testing.TB) (entries [][]byte) {
	l := newLeader(t)
	for _, ops := range [][]command.Operation{
		{set("a", "1"), set("b", strings.Repeat("x", 4<<20))},
		{do("del", "a", "b")},
		{idempotent("id", time.Minute, do("incr", "n")), in(3, set("a", "1"))},
		{do("beginaudit", "1")},
	} {
		data, _ := l.propose(t, noon, ops...)
		l.apply(t, data)
		entries = append(entries, data)
	}
	return entries
}

func TestMalformedEntryStops(t *testing.T) {
	good, _ := newLeader(t).propose(t, noon, set("a", "1"), set("b", "2"))
	for name, data := range malformed(good) {
		e := engine.NewMemory()
		m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
		if _, err := w.Apply(m, 11, 1, data); err == nil {
			t.Errorf("%s: no error", name)
		}
		if m.Meta().Applied != 10 {
			t.Errorf("%s: applied %d", name, m.Meta().Applied)
		}
		if err := w.Commit(); err == nil {
			t.Errorf("%s: committed half an entry", name)
		}
		if got := text(read(m, e, get("a"))); got != "nil" {
			t.Errorf("%s: a is %s", name, got)
		}
	}
}

func FuzzApply(f *testing.F) {
	for _, data := range effects(f) {
		if len(data) < 1<<10 {
			f.Add(data)
		}
	}
	good, _ := newLeader(f).propose(f, noon, set("a", "1"))
	for _, data := range malformed(good) {
		f.Add(data)
	}
	f.Add(splitAt(9000, 11).Entry(every()))
	f.Add(history.ControlEntry(every(), 1, 1))
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 0 && data[0] < 3 {
			return // see package commandlog
		}
		e := engine.NewMemory()
		m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
		effective, err := w.Apply(m, 11, 1, data)
		if (err == nil) != (m.Meta().Applied == 11) || (err != nil && effective) || (w.Commit() == nil) != (err == nil) {
			t.Fatalf("applied %d, effective %v, %v", m.Meta().Applied, effective, err)
		}
	})
}
