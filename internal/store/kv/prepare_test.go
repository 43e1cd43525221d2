package kv_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// place is a shard with the slots of a and b, whose log is applied at once.
type place struct {
	t       *testing.T
	e       engine.Engine
	m       *kv.ShardState
	w       *kv.Writer
	clock   int64
	scripts command.ScriptSupervisor
}

func newPlace(t *testing.T) *place {
	e := engine.NewMemory()
	return &place{t: t, e: e, m: makeReplica(t, e, 1, every()), w: kv.NewWriter(e), clock: noon}
}

// do executes operations in an entry, and shows the replies. "waits" stands for those after a locked key.
func (p *place) do(ops ...command.Operation) string {
	p.t.Helper()
	evaluator := kv.NewEvaluator(p.e, p.m)
	evaluator.Attach(kv.Host{Scripts: p.scripts})
	data, result := evaluateResult(p.t, evaluator, p.m.Meta().Applied+1, p.clock, kv.Options{}, ops...)
	applyEntry(p.t, p.w, p.m, data)
	replies := result.Replies
	if len(replies) < len(ops) {
		if !result.Blocked() {
			p.t.Errorf("%d replies, but no locked key", len(replies))
		}
		return texts(replies) + "waits"
	}
	return strings.TrimSuffix(texts(replies), "; ")
}

