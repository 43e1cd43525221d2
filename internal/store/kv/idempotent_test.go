package kv_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/lualib"
)

const (
	noon   = 1_775_000_000_000 // what the clock shows when a test begins
	minute = int64(60_000)
)

func TestIdempotent(t *testing.T) {
	const other = "error reused: this request id was used for another command: nothing was changed; choose a new id for each command; "
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	tag := func(op command.Operation, id string) command.Operation { return idempotent(id, time.Minute, op) }
	steps := []struct {
		name  string
		stamp int64
		ops   []command.Operation
		want  string
	}{
		{"the first attempt is executed", noon, []command.Operation{tag(incrBy("n", 5), "a")}, "5; "},
		{"others count on", noon, []command.Operation{incrBy("n", 1)}, "6; "},
		{"the second is answered alike", noon, []command.Operation{tag(incrBy("n", 5), "a")}, "5; "},
		{"twice within an entry", noon, []command.Operation{tag(incrBy("n", 1), "b"), tag(incrBy("n", 1), "b"), get("n")}, `7; 7; "7"; `},
		{"another command", noon, []command.Operation{tag(incrBy("n", 6), "a"), tag(set("n", "6"), "a"), get("n")}, other + other + `"7"; `},
		{"another slot", noon, []command.Operation{tag(incrBy("m", 5), "a")}, "5; "},
		{"a key that shares the slot", noon, []command.Operation{tag(incrBy("{n}", 5), "a")}, other},
		{"nil is an answer", noon, []command.Operation{tag(do("set", "x", "1", "xx"), "c")}, "nil; "},
		{"and stays one", noon, []command.Operation{set("x", "0"), tag(do("set", "x", "1", "xx"), "c"), get("x")}, `OK; nil; "0"; `},
		{
			"errors stay too", noon,
			[]command.Operation{set("w", "word"), tag(incrBy("w", 1), "d"), set("w", "1"), tag(incrBy("w", 1), "d"), get("w")},
			`OK; error invalid: value is not an integer or out of range; OK; error invalid: value is not an integer or out of range; "1"; `,
		},
		{
			"old values as well", noon,
			[]command.Operation{set("v", "1"), tag(do("set", "v", "2", "get"), "e"), set("v", "3"), tag(do("set", "v", "2", "get"), "e")},
			`OK; "1"; OK; "1"; `,
		},
		{"until its time is over", noon + minute - 1, []command.Operation{tag(incrBy("n", 5), "a")}, "5; "},
		{"the clock never goes back", noon - minute, []command.Operation{tag(incrBy("n", 1), "b")}, "7; "},
		{"then it is forgotten", noon + minute, []command.Operation{tag(incrBy("n", 5), "a"), tag(incrBy("n", 5), "a")}, "12; 12; "},
		{"no retention lasts an entry", noon, []command.Operation{idempotent("z", 0, incrBy("z", 1)), idempotent("z", 0, incrBy("z", 1))}, "1; 1; "},
		{"and no longer", noon + minute + 1, []command.Operation{idempotent("z", 0, incrBy("z", 1))}, "2; "},
		{
			"many slots", noon,
			[]command.Operation{idempotent("f", time.Minute, do("del", "n", "m"))},
			"error invalid: the keys of the request are in different slots: use a common hash tag; ",
		},
		{"one slot", noon, []command.Operation{
			tag(do("del", "n", "{n}"), "g"), set("n", "0"), tag(do("del", "n", "{n}"), "g"), get("n"),
		}, `1; OK; 1; "0"; `},
	}
	for _, s := range steps {
		if got := texts(applyAt(t, w, m, s.stamp, s.ops...)); got != s.want {
			t.Errorf("%s: got %s, want %s", s.name, got, s.want)
		}
	}
	if m.Meta().Clock != noon+minute+1 {
		t.Errorf("the clock shows %d, want %d", m.Meta().Clock, noon+minute+1)
	}
}

