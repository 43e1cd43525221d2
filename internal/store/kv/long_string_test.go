package kv_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// subkeysIn returns how many chunks each long string has in an engine, by slot and creation.
func subkeysIn(t testing.TB, r engine.Reader) map[string]int {
	t.Helper()
	subkeys := map[string]int{}
	for prefix, creation := range map[byte]int{'C': 4, 'c': 3} {
		err := r.Scan(engine.Span{Start: []byte{prefix}, End: []byte{prefix + 1}}, func(key, _ []byte) bool {
			subkeys[string(key[1:3])+string(key[creation:creation+8])]++
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return subkeys
}

// checkSubkeys wants the chunks of strings that are there, and no others.
func checkSubkeys(t testing.TB, r engine.Reader) {
	t.Helper()
	subkeys := subkeysIn(t, r)
	for _, prefix := range []byte{'K', 'k'} {
		err := r.Scan(engine.Span{Start: []byte{prefix}, End: []byte{prefix + 1}}, func(key, value []byte) bool {
			if value[0]&0xf == 0 {
				return true
			}
			if value[0]&0xf > 1 {
				creation := string(key[1:3]) + string(value[18:26])
				if value[30] == 0 && subkeys[creation] > 0 || subkeys[creation] > int(value[30]) && value[30] <= 100 {
					t.Errorf("key %x has %d parts, and %d were written", key, subkeys[creation], value[30])
				}
				delete(subkeys, creation)
				return true
			}
			size, name := binary.BigEndian.Uint64(value[18:]), string(key[1:3])+string(value[26:34])
			if paged := len(value) > 34; paged {
				checkPages(t, r, key, value)
			} else if want := int((size + 32<<10 - 1) / (32 << 10)); subkeys[name] != want {
				t.Errorf("key %x of %d bytes has %d parts, want %d", key, size, subkeys[name], want)
			}
			delete(subkeys, name)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(subkeys) > 0 {
		t.Errorf("parts of strings that are gone: %x", subkeys)
	}
}

// checkPages wants a paged string to have as many pages as its record says, and no chunk beyond its chunked bytes.
func checkPages(t testing.TB, r engine.Reader, key, value []byte) {
	t.Helper()
	record, err := layout.DecodeRecord(value)
	if err != nil {
		t.Fatal(err)
	}
	of, pages := record.ValueID(layout.DatabaseOf(key), layout.SlotOf(key)), 0
	span := engine.Span{Start: of.ChunkKey(nil, int(record.Chunks())), End: of.Span().End}
	err = r.Scan(span, func(subkey, _ []byte) bool {
		pages++
		if string(subkey) < string(of.PageKey(nil, 0)) || layout.PageNumber(subkey)*layout.PageBytes >= record.Size {
			t.Errorf("key %x has the stray subkey %x", key, subkey)
		}
		return true
	})
	if err != nil || min(pages, layout.ManySubkeys) != int(record.Written) {
		t.Errorf("key %x has %d pages, and its record says %d; error %v", key, pages, record.Written, err)
	}
}

// A change of a long string costs the page that it concerns.
func TestAppendingIsCheap(t *testing.T) {
	const size, appended = 8 << 20, 1000
	l := newLeader(t)
	data, _ := l.propose(t, noon, set("k", strings.Repeat("x", size)))
	l.apply(t, data)
	total := 0
	var proposed [][]byte
	for i := range appended {
		data, replies := l.propose(t, noon, do("append", "k", "y"))
		if want := fmt.Sprintf("%d; ", size+i+1); replies != want {
			t.Fatalf("got %s, want %s", replies, want)
		}
		total += len(data)
		if proposed = append(proposed, data); len(proposed) == 10 {
			for _, data := range proposed {
				l.apply(t, data)
			}
			proposed = nil
		}
	}
	if total > appended*layout.PageBytes {
		t.Errorf("%d bytes appended one by one made entries of %d bytes", appended, total)
	}
	if got, want := text(read(l.machine, l.engine, get("k"))), quoted(strings.Repeat("x", size)+strings.Repeat("y", appended)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	checkSubkeys(t, l.engine)
}

// Nothing is left of a long string that was overwritten or deleted, wherever it was then: in the engine, in an entry that is not
// applied yet, or in the same entry.
func TestChunksAreDeletedWithTheirString(t *testing.T) {
	for _, size := range []int{32<<10 + 1, 100_000, 5 << 20} { // a few chunks are deleted one by one, many as a range
		for _, op := range []command.Operation{
			do("del", "k"), do("getdel", "k"), do("kata|del", "k"), set("k", "short"), do("getset", "k", "short"), do("mset", "k", "a", "k", "b"),
			set("k", strings.Repeat("y", 40_000)),
		} {
			for _, where := range []string{"engine", "earlier entry", "same entry", "same request"} {
				t.Run(fmt.Sprintf("%d bytes/%s/%s", size, op.Spec.FullName(), where), func(t *testing.T) {
					l := newLeader(t)
					write := []command.Operation{set("k", strings.Repeat("x", size)), do("append", "k", "x"), set("other", strings.Repeat("z", 40_000))}
					if where == "same request" {
						data, _ := l.propose(t, noon, append(write, op)...)
						l.apply(t, data)
					} else {
						proposeApart(t, l, write, op, where)
					}
					checkSubkeys(t, l.engine)
					if got := text(read(l.machine, l.engine, do("strlen", "other"))); got != "40000" {
						t.Errorf("another string: got %s", got)
					}
				})
			}
		}
	}
}

// proposeApart executes writes, and op in another request.
func proposeApart(t *testing.T, l *leader, writes []command.Operation, op command.Operation, where string) {
	t.Helper()
	l.evaluator.Begin(l.next, layout.Stamp{Clock: noon, Time: noon})
	execute := func(ops ...command.Operation) {
		if _, err := l.evaluator.Execute(ops, kv.Options{}); err != nil {
			t.Fatal(err)
		}
	}
	finish := func() []byte {
		data, err := l.evaluator.Entry()
		if err != nil {
			t.Fatal(err)
		}
		l.evaluator.Proposed(data)
		l.next++
		return data
	}
	execute(writes...)
	if where == "same entry" {
		execute(op)
		l.apply(t, finish())
		return
	}
	first := finish()
	if where == "engine" {
		l.apply(t, first)
	}
	second, _ := l.propose(t, noon, op)
	if where != "engine" {
		l.apply(t, first)
	}
	l.apply(t, second)
}

// A refused command writes nothing of what it was to change.
func TestRefusedCommandWritesNothing(t *testing.T) {
	l := newLeader(t)
	long := strings.Repeat("x", katakv.MaxRememberedReplyBytes+1)
	data, _ := l.propose(t, noon, set("k", long))
	l.apply(t, data)
	for _, op := range []command.Operation{do("getdel", "k"), do("getset", "k", "v"), do("set", "k", "v", "get")} {
		id := op.Spec.FullName()
		_, first := l.propose(t, noon, idempotent(id, 0, op))
		again, second := l.propose(t, noon, idempotent(id, 0, op), do("strlen", "k"))
		if !strings.HasPrefix(first, "error too-large") || second != first+fmt.Sprint(len(long))+"; " || again != nil {
			t.Errorf("%s: got %s, then %s and an entry of %d bytes", id, first, second, len(again))
		}
	}
}

// A reply for which there is no room ends the request there: the command is to be sent again, with those behind it.
func TestCommandWithoutCapacityWritesNothing(t *testing.T) {
	l := newLeader(t)
	long := strings.Repeat("x", katakv.MaxReplyBytes/2+1)
	data, _ := l.propose(t, noon, set("a", long), set("b", long))
	l.apply(t, data)
	data, replies := l.propose(t, noon, do("getdel", "a"), do("getdel", "b"), set("c", "1"))
	if want := quoted(long) + "; "; replies != want {
		t.Errorf("got %s, want %s", replies, want)
	}
	l.apply(t, data)
	if got := text(read(l.machine, l.engine, do("exists", "a", "b", "c"))); got != "1" {
		t.Errorf("%s keys are there", got)
	}
	checkSubkeys(t, l.engine)
}