func (p *place) want(what, want string, ops ...command.Operation) {
	p.t.Helper()
	if got := p.do(ops...); got != want {
		p.t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

// step does one for the slot of a key, and returns the outcome.
func (p *place) step(id txn.ID, key string, step txn.Step) txn.State {
	p.t.Helper()
	_, replies := evaluateAndApply(p, txn.StepOf(id, slot.Of([]byte(key)), step))
	state, err := txn.DecodeState(&replies[0])
	if err != nil {
		p.t.Fatalf("step %d: %s", step, text(replies[0]))
	}
	return state
}

// prepare sends a participant.
func (p *place) prepare(participant *txn.Participant) txn.ParticipantAnswer {
	p.t.Helper()
	blocked, replies := evaluateAndApply(p, participant.Operation())
	if blocked {
		return txn.ParticipantAnswer{}
	}
	answer, err := txn.DecodeParticipantAnswer(&replies[0])
	if err != nil {
		p.t.Fatalf("part: %s", text(replies[0]))
	}
	return answer
}

func evaluateAndApply(p *place, op command.Operation) (blocked bool, replies []command.Reply) {
	p.t.Helper()
	evaluator := kv.NewEvaluator(p.e, p.m)
	evaluator.Attach(kv.Host{Scripts: p.scripts})
	data, result := evaluateResult(p.t, evaluator, p.m.Meta().Applied+1, p.clock, kv.Options{}, op)
	applyEntry(p.t, p.w, p.m, data)
	return result.Blocked(), result.Replies
}

func attempt(n uint64) txn.ID { return txn.ID{Node: 1, Number: n} }

// participantOf returns a participant for the slot of a key. The primary is in the slot of a.
func participantOf(id txn.ID, key string, commands ...command.Operation) *txn.Participant {
	p := &txn.Participant{
		Transaction: id, Slot: slot.Of([]byte(key)), Primary: slot.Of([]byte("a")), Commands: commands,
	}
	if p.Slot == p.Primary {
		p.Slots = []katakv.Slot{p.Primary, slot.Of([]byte("b"))}
	}
	return p
}

func TestCommittedParticipants(t *testing.T) {
	p, id := newPlace(t), attempt(1)
	p.want("before", "OK; OK", set("a", "0"), set("c", "0"))
	for key, want := range map[string]string{"a": "7; ", "b": "OK; "} {
		op := incrBy("a", 7)
		if key == "b" {
			op = set("b", "8")
		}
		if got := p.prepare(participantOf(id, key, op)); got.Outcome != txn.ParticipantLogged || texts(got.Replies) != want {
			t.Fatalf("part of %s: got %d, %s", key, got.Outcome, texts(got.Replies))
		}
	}
	p.want("a locked key", "waits", get("a"))
	p.want("one after others", `"0"; OK; waits`, get("c"), set("{a}", "1"), set("b", "9"), get("c"))
	for _, op := range []command.Operation{get("a"), do("exists", "c", "b"), do("lrange", "b", "0", "1")} {
		if reply := read(p.m, p.e, op); !kv.NeedsLeader(&reply) {
			t.Errorf("a replica answers %q with %s", op.Args, text(reply))
		}
	}
	if reply := read(p.m, p.e, get("c")); text(reply) != `"0"` {
		t.Errorf("another key: %s", text(reply))
	}
	if got := p.step(id, "a", txn.StepCommit); got.Outcome != txn.Committed || len(got.Slots) != 2 {
		t.Fatalf("committed: got %+v", got)
	}
	p.want("the anchor", `"7"; waits`, get("a"), get("b"))
	if got := p.step(id, "a", txn.StepAbort); got.Outcome != txn.Committed {
		t.Errorf("aborted too late: got %+v", got)
	}
	for range 2 {
		p.step(id, "b", txn.StepApply)
	}
	p.want("the other slot", `"8"`, get("b"))
	if got := p.step(id, "a", txn.StepForgetOld); got.Outcome != txn.Committed {
		t.Errorf("forgotten while the coordinator may ask: %+v", got)
	}
	p.step(id, "a", txn.StepForget)
	if n := p.m.Meta().Transactions; n != 0 {
		t.Errorf("%d records are left", n)
	}
	if got := p.step(id, "a", txn.StepCommit); got.Outcome != txn.Unknown {
		t.Errorf("committed once more: got %+v", got)
	}
}

func TestAbortedParticipants(t *testing.T) {
	p, id := newPlace(t), attempt(1)
	p.prepare(participantOf(id, "a", set("a", "1")))
	p.prepare(participantOf(id, "b", set("b", "1")))
	if got := p.step(id, "a", txn.StepAsk); got.Outcome != txn.Logged || len(got.Slots) != 2 {
		t.Errorf("the anchor: got %+v", got)
	}
	if got := p.step(id, "c", txn.StepAsk); got.Outcome != txn.Aborted {
		t.Errorf("a slot without its part: got %+v", got)
	}
	if got := p.prepare(participantOf(id, "c", set("c", "1"))); got.Outcome != txn.ParticipantRefused {
		t.Errorf("a late part: got %+v", got)
	}
	for range 2 {
		if got := p.step(id, "a", txn.StepAbort); got.Outcome != txn.Aborted {
			t.Errorf("abort: got %+v", got)
		}
	}
	if got := p.step(id, "a", txn.StepCommit); got.Outcome != txn.Aborted {
		t.Errorf("committed too late: got %+v", got)
	}
	p.step(id, "b", txn.StepDrop)
	p.want("nothing has happened", "nil; nil; nil", get("a"), get("b"), get("c"))
	if n := p.m.Meta().Transactions; n != 0 || p.m.Meta().Remembered == 0 {
		t.Errorf("%d records are left, %d bytes remembered", n, p.m.Meta().Remembered)
	}
	p.clock += 2 * txn.Retention.Milliseconds()
	p.do(set("d", "1"))
	if p.m.Meta().Remembered != 0 {
		t.Errorf("%d bytes are still remembered", p.m.Meta().Remembered)
	}
}

func TestParticipantsDecidedByOthers(t *testing.T) {
	p, id := newPlace(t), attempt(1)
	p.prepare(participantOf(id, "a", set("a", "1")))
	p.prepare(participantOf(id, "b", set("b", "1")))
	for key, step := range map[string]txn.Step{"a": txn.StepApply, "b": txn.StepCommit} {
		if got := p.do(txn.StepOf(id, slot.Of([]byte(key)), step)); !strings.Contains(got, "only follow") {
			t.Errorf("step %d for %s: %s", step, key, got)
		}
	}
	p.want("both parts are still there", "waits", get("a"))
	p.step(id, "a", txn.StepCommit)
	p.step(id, "b", txn.StepApply)
	p.clock += txn.Retention.Milliseconds()
	if got := p.step(id, "a", txn.StepForgetOld); got.Outcome != txn.Unknown || p.m.Meta().Transactions != 0 {
		t.Errorf("an old decision: %+v, %d left", got, p.m.Meta().Transactions)
	}
}

func TestWaitOrConflict(t *testing.T) {
	p := newPlace(t)
	holder := participantOf(attempt(5), "a", get("a"))
	holder.Repeats = 3
	p.prepare(holder)
	for _, tt := range []struct {
		number, repeats uint64
		want            txn.ParticipantOutcome // zero: it waits
	}{{4, 3, 0}, {9, 4, 0}, {6, 3, txn.ParticipantConflict}, {4, 2, txn.ParticipantConflict}} {
		next := participantOf(attempt(tt.number), "a", set("a", "1"))
		next.Repeats = tt.repeats
		if got := p.prepare(next); got.Outcome != tt.want {
			t.Errorf("transaction %d, repeated %d times: got %d", tt.number, tt.repeats, got.Outcome)
		}
	}
	if p.m.Meta().Transactions != 1 {
		t.Errorf("%d parts", p.m.Meta().Transactions)
	}
}

func TestWatchedParticipants(t *testing.T) {
	p := newPlace(t)
	p.do(set("a", "1"))
	revision := katakv.NewRevision(p.m.Meta().Applied, 0)
	participant := participantOf(attempt(1), "a", set("a", "2"))
	participant.Watched = []txn.WatchedIn{{Watched: txn.Watched{Key: []byte("a"), Revision: revision + 1}}}
	if got := p.prepare(participant); got.Outcome != txn.ParticipantChanged {
		t.Errorf("changed: got %d", got.Outcome)
	}
	participant.Watched[0].Revision = revision
	if got := p.prepare(participant); got.Outcome != txn.ParticipantLogged {
		t.Errorf("unchanged: got %d", got.Outcome)
	}
	if got := p.step(attempt(1), "a", txn.StepCommit); got.Outcome != txn.Committed {
		t.Errorf("got %+v", got)
	}
	p.want("after", `"2"`, get("a"))

	// With a request id the slot remembers that a key had changed, whatever the key holds when a late attempt comes.
	for number, what := range []string{"changed", "a late attempt"} {
		again := participantOf(attempt(uint64(2+number)), "a", set("a", "3"))
		again.Idempotent = &command.Idempotent{ID: []byte("id"), Retention: time.Minute}
		again.Watched = []txn.WatchedIn{{Watched: txn.Watched{Key: []byte("a")}}}
		if got := p.prepare(again); got.Outcome != txn.ParticipantChanged {
			t.Errorf("%s: got %d", what, got.Outcome)
		}
		p.do(do("del", "a"))
	}
}

// TestLockedKeysDoNotExpire has a key expire between the trial and the decision.
func TestLockedKeysDoNotExpire(t *testing.T) {
	p := newPlace(t)
	p.do(do("set", "a", "1", "px", "1000"), do("set", "b", "1", "px", "1000"))
	if got := p.prepare(participantOf(attempt(1), "a", do("append", "a", "2"), do("persist", "a"))); texts(got.Replies) != "2; 1; " {
		t.Fatalf("got %s", texts(got.Replies))
	}
	for range 5 {
		p.clock += minute
		p.do(set("c", "1"))
	}
	p.want("the other key", "nil", get("b"))
	p.step(attempt(1), "a", txn.StepCommit)
	p.want("the locked key", `"12"`, get("a"))
	p.step(attempt(1), "a", txn.StepForget)
	p.prepare(participantOf(attempt(2), "a", do("pexpire", "a", "10")))
	p.clock += minute
	p.step(attempt(2), "a", txn.StepCommit)
	p.want("it expires once it is released", "nil", get("a"))
}

func TestFlushWaitsForParticipants(t *testing.T) {
	p := newPlace(t)
	p.prepare(participantOf(attempt(1), "a", set("a", "2")))
	flush := keyspace.FlushRange(slot.All, true)
	p.want("flush", "waits", flush)
	evaluator := kv.NewEvaluator(p.e, p.m)
	_, result := evaluateResult(t, evaluator, p.m.Meta().Applied+1, p.clock, kv.Options{RefusesParticipants: true},
		participantOf(attempt(2), "b").Operation())
	if answer, err := txn.DecodeParticipantAnswer(&result.Replies[0]); err != nil || answer.Outcome != txn.ParticipantConflict {
		t.Errorf("a part behind it: %+v, %v", answer, err)
	}
	p.step(attempt(1), "a", txn.StepCommit)
	p.want("then", `[16384 0 "" ]; nil`, flush, get("a"))
}

func TestFlushOfOlderLevelIsRecalled(t *testing.T) {
	p := newPlace(t)
	flush := participantOf(attempt(1), "a", keyspace.FlushRange(slot.Range{Last: 99}, true))
	flush.Idempotent = &command.Idempotent{ID: []byte("id"), Retention: time.Minute}
	storeOrdinary(t, p.w, p.m, &flush.Commands[0], flush.Idempotent, command.Reply{
		Kind: command.ReplyArray, Array: []command.Reply{command.IntReply(0)},
	})
	flush.Transaction = attempt(2)
	if got := p.prepare(flush); got.Outcome != txn.ParticipantRecalled {
		t.Errorf("got %+v, want the stored replies", got)
	}
}

// TestRepliesOfTrials draws commands, and compares the replies of the trial, which clients get, with those that the
// participant has when it is applied, which the slot remembers.
func TestRepliesOfTrials(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 7))
	p := newPlace(t)
	keys := []string{"{a}1", "{a}2", "{a}3"}
	key := func() string { return keys[rng.IntN(len(keys))] }
	long := strings.Repeat("x", 40_000)
	draw := func() command.Operation {
		k, n := key(), fmt.Sprint(1+rng.IntN(20))
		return [...]command.Operation{
			set(k, n), set(k, long), do("set", k, n, "px", n), do("append", k, n), incrBy(k, 3), do("del", k),
			do("kata|set", k, n), do("kata|set", k, long), do("kata|get", k), do("getrange", k, "-5", "-1"),
			do("rpush", k, n, n, "x"), do("lpop", k), do("lrange", k, "0", "-1"),
			do("sadd", k, n, "a", "b", "c", "d", "e"), do("spop", k, "2"), do("srandmember", k), do("smembers", k),
			do("hset", k, n, n), do("hpexpire", k, n, "fields", "1", n), do("hgetall", k), do("hrandfield", k, "-2"),
			do("zadd", k, n, n), do("zrange", k, "0", "-1", "withscores"), do("xadd", k, "*", "f", n),
			do("xrange", k, "-", "+"), do("rename", k, key()), do("copy", k, key(), "replace"), do("pttl", k),
		}[rng.IntN(28)]
	}
	committed := 0
	for n := range uint64(400) {
		p.clock += rng.Int64N(10)
		for range rng.IntN(3) {
			p.do(draw())
		}
		participant := participantOf(attempt(n), "a", draw(), draw(), draw())
		participant.Idempotent = &command.Idempotent{ID: fmt.Append(nil, n), Retention: time.Minute}
		before := []command.Operation{draw(), participant.Operation()} // the participant uses what the same entry has written
		if rng.IntN(2) == 0 {
			before = before[1:]
		}
		_, replies := evaluateMany(p, before)
		logged, err := txn.DecodeParticipantAnswer(&replies[len(replies)-1])
		if err != nil {
			t.Fatalf("part %d: %s", n, text(replies[len(replies)-1]))
		}
		for range rng.IntN(3) {
			p.clock += rng.Int64N(30)
			p.do(set("b", "1"))
		}
		p.step(participant.Transaction, "a", txn.StepCommit)
		p.step(participant.Transaction, "a", txn.StepForget)
		again := *participant
		again.Transaction = attempt(n + 1e6)
		recalled := p.prepare(&again)
		if recalled.Outcome != txn.ParticipantRecalled || texts(recalled.Replies) != texts(logged.Replies) {
			t.Fatalf("part %d: got %d, %s; the trial: %s", n, recalled.Outcome, texts(recalled.Replies), texts(logged.Replies))
		}
		committed++
	}
	if n := p.m.Meta().Transactions; n != 0 || committed == 0 {
		t.Errorf("%d records are left", n)
	}
}

