package kv_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// TestOperations runs one shard through a script: each line is one entry.
func TestOperations(t *testing.T) {
	const overflow = "error invalid: increment or decrement would overflow"
	const notInteger = "error invalid: value is not an integer or out of range"
	script := []struct {
		ops  []command.Operation
		want string
	}{
		{[]command.Operation{get("a")}, "nil; "},
		{[]command.Operation{set("a", "1")}, "OK; "},
		{[]command.Operation{get("a"), do("strlen", "a"), do("strlen", "no")}, `"1"; 1; 0; `},
		{[]command.Operation{do("set", "a", "2", "nx"), get("a")}, `nil; "1"; `},
		{[]command.Operation{do("set", "a", "2", "nx", "get"), get("a")}, `"1"; "1"; `},
		{[]command.Operation{do("set", "b", "2", "nx"), get("b")}, `OK; "2"; `},
		{[]command.Operation{do("set", "c", "3", "nx", "get"), get("c")}, `nil; "3"; `},
		{[]command.Operation{do("set", "d", "4", "xx"), get("d")}, `nil; nil; `},
		{[]command.Operation{do("set", "d", "4", "xx", "get"), get("d")}, `nil; nil; `},
		{[]command.Operation{do("set", "a", "5", "xx"), get("a")}, `OK; "5"; `},
		{[]command.Operation{do("set", "a", "6", "get"), get("a")}, `"5"; "6"; `},
		{[]command.Operation{do("set", "e", "", "get"), get("e")}, `nil; ""; `},
		{[]command.Operation{do("setnx", "a", "x"), do("setnx", "f", "y")}, "0; 1; "},
		{[]command.Operation{incrBy("n", 5), incrBy("n", -7), get("n")}, `5; -2; "-2"; `},
		{[]command.Operation{set("n", "9223372036854775807"), incrBy("n", 1), get("n")}, "OK; " + overflow + `; "9223372036854775807"; `},
		{[]command.Operation{set("n", "-9223372036854775808"), incrBy("n", -1), incrBy("n", 0)}, "OK; " + overflow + "; -9223372036854775808; "},
		{[]command.Operation{set("n", "-1"), incrBy("n", -9223372036854775808)}, "OK; " + overflow + "; "},
		{[]command.Operation{set("n", " 1"), incrBy("n", 1)}, "OK; " + notInteger + "; "},
		{[]command.Operation{set("n", "+1"), incrBy("n", 1)}, "OK; " + notInteger + "; "},
		{[]command.Operation{set("n", "01"), incrBy("n", 1)}, "OK; " + notInteger + "; "},
		{[]command.Operation{set("n", "-0"), incrBy("n", 1)}, "OK; " + notInteger + "; "},
		{[]command.Operation{set("n", ""), incrBy("n", 1)}, "OK; " + notInteger + "; "},
		{[]command.Operation{set("n", "9223372036854775808"), incrBy("n", 1), set("after", "error")}, "OK; " + notInteger + "; OK; "},
		{[]command.Operation{do("append", "p", "ab"), do("append", "p", "cd"), get("p")}, `2; 4; "abcd"; `},
		{[]command.Operation{do("exists", "a", "a", "zz", "b")}, "3; "},
		{[]command.Operation{do("del", "a", "a", "zz", "b"), do("exists", "a", "b")}, "2; 0; "},
		{[]command.Operation{set("a", "7"), do("del", "a"), get("a"), set("a", "8"), get("a")}, `OK; 1; nil; OK; "8"; `},
		{[]command.Operation{do("mset", "x", "1", "y", "2", "x", "3")}, "OK; "},
		{[]command.Operation{do("mget", "x", "no", "y")}, `["3" nil "2" ]; `},
		{[]command.Operation{set("{t}1", ""), set("{t}2", ""), do("del", "{t}1"), keyspace.CountKeys(slot.Of([]byte("t")))}, "OK; OK; 1; 1; "},
		{[]command.Operation{set("{t}2", ""), set("{t}3", ""), keyspace.CountKeys(slot.Of([]byte("t")))}, "OK; OK; 2; "},
		{[]command.Operation{internode.ChangeMap([]byte("{}"))}, "error invalid: only the meta shard holds the cluster map; "},
	}
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	for i, line := range script {
		if got := texts(apply(t, w, m, line.ops...)); got != line.want {
			t.Errorf("line %d: got %s, want %s", i, got, line.want)
		}
	}
	for _, c := range []struct {
		op   command.Operation
		want string
	}{
		{get("after"), `"error"`},
		{get("absent"), "nil"},
		{do("mget", "x", "absent"), `["3" nil ]`},
		{do("exists", "x", "x"), "2"},
		{do("strlen", "p"), "4"},
		{keyspace.CountKeys(slot.Of([]byte("t"))), "2"},
		{set("x", "y"), "error internal: set is not read-only"},
	} {
		if got := text(read(m, e, c.op)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.op.Spec.FullName(), got, c.want)
		}
	}
}