// TestIdempotentWithFunctions repeats calls of a function after its library was changed, and after it was deleted.
func TestIdempotentWithFunctions(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	call := do("fcall", "add", "1", "n")
	sources := [][]byte{lualib.UnknownFunction("add")}
	for _, step := range []string{"1", "10"} {
		l, err := lualib.Load("#!lua name=l\nredis.register_function('add', " +
			"function(keys) return redis.call('incrby', keys[1], " + step + ") end)")
		if err != nil {
			t.Fatal(err)
		}
		sources = append([][]byte{l.Call("add")}, sources...)
	}
	for _, source := range sources {
		function := scripting.WithSource(&call, source)
		transaction, _ := (&txn.Transaction{Commands: []command.Operation{function}}).Operation()
		got := texts(applyAt(t, w, m, noon, idempotent("a", time.Minute, function), idempotent("b", time.Minute, transaction), get("n")))
		if want := `10; [20 ]; "20"; `; got != want {
			t.Errorf("%.20q: got %s, want %s", source, got, want)
		}
	}
}

// TestNodeRequestID executes what a node has given an id: once, if it changes anything, and whatever it answers.
func TestNodeRequestID(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	tag := func(number uint64, op command.Operation) command.Operation {
		op.Idempotent = command.NodeIdempotent(3, number)
		return op
	}
	if got := texts(applyAt(t, w, m, noon, tag(1, do("rpush", "q", "a", "b")), tag(1, do("rpush", "q", "a", "b")), tag(2, do("lpop", "q")), tag(2, do("lpop", "q")))); got != `2; 2; "a"; "a"; ` {
		t.Errorf("got %s", got)
	}
	before := m.Meta().Remembered
	if got := texts(applyAt(t, w, m, noon, tag(3, do("lpop", "none")), do("rpush", "none", "c"), tag(3, do("lpop", "none")))); got != `nil; 1; "c"; ` {
		t.Errorf("what has changed nothing is remembered: %s", got)
	}
	again := func(number uint64, op command.Operation) command.Operation {
		op.Idempotent = command.NodeIdempotent(3, number).Repeated()
		return op
	}
	if after := m.Meta().Remembered; after <= before || after > before+200 {
		t.Errorf("%d bytes are remembered after %d", after, before)
	}
	if got := texts(applyAt(t, w, m, noon, again(5, do("lpop", "none")), do("rpush", "none", "d"), tag(5, do("lpop", "none")))); got != `nil; 1; nil; ` {
		t.Errorf("a first attempt that comes after the second was answered: %s", got)
	}
	late := int64(noon)
	for i, pop := range []command.Operation{tag(6, do("lpop", "q2")), again(6, do("lpop", "q2")), again(6, do("lpop", "q2"))} {
		late += int64(i) * command.NodeRetention.Milliseconds() * 3 / 4
		if got := texts(applyAt(t, w, m, late, do("rpush", "q2", fmt.Sprint(i)), pop)); !strings.HasSuffix(got, `; "0"; `) {
			t.Errorf("attempt %d: got %s; each answer may be lost", i, got)
		}
	}
}