func evaluateMany(p *place, ops []command.Operation) (blocked bool, replies []command.Reply) {
	p.t.Helper()
	evaluator := kv.NewEvaluator(p.e, p.m)
	data, result := evaluateResult(p.t, evaluator, p.m.Meta().Applied+1, p.clock, kv.Options{}, ops...)
	applyEntry(p.t, p.w, p.m, data)
	return result.Blocked(), result.Replies
}

func TestRequestIDOfAnotherTransaction(t *testing.T) {
	p := newPlace(t)
	participant := participantOf(attempt(1), "a", set("a", "1"))
	participant.Idempotent = &command.Idempotent{ID: []byte("id"), Retention: time.Minute}
	p.prepare(participant)
	p.step(attempt(1), "a", txn.StepCommit)
	other := participantOf(attempt(2), "a", set("a", "2"))
	other.Idempotent = participant.Idempotent
	if got := p.do(other.Operation()); !strings.Contains(got, "used for another command") {
		t.Errorf("got %s", got)
	}
}

// shardParticipant returns the only participant of a transaction, as a coordinator makes it for the shard with all
// slots.
func shardParticipant(id txn.ID, commands ...command.Operation) *txn.Participant {
	return &txn.Participant{Transaction: id, Slots: []katakv.Slot{0}, Commands: commands}
}