func TestAppendIsBounded(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	half := strings.Repeat("x", katakv.MaxValueBytes/2)
	got := texts(apply(t, w, m, do("append", "k", half))) + texts(apply(t, w, m, do("append", "k", half))) +
		texts(apply(t, w, m, do("append", "k", "y"), do("strlen", "k")))
	want := "33554432; 67108864; error too-large: string exceeds maximum allowed size; 67108864; "
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOtherSlotsAreRefused(t *testing.T) {
	e := engine.NewMemory()
	mine := slot.Of([]byte("mine"))
	m, w := makeReplica(t, e, 3, &slot.Range{First: mine, Last: mine}), kv.NewWriter(e)
	ops := []command.Operation{
		set("theirs", "x"), set("mine", "x"), do("mget", "mine", "theirs"), get("theirs"), keyspace.CountKeys(mine + 1),
	}
	for i, r := range apply(t, w, m, ops...) {
		refused := r.Kind == command.ReplyError && r.Err.Code == katakv.CodeNotLeader
		if refused != (i != 1) {
			t.Errorf("operation %d: got %s", i, text(r))
		}
	}
	writes := []command.Operation{do("mset", "mine", "x", "theirs", "x")} // part of it would be written: leaders ask before
	if err := m.CheckSlots(writes); err == nil || err.Code != katakv.CodeNotLeader {
		t.Errorf("a write of keys here and elsewhere: got %v", err)
	}
	if got := read(m, e, get("theirs")); got.Kind != command.ReplyError || got.Err.Code != katakv.CodeNotLeader {
		t.Errorf("read: got %s", text(got))
	}
	if got := read(m, e, get("mine")); text(got) != `"x"` {
		t.Errorf("read: got %s", text(got))
	}
}

// TestWriterBatches applies entries of two machines before one commit: nothing is visible before it.
func TestWriterBatches(t *testing.T) {
	e := engine.NewMemory()
	w := kv.NewWriter(e)
	one, two := makeReplica(t, e, 1, &slot.Range{First: 0, Last: 8191}), makeReplica(t, e, 2, &slot.Range{First: 8192, Last: 16383})
	low, high := keyIn(t, 0, 8191), keyIn(t, 8192, 16383)
	for _, m := range []*kv.ShardState{one, two} {
		data, _ := evaluate(t, kv.NewEvaluator(e, m), 12, 0, set(low, "x"), set(high, "y")) // one of them is refused
		for _, data := range [][]byte{nil, data} {
			if _, err := w.Apply(m, m.Meta().Applied+1, 4, data); err != nil {
				t.Fatal(err)
			}
		}
	}
	cs := &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}, AutoLeave: new(true)}
	if err := w.ApplyConf(one, 13, 4, cs, 9); err != nil {
		t.Fatal(err)
	}
	if meta, err := layout.ReadMeta(e, 1); err != nil || meta.Applied != 10 {
		t.Fatalf("before the commit: %+v, %v", meta, err)
	}
	if err := errors.Join(w.Commit(), w.Commit()); err != nil {
		t.Fatal(err)
	}
	metas, err := inventory.ListMetas(e)
	if err != nil || len(metas) != 2 {
		t.Fatalf("got %v, %v", metas, err)
	}
	if metas[0].Applied != 13 || metas[0].AppliedTerm != 4 || metas[1].Applied != 12 || metas[1].Shard != 2 {
		t.Errorf("got %+v", metas)
	}
	if got := metas[0].ConfState; !reflect.DeepEqual(got.Voters, cs.Voters) || !got.GetAutoLeave() || len(got.Learners) != 1 {
		t.Errorf("got %v, want %v", got, cs)
	}
	if a, b := text(read(one, e, get(low))), text(read(two, e, get(high))); a != `"x"` || b != `"y"` {
		t.Errorf("got %s and %s", a, b)
	}
	b := e.NewBatch()
	layout.DeleteShard(b, 1, one.Meta().Slots)
	if err := e.Commit(b); err != nil {
		t.Fatal(err)
	}
	if _, err := kv.Open(e, 1); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("open a deleted replica: %v", err)
	}
	if a, b := text(read(one, e, get(low))), text(read(two, e, get(high))); a != `nil` || b != `"y"` {
		t.Errorf("after the deletion: got %s and %s", a, b)
	}
}