// TestRepeatedPipeline executes a pipeline twice, as the node does whose leader is lost. What its commands have changed stays, also what the first of them would
// change now.
func TestRepeatedPipeline(t *testing.T) {
	for name, tt := range map[string]struct {
		ops         []command.Operation
		want, after string
	}{
		"nothing to delete at first": {[]command.Operation{do("del", "k"), set("k", "v")}, "0; OK; ", `"v"`},
		"a lock that was taken":      {[]command.Operation{do("set", "k", "mine", "nx"), do("del", "k")}, "nil; 1; ", "nil"},
		"a script that only reads": {
			[]command.Operation{do("eval", "return redis.call('get', KEYS[1])", "1", "k"), set("k", "v")}, `"his"; OK; `, `"v"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := engine.NewMemory()
			m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
			if name != "nothing to delete at first" {
				applyAt(t, w, m, noon, set("k", "his"))
			}
			for i := range tt.ops {
				tt.ops[i].Idempotent = command.NodeIdempotent(3, uint64(i)).Repeated()
			}
			for attempt := range 2 {
				if got := texts(applyAt(t, w, m, noon, tt.ops...)); got != tt.want {
					t.Errorf("attempt %d: got %s, want %s", attempt, got, tt.want)
				}
			}
			if got := texts(applyAt(t, w, m, noon, get("k"))); got != tt.after+"; " {
				t.Errorf("then it holds %s, want %s", got, tt.after)
			}
		})
	}
}

// TestNodeRequestIDWithoutCapacity executes what a node has given an id although its reply is too large to be remembered, or the shard remembers much already. An attempt
// that comes later changes nothing, and is told so.
func TestNodeRequestIDWithoutCapacity(t *testing.T) {
	const lost = "error unknown: the write was applied, but its reply was lost and is too large to replay: read the key instead of retrying; "
	large := strings.Repeat("v", katakv.MaxRememberedReplyBytes+1)
	for name, tt := range map[string]struct {
		value      string
		remembered int64
		wait       bool
	}{
		"a large reply":                         {value: large},
		"a large reply to a client that waited": {value: large, wait: true},
		"half of the memory is used":            {value: strings.Repeat("v", 300), remembered: katakv.MaxRememberedBytes / 2},
		"all of the memory is used":             {value: strings.Repeat("v", 300), remembered: katakv.MaxRememberedBytes},
	} {
		t.Run(name, func(t *testing.T) {
			e := engine.NewMemory()
			m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
			applyAt(t, w, m, noon, do("rpush", "q", tt.value, "next"))
			rememberBytes(t, e, m, tt.remembered)
			m = openState(t, e, 1)
			pop := do("lpop", "q")
			if pop.Idempotent = command.NodeIdempotent(3, 1); tt.wait {
				pop = idempotent("id", time.Minute, do("blpop", "q", "0"))
			}
			if got := applyAt(t, w, m, noon, pop); got[0].Kind == command.ReplyError || !strings.Contains(text(got[0]), text(command.Reply{Kind: command.ReplyBulk, Bulk: []byte(tt.value)})) {
				t.Errorf("the first attempt got %.100s", text(got[0]))
			}
			if got := texts(applyAt(t, w, m, noon, pop, do("lrange", "q", "0", "-1"))); got != lost+`["next" ]; ` {
				t.Errorf("the second attempt: got %.300s", got)
			}
		})
	}
}

// TestMemoryOfNodesEnds refuses even what a node has given an id once that takes as much memory again as clients' own ids.
func TestMemoryOfNodesEnds(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	rememberBytes(t, e, m, katakv.MaxRememberedBytes*3/2-10)
	m = openState(t, e, 1)
	for i, want := range []string{"1", "nil"} { // the first one takes the last room
		op := incrBy(fmt.Sprint("n", i), 1)
		op.Idempotent = command.NodeIdempotent(3, uint64(i+1))
		got := applyAt(t, w, m, noon, op, get(fmt.Sprint("n", i)))
		if refused := got[0].Kind == command.ReplyError && got[0].Err.Code == katakv.CodeTryAgain; refused != (i == 1) || strings.Trim(text(got[1]), `"`) != want {
			t.Errorf("request %d: got %s", i+1, texts(got))
		}
	}
}

func TestRequestBudgetFollowsShares(t *testing.T) {
	const share = katakv.MaxRememberedBytes
	lone, child := kv.RequestBudget{Shares: 12, InheritedShares: 12}, kv.RequestBudget{Shares: 1, InheritedShares: 12}
	for name, test := range map[string]struct {
		budget                   kv.RequestBudget
		stored                   int64
		takesClients, takesNodes bool
	}{
		"a lone shard below its limit":       {lone, 12*share - 1000, true, true},
		"a lone shard at its limit":          {lone, 12 * share, false, true},
		"a new shard with all of those ids":  {child, 12 * share, false, true},
		"a shard of a cluster that is fixed": {kv.RequestBudget{}, 12 * share, false, false},
	} {
		e := engine.NewMemory()
		rememberBytes(t, e, makeReplica(t, e, 1, every()), test.stored)
		m := openState(t, e, 1)
		evaluator, fromNode := kv.NewEvaluator(e, m), incrBy("b", 1)
		settings := kv.DefaultSettings()
		settings.Requests = test.budget
		evaluator.Configure(settings)
		fromNode.Idempotent = command.NodeIdempotent(3, 1)
		data, got := evaluate(t, evaluator, m.Meta().Applied+1, noon,
			idempotent("id", time.Minute, incrBy("a", 1)), fromNode, set("c", "1"))
		applyEntry(t, kv.NewWriter(e), m, data)
		if (got[0].Err == nil) != test.takesClients || (got[1].Err == nil) != test.takesNodes {
			t.Errorf("%s: got %s", name, texts(got))
		}
	}
}

