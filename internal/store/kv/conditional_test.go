package kv_test

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// TestConditions runs a script, an entry a line, the first at index 11.
func TestConditions(t *testing.T) {
	script := []struct {
		op   command.Operation
		want string
	}{
		{do("kata|set", "k", "no", "if", "present"), "[0 0-0 ]"},
		{do("kata|set", "k", "no", "if", "11-0"), "[0 0-0 ]"},
		{do("kata|del", "k"), "[0 0-0 ]"},
		{do("kata|del", "k", "if", "present"), "[0 0-0 ]"},
		{do("kata|set", "k", "a", "if", "absent"), "[1 15-0 ]"},
		{do("kata|set", "k", "no", "if", "absent"), "[0 15-0 ]"},
		{do("kata|set", "k", "no", "if", "14-0"), "[0 15-0 ]"},
		{do("kata|set", "k", "no", "if", "15-1"), "[0 15-0 ]"},
		{do("kata|set", "k", "b", "if", "15-0"), "[1 19-0 ]"},
		{do("kata|set", "k", "no", "if", "15-0"), "[0 19-0 ]"},
		{do("kata|set", "k", "c", "if", "present"), "[1 21-0 ]"},
		{do("kata|set", "k", "d"), "[1 22-0 ]"},
		{do("kata|del", "k", "if", "21-0"), "[0 22-0 ]"},
		{do("kata|del", "k", "if", "22-0"), "[1 0-0 ]"},
		{do("kata|set", "k", "no", "if", "22-0"), "[0 0-0 ]"},
		{do("kata|set", "k", "e", "if", "absent"), "[1 26-0 ]"},
		{do("kata|del", "k", "if", "present"), "[1 0-0 ]"},
		{do("kata|set", "k", "f"), "[1 28-0 ]"},
		{do("kata|del", "k"), "[1 0-0 ]"},
	}
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	for i, line := range script {
		if got := text(apply(t, w, m, line.op)[0]); got != line.want {
			t.Errorf("line %d: got %s, want %s", i, got, line.want)
		}
	}
	if got := text(read(m, e, get("k"))); got != "nil" {
		t.Errorf("at the end: got %s", got)
	}
}

// TestEveryWriteHasItsRevision holds writes of one key in one entry apart: whoever was told a revision must never
// find it on what somebody else wrote.
func TestEveryWriteHasItsRevision(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	got := texts(apply(t, w, m,
		do("kata|set", "k", "mine"), do("kata|get", "k"), set("k", "theirs"), do("kata|get", "k"),
		do("kata|set", "k", "lost update", "if", "11-0"), do("kata|set", "k", "right", "if", "11-1"), do("kata|get", "k")))
	want := `[1 11-0 ]; [11-0 "mine" ]; OK; [11-1 "theirs" ]; [0 11-1 ]; [1 11-2 ]; [11-2 "right" ]; `
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	// Two holders of one lock: created, deleted by an administrator and created again within an entry.
	got = texts(apply(t, w, m, do("kata|set", "lock", "a", "if", "absent"), do("del", "lock"),
		do("kata|set", "lock", "b", "if", "absent"), do("kata|del", "lock", "if", "12-0"), do("kata|get", "lock")))
	if want := `[1 12-0 ]; 1; [1 12-1 ]; [0 12-1 ]; [12-1 "b" ]; `; got != want {
		t.Errorf("the first holder gave up the second one's lock:\ngot  %s\nwant %s", got, want)
	}
	// Every other kind that writes counts, too.
	apply(t, w, m, incrBy("n", 1), incrBy("n", 1), do("append", "p", "x"), do("setnx", "q", "x"))
	for key, want := range map[string]string{"n": `[13-1 "2" ]`, "p": `[13-2 "x" ]`, "q": `[13-3 "x" ]`, "none": "nil"} {
		if got := text(read(m, e, do("kata|get", key))); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}

// TestConcurrentCompareAndSet lets clients count by compare-and-set, any number of them in one entry, in any order.
// Every success counts once, and every failure not at all.
func TestConcurrentCompareAndSet(t *testing.T) {
	const clients, goal = 12, 600
	rng := rand.New(rand.NewPCG(7, 7))
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 1, every()), kv.NewWriter(e)
	apply(t, w, m, do("kata|set", "n", "0"))
	type client struct {
		value    int
		revision katakv.Revision
		read     bool
	}
	all := make([]client, clients)
	successes, failures := 0, 0
	for successes < goal {
		var ops []command.Operation
		order := rng.Perm(clients)[:1+rng.IntN(clients)]
		for _, i := range order {
			c := &all[i]
			if c.read {
				ops = append(ops, do("kata|set", "n", strconv.Itoa(c.value+1), "if", c.revision.String()))
			} else {
				ops = append(ops, do("kata|get", "n"))
			}
		}
		for at, reply := range apply(t, w, m, ops...) {
			c := &all[order[at]]
			if !c.read {
				record, found, err := kata.DecodeRecord(&reply)
				if err != nil || !found {
					t.Fatalf("got %v, %v", found, err)
				}
				c.value, _ = strconv.Atoi(string(record.Value))
				c.revision, c.read = record.Revision, true
				continue
			}
			change, err := kata.DecodeChange(&reply)
			if err != nil {
				t.Fatal(err)
			}
			if change.Applied {
				successes++
			} else {
				failures++
			}
			c.read = false
		}
	}
	if got := text(read(m, e, get("n"))); got != strconv.Quote(strconv.Itoa(successes)) {
		t.Errorf("%d successes, but the counter is %s", successes, got)
	}
	if failures == 0 {
		t.Error("no condition ever failed: the clients did not meet")
	}
}

func TestConditionalOfOtherSlots(t *testing.T) {
	e := engine.NewMemory()
	m, w := makeReplica(t, e, 3, modelSlots(0)), kv.NewWriter(e)
	theirs := modelSlots(1).Key("theirs")
	ops := []command.Operation{do("kata|set", theirs, "x"), do("kata|del", theirs), do("kata|get", theirs), scanFrom(modelSlots(1).First, "", "")}
	for i, r := range apply(t, w, m, ops...) {
		if r.Kind != command.ReplyError || r.Err.Code != katakv.CodeNotLeader {
			t.Errorf("operation %d: got %s", i, text(r))
		}
	}
}
