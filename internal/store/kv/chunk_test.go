package kv_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// TestChunks carries collections to another shard, in entries that come twice now and then, over what is there.
func TestChunks(t *testing.T) {
	from, to := newLeader(t), newLeader(t)
	rng := rand.New(rand.NewPCG(1, 1))
	subkeys := map[string]int{"{t}none": 0, "{t}one": 1, "{t}some": 90, "{t}large": 3, "{t}many": 20_000}
	show := func(l *leader) (all string) {
		for _, database := range []uint8{0, 3} {
			for _, key := range slices.Sorted(maps.Keys(subkeys)) {
				op := custom(func(tx command.Tx) command.Reply {
					v := tx.Find([]byte(key))
					s := tx.Collection([]byte(key), command.TypeSortedSet)
					text := fmt.Append(nil, key, v.Type, v.Size, v.ExpireAt, string(s.Head()))
					s.Ascend(nil, nil, func(name, value []byte) bool { text = append(append(text, name...), value...); return true })
					return command.BulkReply(text)
				})
				op.Spec.Flags = command.SpecReadOnly
				all += text(read(l.machine, l.engine, in(database, op)))
			}
		}
		return all
	}
	for _, database := range []uint8{0, 3} {
		for key, n := range subkeys {
			data, _ := from.propose(t, noon, in(database, custom(func(tx command.Tx) command.Reply {
				s := tx.Collection([]byte(key), command.TypeSortedSet)
				for i := range n {
					s.SetSubkey(fmt.Appendf(nil, "part %d", i), []byte(strings.Repeat("v", i%10)))
				}
				s.Set(n+1, []byte("head of "+key))
				return command.OKReply()
			})), in(database, expireAt("{t}some", 1_000_000)))
			from.apply(t, data)
		}
	}
	data, _ := to.propose(t, noon, set("{t}none", "a string"), fill(5), do("rename", "{t}set", "{t}many"), do("copy", "{t}many", "{t}one"), expireAt("{t}one", 100))
	to.apply(t, data)
	write := func(ops ...command.Operation) {
		data, replies := to.propose(t, noon, ops...)
		if strings.Contains(replies, "error") {
			t.Fatal(replies)
		}
		if data != nil {
			to.apply(t, data)
		}
	}
	chunks := 0
	for x, more := logical.NewExport(from.engine, from.machine.Meta()), true; more; {
		var ops []command.Operation
		var err error
		more, err = x.Next(func(k *logical.Exported) bool {
			chunks++
			if len(k.Value) > 200_000 || !k.Collects {
				t.Errorf("a chunk of %d bytes", len(k.Value))
			}
			ops = append(ops, in(k.Database, patch.AddChunk([]byte(string(k.Key)), []byte(string(k.Value)), k.ExpireAt)))
			return rng.IntN(2) == 0
		})
		if err != nil {
			t.Fatal(err)
		}
		if write(ops...); rng.IntN(3) == 0 {
			write(ops...)
		}
		if v := text(read(to.machine, to.engine, do("type", "{t}many"))); v != "zset" && v != "none" && v != "set" {
			t.Errorf("meanwhile: got %s", v)
		}
	}
	if chunks < 15 {
		t.Errorf("got %d chunks", chunks)
	}
	if got, want := show(to), show(from); got != want {
		t.Errorf("got %.2000s\nwant %.2000s", got, want)
	}
	checkSubkeys(t, to.engine)
	checkMarkers(t, to.engine)
}

// A collection of which chunks are missing is not there, and what is written to its key takes its place.
func TestUnfinishedCollection(t *testing.T) {
	l := newLeader(t)
	first := patch.Chunk{Type: command.TypeHash, First: true, Size: 2, Head: []byte("head"), Subkeys: []byte("\x01a\x01b")}
	last := patch.Chunk{Type: command.TypeHash, Last: true, Size: 2, Head: []byte("head"), Subkeys: []byte("\x01c\x01d")}
	begin, end := patch.AddChunk([]byte("{t}set"), first.Append(nil), 0), patch.AddChunk([]byte("{t}set"), last.Append(nil), 0)
	data, replies := l.propose(t, noon, begin, do("exists", "{t}set"), onElements(func(_ command.Tx, s collection.Store) command.Reply {
		s.Set(1, []byte("other"))
		return command.OKReply()
	}), end, do("type", "{t}set"))
	if replies != "OK; 0; OK; OK; set; " {
		t.Errorf("got %s", replies)
	}
	l.apply(t, data)
	checkSubkeys(t, l.engine)
}
