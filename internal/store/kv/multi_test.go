package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// transaction returns the operation of commands on one database.
func transaction(database uint8, watched []txn.Watched, commands ...command.Operation) command.Operation {
	op, _ := (&txn.Transaction{DB: database, Watched: watched, Commands: commands}).Operation()
	return op
}

// transaction draws one of commands on one database; some of its watched keys have changed. In database 0 one key has all.
func (w *world) transaction(shard int, state *modelEntry) command.Operation {
	database := databasesOf[shard][1+w.rng.IntN(2)]
	t := txn.Transaction{DB: database}
	for range w.rng.IntN(6) {
		op := w.operation(shard, state)
		for op.DB != database || !op.Spec.AllowedInTransaction() {
			op = w.operation(shard, state)
		}
		t.Commands = append(t.Commands, op)
	}
	for range w.rng.IntN(2) {
		key := keysOf[shard][w.rng.IntN(len(keysOf[shard]))]
		unseen := *state // nobody has seen yet whether it has expired
		seen := unseen.revision(modelKey{database, key})
		if w.rng.IntN(3) == 0 {
			seen = katakv.NewRevision(4, 0)
		}
		t.Watched = append(t.Watched, txn.Watched{Key: []byte(key), Revision: seen})
	}
	if len(t.Commands)+len(t.Watched) == 0 {
		return w.operation(shard, state)
	}
	op, oneSlot := t.Operation()
	if !oneSlot {
		return w.operation(shard, state)
	}
	return op
}

// transaction executes one; ok is false for any other operation.
func (m *modelEntry) transaction(op *command.Operation) (answer string, ok bool) {
	if !strings.HasSuffix(op.Spec.Name, "transaction") {
		return "", false
	}
	count, rest := number(string(op.Args[2])), op.Args[3:]
	for ; count > 0; count-- {
		if fmt.Sprint(uint64(m.revision(modelKey{op.DB, string(rest[0])}))) != string(rest[1]) {
			return "nil", true
		}
		rest = rest[2:]
	}
	answer = "["
	for len(rest) > 0 {
		end := 1 + number(string(rest[0]))
		next, err := command.Parse(rest[1:end])
		if err != nil {
			return err.Error(), true
		}
		next.DB = op.DB
		answer += m.execute(&next) + " "
		rest = rest[end:]
	}
	return answer + "]", true
}

// TestTransactionChangesAllOrNothing lets transactions end that have written already.
func TestTransactionChangesAllOrNothing(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	half := strings.Repeat("v", katakv.MaxValueBytes/2+1)
	apply(t, w, m, in(1, set("n", "1")), in(1, set("large", half)))
	tooMuch := transaction(1, nil, in(1, set("n", "2")), in(1, set("new", "x")), in(1, do("del", "large")),
		in(1, set("large", half)), in(1, get("large")), in(1, get("large")))
	twice := transaction(1, nil, in(1, incrBy("n", 1)), in(1, incrBy("n", 1)), in(1, set("n", "word")), in(1, incrBy("n", 1)), in(1, do("getdel", "n")))
	for _, tt := range []struct {
		name string
		ops  []command.Operation
		want string
	}{
		{"alone", []command.Operation{tooMuch}, "error too-large: the reply would exceed 64 MiB: read fewer keys or elements at a time; "},
		{"nothing is left of it", []command.Operation{in(1, do("mget", "n", "new")), in(1, do("strlen", "large"))}, fmt.Sprintf(`["1" nil ]; %d; `, len(half))},
		{
			"behind others it has to wait for room",
			[]command.Operation{in(1, incrBy("n", 5)), in(1, set("new", "y")), tooMuch, in(1, incrBy("n", 1))},
			"6; OK; ",
		},
		{"errors are no matter to others", []command.Operation{twice}, `[7 8 OK error invalid: value is not an integer or out of range "word" ]; `},
		{"what it leaves", []command.Operation{in(1, do("mget", "n", "new"))}, `[nil "y" ]; `},
		{
			"after everything was deleted", []command.Operation{transaction(1, nil, in(1, set("n", "0")), in(1, do("flushdb")), in(1, set("n", "1")), in(1, set("large", half)),
				in(1, get("large")), in(1, get("large")))}, "error too-large: the reply would exceed 64 MiB: read fewer keys or elements at a time; ",
		},
		{"all is there again", []command.Operation{in(1, do("dbsize")), in(1, do("mget", "n", "new"))}, `2; [nil "y" ]; `},
		{"another database", []command.Operation{get("new"), in(2, get("new"))}, "nil; nil; "},
	} {
		if got := texts(apply(t, w, m, tt.ops...)); got != tt.want {
			t.Errorf("%s: got %.300s, want %s", tt.name, got, tt.want)
		}
	}
	apply(t, w, m, in(1, do("mset", "a", half, "b", half)))
	got := apply(t, w, m, transaction(1, nil, in(1, do("append", "a", "x")), in(1, set("c", half)), in(1, set("d", half)), in(1, set("e", half))))
	if text(got[0]) != "error too-large: the transaction changes more than 64 MiB: nothing was changed; split it up" {
		t.Errorf("got %s", text(got[0]))
	}
	if got := text(read(m, e, in(1, do("exists", "a", "b", "c", "d", "e")))); got != "2" {
		t.Errorf("%s keys are left, want 2", got)
	}
}