// rememberBytes makes a shard believe that it remembers so much more.
func rememberBytes(t *testing.T, e engine.Engine, m *kv.ShardState, n int64) {
	t.Helper()
	meta := *m.Meta()
	meta.Remembered += n
	b := e.NewBatch()
	layout.WriteMeta(b, 1, &meta)
	if err := e.Commit(b); err != nil {
		t.Fatal(err)
	}
}

func TestIdempotentRefuses(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	large := strings.Repeat("v", katakv.MaxRememberedReplyBytes+1)
	got := applyAt(t, w, m, noon, set("k", large), idempotent("id", time.Minute, do("set", "k", "small", "get")), get("k"))
	if got[1].Kind != command.ReplyError || got[1].Err.Code != katakv.CodeTooLarge || len(got[2].Bulk) != len(large) {
		t.Errorf("a large old value: got %s", text(got[1]))
	}
	got = applyAt(t, w, m, noon, set("k", large[1:]), idempotent("id2", time.Minute, do("set", "k", "small", "get")), get("k"))
	if len(got[1].Bulk) != len(large)-1 || text(got[2]) != `"small"` {
		t.Errorf("the largest old value: got %s", text(got[1])[:100])
	}

	rememberBytes(t, e, m, katakv.MaxRememberedBytes)
	m = openState(t, e, 1)
	got = applyAt(t, w, m, noon, idempotent("id3", time.Minute, incrBy("n", 1)), get("n"), idempotent("id2", time.Minute, do("set", "k", "small", "get")))
	if got[0].Kind != command.ReplyError || got[0].Err.Code != katakv.CodeTryAgain || text(got[1]) != "nil" || got[2].Kind != command.ReplyBulk {
		t.Errorf("a full shard: got %s", texts(got[:2]))
	}
}

// The limit applies to the reply, not to what a command reads.
func TestIdempotentReadsLargeValues(t *testing.T) {
	s := newSequenceShard(t)
	large := strings.Repeat("v", 100_000)
	s.apply(set("{k}a", large), set("{k}b", large))
	union := do("bitop", "or", "{k}c", "{k}a", "{k}b")
	transaction, _ := (&txn.Transaction{Commands: []command.Operation{union}}).Operation()
	s.expect("100000; [100000 ]; ", idempotent("alone", time.Minute, union), idempotent("together", time.Minute, transaction))

	if reply, _ := s.prepare("large reply", do("getdel", "{k}a")); reply.Err == nil || reply.Err.Code != katakv.CodeTooLarge {
		t.Errorf("a part with a large reply: got %.100s", text(reply))
	}
	_, commit := s.prepare("part", do("bitop", "or", "{k}d", "{k}a", "{k}b"))
	s.apply(commit)
	s.expect("100000; ", do("strlen", "{k}d"))
}