func (p *place) commit(id txn.ID) {
	p.t.Helper()
	p.do(txn.StepOf(id, 0, txn.StepCommit), txn.StepOf(id, 0, txn.StepForget))
}

// splitBetween splits the shard so that b stays and a goes to the new one, which it returns.
func (p *place) splitBetween() *place {
	p.t.Helper()
	split := layout.Split{
		Child: 2, At: slot.Of([]byte("a")), Configured: 2, Replicas: []layout.SplitReplica{{Parent: 11, Child: 21}},
	}
	applyEntry(p.t, p.w, p.m, split.Entry(p.m.Meta().Slots))
	return &place{t: p.t, e: p.e, m: openState(p.t, p.e, 2), w: p.w, clock: p.clock}
}

func TestParticipantOfSeveralSlots(t *testing.T) {
	p, id := newPlace(t), attempt(1)
	p.prepare(shardParticipant(id, do("mset", "a", "1", "b", "2"), do("del", "c", "d")))
	p.m = openState(t, p.e, 1) // as after a restart, or a snapshot
	for _, key := range []string{"a", "b", "c", "d"} {
		p.want(key, "waits", get(key))
	}
	p.want("another key", "OK", set("e", "1"))
	if got := p.prepare(shardParticipant(attempt(2), set("d", "1"))); got.Outcome != txn.ParticipantConflict || string(got.Key) != "d" {
		t.Errorf("a later transaction: got %+v", got)
	}
	p.commit(id)
	p.want("afterwards", `"1"; "2"; nil`, get("a"), get("b"), get("c"))
}