// TestIdempotentTransaction repeats a transaction that has changed the key that it watches.
func TestIdempotentTransaction(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	revision := func() katakv.Revision {
		got := read(m, e, txn.BeginWatch([][]byte{[]byte("n")}))
		return txn.WatchedAs(nil, got.Array[0].Int).Revision
	}
	attempt := func(id string, delta int64) string {
		op := transaction(0, []txn.Watched{{Key: []byte("n"), Revision: revision()}}, incrBy("n", delta), get("n"))
		return texts(applyAt(t, w, m, noon, idempotent(id, time.Minute, op)))
	}
	for _, tt := range []struct {
		id    string
		delta int64
		want  string
	}{
		{"a", 1, `[1 "1" ]; `},
		{"a", 1, `[1 "1" ]; `},
		{"b", 1, `[2 "2" ]; `},
		{"a", 2, "error reused: this request id was used for another command: nothing was changed; choose a new id for each command; "},
	} {
		if got := attempt(tt.id, tt.delta); got != tt.want {
			t.Errorf("%s, %d: got %s, want %s", tt.id, tt.delta, got, tt.want)
		}
	}
	// Many small answers are too much to remember, too.
	many := make([]command.Operation, 10_000)
	for i := range many {
		many[i] = incrBy("n", 1)
	}
	if got := texts(applyAt(t, w, m, noon, idempotent("c", time.Minute, transaction(0, nil, many...)), get("n"))); !strings.HasPrefix(got, "error too-large") || !strings.HasSuffix(got, `"2"; `) {
		t.Errorf("got %.300s", got)
	}
	if got := apply(t, w, m, transaction(0, nil, many...)); len(got[0].Array) != len(many) {
		t.Errorf("got %.300s", text(got[0]))
	}
}

// revision returns that of a key, zero if it is absent.
func (m *modelEntry) revision(key modelKey) katakv.Revision {
	r, _ := m.find(key)
	return r.revision
}

// TestKeysOfOneSlot lists keys of database 0 where a shard executes several commands: those of the operation's own slot, or none.
func TestKeysOfOneSlot(t *testing.T) {
	e := engine.NewMemory()
	w, m := kv.NewWriter(e), makeReplica(t, e, 1, every())
	for i := range 40 {
		apply(t, w, m, set(fmt.Sprintf("{u}:%02d", i), "x"), set(fmt.Sprintf("{v}:%02d", i), "x"))
	}
	const refused = "KEYS and SCAN take patterns that begin with the hash tag"
	scanned := `local n, cursor = 0, '0'
		repeat
			local page = redis.call('scan', cursor, 'match', ARGV[1])
			cursor, n = page[1], n + #page[2]
		until cursor == '0'
		return n`
	for _, c := range []struct {
		op   command.Operation
		want string
	}{
		{do("eval", "return redis.call('keys', ARGV[1])", "1", "{u}", "{u}:0[12]"), `["{u}:01" "{u}:02" ]`},
		{do("eval", "return #redis.call('keys', KEYS[1])", "1", "{u}*"), "40"},
		{do("eval", "return #redis.call('keys', '{u}*')", "0"), refused},
		{do("eval", "return redis.call('keys', ARGV[1])", "1", "{u}", "{v}*"), refused},
		{do("eval", "return redis.call('keys', ARGV[1])", "1", "{u}", "*"), refused},
		{do("eval", "return redis.call('keys', ARGV[1])", "1", "{u}", "*{u}*"), refused},
		{do("eval_ro", scanned, "1", "{u}", "{u}:*"), "40"},
		{do("eval", scanned, "1", "{u}", "{u}:1?"), "10"},
		{do("eval", "return redis.call('scan', 0)", "1", "{u}"), refused},
		{do("eval", "return redis.call('dbsize')", "1", "{u}"), "databases 1 to 15"},
		{transaction(0, nil, do("keys", "{v}:3*"), do("scan", "0", "match", "{v}*", "count", "100")), `["{v}:30"`},
		{transaction(0, nil, get("{v}:01"), do("keys", "{u}:*"), do("keys", "{v}:01")), refused},
	} {
		got := text(apply(t, w, m, c.op)[0])
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %.300s, want %s", c.op.Args, got, c.want)
		}
	}
}
