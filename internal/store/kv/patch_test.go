package kv_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/logical"
)

// drawnKeys share some slots, so that renames happen both within and between slots.
var drawnKeys = []string{"{k}0", "{k}1", "{k}2", "{k}3", "{m}4", "{m}5", "n6", "o7"}

// drawCommand returns a command on any type, whose reply and effect depend only on the keys and the time.
func drawCommand(rng *rand.Rand) command.Operation {
	key, other := drawnKeys[rng.IntN(len(drawnKeys))], drawnKeys[rng.IntN(len(drawnKeys))]
	n := func(most int) string { return fmt.Sprint(rng.IntN(most)) }
	if rng.IntN(5) < 2 {
		op := growing(rng)
		for i, arg := range op.Args {
			if len(arg) == 4 && strings.HasPrefix(string(arg), "{k}") {
				op.Args[i] = []byte(drawnKeys[arg[3]-'0'])
			}
		}
		return op
	}
	return [...]command.Operation{
		do("rename", key, other), do("renamenx", key, other), do("persist", key), do("pttl", key),
		do("hpexpire", key, n(400), "FIELDS", "2", "field"+n(400), "field"+n(400)), do("hlen", key),
		do("hgetall", key), do("hmget", key, "field"+n(400), "field"+n(400)),
		do("lpop", key), do("rpop", key, n(90)), do("lmove", key, other, "right", "left"), do("lrange", key, "0", "-1"),
		do("zpopmin", key), do("zrevrange", key, "0", n(200)), do("zrank", key, "member"+n(400)),
		do("zunionstore", key, "2", key, other), do("sintercard", "2", key, other), do("sunionstore", key, other),
		do("getrange", key, n(90_000), n(90_000)), do("xadd", key, "*", "field", strings.Repeat("x", 3000)),
		do("xgroup|create", key, "group", "0", "mkstream"), do("xpending", key, "group"),
		do("xreadgroup", "group", "group", "consumer"+n(3), "count", "3", "streams", key, ">"),
		do("xautoclaim", key, "group", "consumer"+n(3), "50", "0", "justid"), do("xrevrange", key, "+", "-"),
	}[rng.IntN(25)]
}

// storedPatches returns a copy of all that a reader holds, in pages of about maxBytes.
func storedPatches(t *testing.T, r engine.Reader, maxBytes int) (all []patch.Patch) {
	t.Helper()
	for cursor := []byte(nil); ; {
		page, next, err := logical.CopyPatches(r, slot.All, cursor, maxBytes)
		if err != nil {
			t.Fatal(err)
		}
		if all, cursor = append(all, page...), next; next == nil {
			return all
		}
	}
}

// applyPatches sends patches through their encoding to a shard whose time stands still, so that nothing expires there.
func applyPatches(t *testing.T, l *leader, patches []patch.Patch, together bool) {
	t.Helper()
	var ops []command.Operation
	for i := range patches {
		p, err := patch.Parse(patches[i].Append(nil))
		if err != nil {
			t.Fatalf("patch of kind %d for %q: %v", patches[i].Kind, patches[i].Key, err)
		}
		if ops = append(ops, p.Operation()); together && i < len(patches)-1 {
			continue
		}
		data, replies := l.propose(t, 2, ops...)
		if ops = nil; strings.Contains(replies, "error") {
			t.Fatalf("apply patches: %s", replies)
		}
		if data != nil {
			l.apply(t, data)
		}
	}
}

func countEngineKeys(r engine.Reader, prefixes string) (n int) {
	for _, prefix := range []byte(prefixes) {
		_ = r.Scan(engine.Span{Start: []byte{prefix}, End: []byte{prefix + 1}}, func(_, _ []byte) bool { n++; return true })
	}
	return n
}