// TestSplitAndParticipants splits a shard only where no participant has keys on both sides.
func TestSplitAndParticipants(t *testing.T) {
	p, at := newPlace(t), slot.Of([]byte("a"))
	p.prepare(shardParticipant(attempt(1), do("mset", "a", "1", "b", "1")))
	if !p.m.LocksFrom(at) || !kv.NewEvaluator(p.e, p.m).LocksFrom(at) || p.m.LocksFrom(at+1) {
		t.Error("the shard does not know up to which slot keys are locked")
	}
	p.commit(attempt(1))
	for i, want := range []txn.ParticipantOutcome{txn.ParticipantConflict, txn.ParticipantLogged} {
		evaluator := kv.NewEvaluator(p.e, p.m)
		evaluator.Settings().SplitAt = at
		participant := shardParticipant(attempt(uint64(2+i)), set([]string{"a", "b"}[i], "2"))
		data, replies := evaluate(t, evaluator, p.m.Meta().Applied+1, p.clock, participant.Operation())
		applyEntry(t, p.w, p.m, data)
		if got, _ := txn.DecodeParticipantAnswer(&replies[0]); got.Outcome != want {
			t.Errorf("part %d before the split: got %d, want %d", i, got.Outcome, want)
		}
	}
	child := p.splitBetween()
	if got := p.prepare(shardParticipant(attempt(4), set("a", "3"))); got.Outcome != txn.ParticipantConflict {
		t.Errorf("a part by the old map: got %d", got.Outcome)
	}
	p.commit(attempt(3))
	p.want("b", `"2"`, get("b"))
	child.want("a", `"1"`, get("a"))
}