// requestKeys counts what lies under the prefixes of requests.
func requestKeys(t *testing.T, r engine.Reader) (n int) {
	t.Helper()
	err := r.Scan(engine.Span{Start: []byte{'d'}, End: []byte{'f'}}, func(_, _ []byte) bool { n++; return true })
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Requests are forgotten a few at a time, by the clock in the log only, and nothing is left of them in the end.
func TestRequestsAreForgotten(t *testing.T) {
	for name, open := range engines(t) {
		t.Run(name, func(t *testing.T) {
			const requests = 300
			e := open()
			m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
			for i := range requests {
				applyAt(t, w, m, noon, idempotent(fmt.Sprint("id", i), time.Minute, set(fmt.Sprint("key", i%100), "x")))
			}
			if n := requestKeys(t, e); n != 2*requests || m.Meta().Remembered < requests*30 {
				t.Fatalf("%d keys, %d bytes of %d requests", n, m.Meta().Remembered, requests)
			}
			applyAt(t, w, m, noon+minute-1, set("k", "v"))
			applyAt(t, w, m, 0, set("k", "v"))
			entries, before := 0, requestKeys(t, e)
			for ; m.Meta().Remembered > 0 && entries < requests; entries++ {
				applyAt(t, w, m, noon+minute+int64(entries)*1000, set("k", "v"))
				if now := requestKeys(t, e); before-now > 2*20 {
					t.Fatalf("an entry forgot %d requests", (before-now)/2)
				} else {
					before = now
				}
			}
			if n := requestKeys(t, e); n != 0 || m.Meta().Remembered != 0 || entries < requests/20 {
				t.Errorf("after %d entries: %d keys, %d bytes are left", entries, n, m.Meta().Remembered)
			}
			if err := e.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// Requests go as fast as they come, also where a leader has proposed many entries that are not applied yet.
func TestForgettingKeepsUp(t *testing.T) {
	const underWay, perEntry, entries = 16, 40, 400
	l, rounds := newLeader(t), 0
	var most int64
	for i := 0; i < entries; i += underWay {
		var proposed [][]byte
		for j := range underWay {
			ops := make([]command.Operation, perEntry)
			for k := range ops {
				ops[k] = idempotent(fmt.Sprint("id", i+j, " ", k), time.Second, set("k", "v"))
			}
			data, _ := l.propose(t, noon+int64(i+j)*1000, ops...)
			proposed = append(proposed, data)
		}
		for _, data := range proposed {
			l.apply(t, data)
		}
		if rounds++; rounds == entries/underWay/2 {
			most = l.machine.Meta().Remembered
		}
	}
	if now := l.machine.Meta().Remembered; now > most*5/4 {
		t.Errorf("%d bytes of requests are remembered, and were %d half-way", now, most)
	}
}

// A snapshot takes along what is remembered: the receiver answers retries as the sender would.
func TestSnapshotRemembers(t *testing.T) {
	for name, open := range engines(t) {
		t.Run(name, func(t *testing.T) {
			source, target := open(), open()
			m, w := makeReplica(t, source, 1, every()), kv.NewWriter(source)
			makeReplica(t, target, 1, every())
			applyAt(t, w, m, noon, idempotent("id", time.Minute, incrBy("n", 1)), incrBy("n", 1))
			if _, err := install(target, every(), chunks(t, source, 100)); err != nil {
				t.Fatal(err)
			}
			m, w = openState(t, target, 1), kv.NewWriter(target)
			if m.Meta().Clock != noon || m.Meta().Remembered == 0 {
				t.Errorf("the clock shows %d, %d bytes are remembered", m.Meta().Clock, m.Meta().Remembered)
			}
			if got := texts(applyAt(t, w, m, noon, idempotent("id", time.Minute, incrBy("n", 1)), get("n"))); got != `1; "2"; ` {
				t.Errorf("got %s", got)
			}
			if err := errors.Join(source.Close(), target.Close()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestRepeatedPipelineAfterRefusedWrite repeats a pipeline whose write was refused while its script was executed. The
// write must not take effect behind the script, whose stored reply does not show it.
func TestRepeatedPipelineAfterRefusedWrite(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	pipeline := []command.Operation{set("k", "new"), do("eval", "return redis.call('get', KEYS[1])", "1", "k")}
	for i := range pipeline {
		pipeline[i].Idempotent = command.NodeIdempotent(1, uint64(i)).Repeated()
	}
	own := idempotent("client", time.Minute, incrBy("n", 1))

	full := kv.NewEvaluator(e, m)
	refusing := kv.Options{WriteRefusal: katakv.Errorf(katakv.CodeReadOnly, "the disk is nearly full")}
	data, result := evaluateResult(t, full, m.Meta().Applied+1, noon, refusing, append(pipeline, own)...)
	first := result.Replies
	applyEntry(t, w, m, data)

	if got, want := texts(applyAt(t, w, m, noon, pipeline...)), texts(first[:2]); got != want {
		t.Errorf("the repeated pipeline: got %s, want %s", got, want)
	}
	if got, want := texts(applyAt(t, w, m, noon, own)), "1; "; got != want {
		t.Errorf("a client's retry of a refused request id: got %s, want %s", got, want)
	}
}

// The cursor behind the last slot of database 0 is also the start of the other databases.
func TestForgettingContinuesBehindTheLastSlot(t *testing.T) {
	last := 0
	for slot.Of([]byte(fmt.Sprint(last))) != katakv.SlotCount-1 {
		last++
	}
	c := &cache{newLeader(t), noon}
	c.do(t, idempotent("stays", time.Hour, set(fmt.Sprint(last), "v")))
	want := c.machine.Meta().Remembered
	c.do(t, idempotent("goes", time.Second, in(3, set("k", "v"))))
	before := c.machine.Meta().Remembered
	c.now += minute
	c.do(t, set("k", "v"))
	after := c.machine.Meta().Remembered
	if after != want || before <= want {
		t.Errorf("%d of %d bytes are remembered, want %d", after, before, want)
	}
}