// keyIn returns a key whose slot lies in first to last.
func keyIn(t testing.TB, first, last katakv.Slot) string {
	t.Helper()
	for i := range 1000 {
		key := string(rune('a'+i%26)) + string(rune('a'+i/26))
		if s := slot.Of([]byte(key)); s >= first && s <= last {
			return key
		}
	}
	t.Fatal("no key found")
	return ""
}

func TestApplyOutOfOrderPanics(t *testing.T) {
	for _, index := range []katakv.Index{9, 10, 12} {
		e := engine.NewMemory()
		m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("index %d after 10: no panic", index)
				}
			}()
			_, _ = w.Apply(m, index, 1, nil)
		}()
	}
}

func TestMapChange(t *testing.T) {
	nodes := []placement.Node{{Weight: 1, Addresses: addresses("one")}, {Weight: 1, Addresses: addresses("two")}, {Weight: 1, Addresses: addresses("three")}}
	first, err := placement.Bootstrap(7, nodes, 3, placement.Settings{Replicas: 3, MaxValueBytes: katakv.DefaultMaxValueBytes})
	if err != nil {
		t.Fatal(err)
	}
	e := engine.NewMemory()
	m, w := makeReplica(t, e, katakv.MetaShard, nil), kv.NewWriter(e)
	change := func(id katakv.NodeID, name string) command.Operation {
		data, err := json.Marshal(placement.Change{UpdateNode: &placement.UpdateNode{ID: id, Addresses: addresses(name)}})
		if err != nil {
			t.Fatal(err)
		}
		return internode.ChangeMap(data)
	}
	if got := texts(apply(t, w, m, change(1, "x"))); !strings.Contains(got, "no cluster map yet") {
		t.Fatalf("without a map: got %s", got)
	}
	b := e.NewBatch()
	layout.WriteMap(b, first.Encode())
	if err := e.Commit(b); err != nil {
		t.Fatal(err)
	}
	if w.MapChanged() != nil {
		t.Error("the map changed by nobody")
	}
	bad := internode.ChangeMap([]byte("nonsense"))
	got := texts(apply(t, w, m, change(1, "uno"), bad, change(99, "nobody"), change(2, "due")))
	if !strings.HasPrefix(got, fmt.Sprintf("%d; ", first.Epoch+1)) || !strings.HasSuffix(got, fmt.Sprintf("; %d; ", first.Epoch+2)) ||
		strings.Count(got, "error invalid") != 2 {
		t.Errorf("got %s", got)
	}
	encoded := w.MapChanged()
	stored, err := layout.ReadMap(e)
	if err != nil || !bytes.Equal(encoded, stored) {
		t.Fatalf("MapChanged %q, stored %q, %v", encoded, stored, err)
	}
	next, err := placement.Decode(encoded)
	if err != nil || next.Epoch != first.Epoch+2 || next.Node(2).Addresses != addresses("due") || next.Node(1).Addresses != addresses("uno") {
		t.Fatalf("got %+v, %v", next, err)
	}
	if w.MapChanged() != nil {
		t.Error("MapChanged tells twice")
	}
}

func addresses(name string) placement.Addresses {
	return placement.Addresses{Peer: name + ":1", Cluster: name + ":2", Plain: name + ":3", HTTP: name + ":4"}
}