// A shard that gets a copy of another and then the patches of its entries holds the same records and subkeys.
func TestPatchesRepeatAShard(t *testing.T) {
	limits := limit(1<<60, placement.NoEviction, 0, 3)
	kinds := map[patch.Kind]int{}
	for seed := range uint64(6) {
		rng, primary, standby := rand.New(rand.NewPCG(seed, 1)), newLeader(t), newLeader(t)
		standby.evaluator.Limits().Set(limits)
		standby.measure(t)
		const copyAt = 30
		for step, now := 0, int64(noon); step < 200; step, now = step+1, now+int64(rng.IntN(60)) {
			if step == copyAt {
				applyPatches(t, standby, storedPatches(t, primary.engine, 5000), false)
			}
			var ops []command.Operation
			for range 1 + rng.IntN(10) {
				ops = append(ops, in([]uint8{0, 0, 3}[rng.IntN(3)], drawCommand(rng)))
			}
			if rng.IntN(15) == 0 { // a cycle of renames
				ops = append(ops, do("rename", "{k}0", "{k}t"), do("rename", "{k}1", "{k}0"), do("rename", "{k}t", "{k}1"))
			}
			if rng.IntN(90) == 0 {
				ops = slices.Insert(ops, rng.IntN(len(ops)), keyspace.FlushRange(slot.All, rng.IntN(2) == 0))
			}
			data, _ := primary.propose(t, now, ops...)
			if data == nil {
				continue
			}
			if primary.apply(t, data); step < copyAt {
				continue
			}
			patches, err := logical.Patches(primary.next-1, data)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range patches {
				kinds[p.Kind]++
			}
			if applyPatches(t, standby, patches, rng.IntN(2) == 0); step%10 != 9 {
				continue
			}
			if !reflect.DeepEqual(storedPatches(t, standby.engine, 1<<30), storedPatches(t, primary.engine, 1<<30)) {
				t.Fatalf("seed %d, step %d: the shards differ", seed, step)
			}
		}
		if got, _ := standby.evaluator.Limits().Sizes(); !reflect.DeepEqual(got, primary.counted(t, limits)) {
			t.Errorf("seed %d: got sizes %v, want %v", seed, got, primary.counted(t, limits))
		}
		if got, want := countEngineKeys(standby.engine, "cC"), countEngineKeys(primary.engine, "cC"); got != want {
			t.Errorf("seed %d: got %d parts, want %d", seed, got, want)
		}
		for _, p := range storedPatches(t, standby.engine, 1<<30) {
			applyPatches(t, standby, []patch.Patch{{Kind: patch.KindDelete, DB: p.DB, Key: p.Key}}, false)
		}
		if left := countEngineKeys(standby.engine, "cCkKxX"); left != 0 {
			t.Errorf("seed %d: %d parts or expiry notes are left without a key", seed, left)
		}
	}
	for kind := patch.KindDelete; kind <= patch.KindFlush; kind++ {
		if kinds[kind] < 5 {
			t.Errorf("only %d patches of kind %d", kinds[kind], kind)
		}
	}
}

func patchOp(p patch.Patch) command.Operation { return p.Operation() }

func TestPatchedKeysExpire(t *testing.T) {
	primary, standby := newLeader(t), newLeader(t)
	data, _ := primary.propose(t, noon, do("set", "s", "v", "px", "50"), do("hset", "h", "a", "1", "b", "2"),
		do("hpexpire", "h", "50", "FIELDS", "1", "a"))
	patches, _ := logical.Patches(primary.next-1, data)
	applyPatches(t, standby, patches, true)
	for now := int64(noon); now < noon+100_000; now += 20_000 {
		if data, _ := standby.propose(t, now); data != nil {
			standby.apply(t, data)
		}
	}
	if left := storedPatches(t, standby.engine, 1<<30); len(left) != 1 || left[0].Size != 1 {
		t.Errorf("got %+v, want only a hash with one field", left)
	}
}

func TestMismatchedPatchRefusesItsTransaction(t *testing.T) {
	p := newPlace(t)
	p.do(set("{k}a", "1"))
	for _, bad := range []patch.Patch{
		{Kind: patch.KindUpdate, Key: []byte("{k}a"), Type: command.TypeList, Size: 1, Head: []byte{0}},
		{Kind: patch.KindRename, Key: []byte("{k}a"), Renames: []patch.Rename{{From: []byte("{k}b"), To: []byte("{k}a")}}},
	} {
		both := txn.Transaction{Commands: []command.Operation{
			patchOp(patch.Patch{Kind: patch.KindDelete, Key: []byte("{k}c")}), set("{k}d", "1"), bad.Operation(),
		}}
		op, _ := both.Operation()
		p.want("the patch", text(command.ErrorReply(patch.ErrMismatch)), op)
		p.want("afterwards", `"1"; nil`, get("{k}a"), get("{k}d"))
	}
}