// TestRetryAfterSplit repeats a request id in two participants that was executed in one.
func TestRetryAfterSplit(t *testing.T) {
	p, idempotent := newPlace(t), &command.Idempotent{ID: []byte("id"), Retention: time.Minute}
	first := shardParticipant(attempt(1), incrBy("a", 1), incrBy("b", 5), incrBy("a", 2))
	first.Idempotent = idempotent
	p.prepare(first)
	p.commit(attempt(1))
	child := p.splitBetween()
	low, high := shardParticipant(attempt(2), incrBy("b", 5)), participantOf(attempt(2), "a", incrBy("a", 1), incrBy("a", 2))
	low.Idempotent, high.Idempotent = idempotent, idempotent
	if got := p.prepare(low); got.Outcome != txn.ParticipantRecalled || texts(got.Replies) != "5; " {
		t.Errorf("the old shard: got %d, %s", got.Outcome, texts(got.Replies))
	}
	if got := child.prepare(high); got.Outcome != txn.ParticipantRecalled || texts(got.Replies) != "1; 3; " {
		t.Errorf("the new shard: got %d, %s", got.Outcome, texts(got.Replies))
	}
}

func TestWatchedDatabase(t *testing.T) {
	p := newPlace(t)
	in := func(op command.Operation) command.Operation { op.DB = 3; return op }
	p.do(in(set("a", "1")))
	revision := katakv.NewRevision(p.m.Meta().Applied, 0)
	all := txn.WatchedIn{DB: 3, AllKeys: true}
	participant := shardParticipant(attempt(1), in(set("b", "1")))
	participant.Watched = []txn.WatchedIn{all}
	if got := p.prepare(participant); got.Outcome != txn.ParticipantChanged {
		t.Errorf("taken for empty: got %d", got.Outcome)
	}
	participant.Watched[0].Revision = txn.AddToDigest(0, []byte("a"), revision)
	if got := p.prepare(participant); got.Outcome != txn.ParticipantLogged {
		t.Errorf("unchanged: got %d", got.Outcome)
	}
	p.want("a new key", "waits", in(set("c", "1")))
	p.want("another database", "OK", set("c", "1"))
	p.commit(attempt(1))
	p.want("afterwards", `"1"`, in(get("b")))
}

// TestDatedReads asks since when keys are as they are.
func TestDatedReads(t *testing.T) {
	p := newPlace(t)
	dates := func(keys ...string) (since, settled command.Version) {
		op := do("mget", keys...)
		op.Dated = true
		reply := read(p.m, p.e, op)
		_, since, settled = reply.Dated()
		return since, settled
	}
	expect := func(what string, known command.Version, want bool, keys ...string) {
		t.Helper()
		if since, _ := dates(keys...); known.Includes(since) != want {
			t.Errorf("%s: the keys are as they are since %v, and the node knew of %v", what, since, known)
		}
	}
	p.do(set("a", "1"), set("b", "1"), do("set", "brief", "1", "px", "5"))
	_, known := dates("a")
	p.do(set("b", "2"), set("c", "1"))
	p.do(do("del", "c"))
	expect("unchanged", known, true, "a", "brief", "never")
	expect("written", known, false, "a", "b")
	expect("absent again", known, false, "c")
	p.prepare(shardParticipant(attempt(1), set("a", "2")))
	_, known = dates("b")
	p.commit(attempt(1))
	expect("written by a part that was open", known, false, "a")
	_, known = dates("a")
	p.clock += 10
	p.do(set("d", "1"))
	expect("expired", known, false, "brief")
	for i := range 1000 {
		p.do(set("many", "1"), do("del", "many", fmt.Sprint(i)))
	}
	expect("deleted long ago", known, false, "never")
	_, known = dates("a")
	expect("later", known, true, "a", "b", "c", "brief", "never")
}