// An entry from before feature level 11 lacks the mark that names the source of a rename.
func TestRenameWithoutMarkHasNoSource(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, manyElements("sadd", "{k}a", 0, 1000))
	l.apply(t, data)
	data, _ = l.propose(t, noon, do("rename", "{k}a", "{k}b"))
	source := append(binary.BigEndian.AppendUint64(nil, uint64(katakv.NewRevision(l.next-2, 0))), "{k}a"...)
	markKey := append(layout.AppendSubkeyPrefix(nil, 0, slot.Of([]byte("k")), layout.RenameMarkCreation), source...)
	data = bytes.Replace(data, layout.AppendEffect(nil, layout.EffectDelete, markKey, nil), nil, 1)
	if _, err := logical.Patches(l.next-1, data); !errors.Is(err, logical.ErrUnknownSource) {
		t.Errorf("got %v", err)
	}
}

// manyElements returns a command that adds the elements from first up to end.
func manyElements(name, key string, first, end int) command.Operation {
	args := []string{key}
	for i := first; i < end; i++ {
		if name == "zadd" || name == "hset" {
			args = append(args, fmt.Sprint(i))
		}
		args = append(args, fmt.Sprintf("element-%d", i))
	}
	return do(name, args...)
}

func anySlot(op command.Operation) command.Operation {
	op.AnySlot = true
	return op
}

func TestAnySlotOfOneShard(t *testing.T) {
	e, lower := engine.NewMemory(), slot.Range{Last: katakv.SlotCount/2 - 1}
	p := &place{t: t, e: e, m: makeReplica(t, e, 1, &lower), w: kv.NewWriter(e), clock: noon}
	a, b := lower.Key("a"), lower.Key("b")
	foreign := slot.Range{First: lower.Last + 1, Last: katakv.SlotCount - 1}.Key("c")
	lacks := text(command.ErrorReply(command.ErrLacksSlots))
	swallow := "redis.call('incr', KEYS[1]); redis.pcall('incr', ARGV[1]); return 1"

	p.want("a key of the shard", "1", anySlot(do("eval", swallow, "1", a, b)))
	p.want("a key of another shard", lacks, anySlot(do("eval", swallow, "1", a, foreign)))
	p.want("a declared key of another shard", lacks, anySlot(do("rename", a, foreign)))
	p.want("nothing has changed", `"1"; "1"`, get(a), get(b))
	if _, replies := evaluateMany(p, []command.Operation{anySlot(do("rename", a, foreign)), set(a, "late")}); len(replies) != 1 {
		t.Errorf("a later operation has overtaken: %s", texts(replies))
	}

	p.want("with a request id", lacks, idempotent("id", 1e10, anySlot(do("rename", a, foreign))))
	p.do(do("del", a), manyElements("sadd", a, 0, 1000))
	for range 2 {
		p.want("a rename with a request id", "OK", idempotent("id", 1e10, anySlot(do("rename", a, b))))
	}
	p.want("the parts have moved", "0; 1000; 1", do("exists", a), do("scard", b), do("sismember", b, "element-999"))
	p.do(do("sadd", b, strings.Repeat("x", 3<<20)))
	p.want("a large collection", lacks, anySlot(do("rename", b, a)))
}

// Without AnySlot, the error for a key of another slot passes through Lua, which keeps only its text.
func TestScriptOfOneSlotLacksSlots(t *testing.T) {
	e := engine.NewMemory()
	p := &place{t: t, e: e, m: makeReplica(t, e, 1, new(slot.All)), w: kv.NewWriter(e), clock: noon}
	for _, source := range []string{"return redis.call('incr', 'b')", "error(redis.pcall('incr', 'b'))"} {
		script := do("eval", source, "1", "a")
		_, replies := evaluateMany(p, []command.Operation{script, set("later", "1")})
		if len(replies) != 1 || !replies[0].LacksSlots() {
			t.Errorf("%s: got %s, want only a reply that lacks slots", source, texts(replies))
		}

		multi, _ := (&txn.Transaction{Commands: []command.Operation{set("a", "1"), script}}).Operation()
		p.do(multi)
		p.want("the transaction is aborted", "0", do("exists", "a"))
	}
}