// TestParticipantThatOnlyRemembers has a participant whose trial writes nothing, though the participant does when it is
// applied.
func TestParticipantThatOnlyRemembers(t *testing.T) {
	p := newPlace(t)
	r := &txn.Remembered{Idempotent: command.Idempotent{ID: []byte("id"), Retention: time.Minute}, Reply: command.IntReply(7)}
	p.prepare(shardParticipant(attempt(1), txn.Remember([]byte("a"), r)))
	p.commit(attempt(1))
	if got := p.do(txn.Recall([]byte("a"), r)); !strings.Contains(got, "7") {
		t.Errorf("got %s", got)
	}
}

// TestFailedRewrite has a participant like that of a SWAPDB. If it were logged, the key would be lost.
func TestFailedRewrite(t *testing.T) {
	p := newPlace(t)
	p.want("before", "OK", set("a", "0"))
	participant := shardParticipant(attempt(1), keyspace.Rewrite([]byte("a"), nil, 0, nil),
		keyspace.Rewrite([]byte("b"), []byte("no payload of DUMP"), 0, nil))
	if _, replies := evaluateAndApply(p, participant.Operation()); replies[0].Kind != command.ReplyError {
		t.Errorf("the part is answered with %s", text(replies[0]))
	}
	p.want("afterwards", `"0"`, get("a"))
}

// A large SPOP chooses other members from feature level 12 on. The level may rise before a participant is applied.
func TestParticipantIsAppliedAtTheLevelOfItsTrial(t *testing.T) {
	kv.SetRemovalBudget(t, 0)
	const older, newer = 11, katakv.MinFeatureLevel
	for _, levels := range [][2]katakv.FeatureLevel{{older, newer}, {newer, katakv.MaxFeatureLevel}} {
		p, id, members := newPlace(t), attempt(1), []string{"a"}
		for i := range 2000 {
			members = append(members, fmt.Sprint(i))
		}
		p.do(do("sadd", members...))
		answer, err := txn.DecodeParticipantAnswer(p.doAtLevel(levels[0], participantOf(id, "a", do("spop", "a", "1000")).Operation()))
		if err != nil {
			t.Fatal(err)
		}
		p.commitAtLevel(levels[1])
		popped := []string{"a"}
		for _, member := range answer.Replies[0].Array {
			popped = append(popped, string(member.Bulk))
		}
		p.want(fmt.Sprint("levels ", levels), "1000; 0", do("scard", "a"), do("srem", popped...))
	}
}

func TestLimitedParticipantReportsLargeReplies(t *testing.T) {
	const valueBytes = 10_000
	p := newPlace(t)
	p.m.Memory.BriefBytes = valueBytes
	p.want("before", "OK", set("a", strings.Repeat("v", valueBytes)))
	prepare := func(id uint64, reads int, isLimited bool) txn.ParticipantAnswer {
		op := participantOf(attempt(id), "a", slices.Repeat([]command.Operation{get("a")}, reads)...).Operation()
		op.LimitsReplies = isLimited
		_, replies := evaluateAndApply(p, op)
		answer, err := txn.DecodeParticipantAnswer(&replies[0])
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	got := prepare(1, 10, true)
	if got.Outcome != txn.ParticipantTooLarge || got.ReplyBytes < 10*valueBytes || len(got.Replies) > 0 {
		t.Errorf("got outcome %d, %d bytes and %d replies", got.Outcome, got.ReplyBytes, len(got.Replies))
	}
	p.want("the key is not locked", "1", do("exists", "a"))
	if got := prepare(2, 2, true); got.Outcome != txn.ParticipantLogged || len(got.Replies) != 2 {
		t.Errorf("below the limit: got outcome %d and %d replies", got.Outcome, len(got.Replies))
	}
	p.step(attempt(2), "a", txn.StepAbort)
	if got := prepare(3, 10, false); got.Outcome != txn.ParticipantLogged || len(got.Replies) != 10 {
		t.Errorf("without a limit: got outcome %d and %d replies", got.Outcome, len(got.Replies))
	}
}
