package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

func TestReservations(t *testing.T) {
	key := []byte("a")
	reserve := func(holder, priority uint64) command.Operation {
		return txn.Reserve(0, key, txn.Reservation{Holder: attempt(holder), Priority: priority})
	}
	unreserve := func(holder uint64) command.Operation { return txn.Unreserve(0, key, attempt(holder)) }
	participant := func(repeats uint64, commands ...command.Operation) command.Operation {
		p := participantOf(attempt(9), "a", commands...)
		p.Repeats = repeats
		return p.Operation()
	}
	for _, c := range []struct {
		name    string
		elapsed int64
		ops     []command.Operation // the last one is judged
		want    string
	}{
		{"a read", 0, []command.Operation{get("a")}, "passes"},
		{"a write", 0, []command.Operation{set("a", "1")}, "waits"},
		{"a write of a collection", 0, []command.Operation{do("rpush", "a", "1")}, "waits"},
		{"another key", 0, []command.Operation{set("b", "1")}, "passes"},
		{"after the release", 0, []command.Operation{unreserve(5), set("a", "1")}, "passes"},
		{"after a release by another holder", 0, []command.Operation{unreserve(6), set("a", "1")}, "waits"},
		{"after the expiry", 750, []command.Operation{set("a", "1")}, "passes"},
		{"a renewal", 0, []command.Operation{reserve(5, 2)}, "passes"},
		{"a lower priority", 0, []command.Operation{reserve(4, 1)}, "waits"},
		{"a higher priority", 0, []command.Operation{reserve(6, 3)}, "passes"},
		{"a part", 0, []command.Operation{participant(2, set("a", "1"))}, "conflicts"},
		{"a part that has lost often", 0, []command.Operation{participant(3, set("a", "1"))}, "passes"},
		{"the holder's part", 0, []command.Operation{participant(0, set("a", "1"), unreserve(5))}, "passes"},
	} {
		p := newPlace(t)
		evaluator := kv.NewEvaluator(p.e, p.m)
		evaluate(t, evaluator, p.m.Meta().Applied+1, p.clock, reserve(5, 2))
		data, result := evaluateResult(t, evaluator, p.m.Meta().Applied+1, p.clock+c.elapsed, kv.Options{}, c.ops...)
		replies := result.Replies
		got := "waits"
		if len(replies) == len(c.ops) {
			got = "passes"
			if answer, _ := txn.DecodeParticipantAnswer(&replies[len(replies)-1]); answer.Outcome == txn.ParticipantConflict {
				got = "conflicts"
			}
		}
		if got != c.want || got != "passes" && data != nil || result.Blocked() != (got == "waits") {
			t.Errorf("%s: %s with an entry of %d bytes, want: %s", c.name, got, len(data), c.want)
		}
	}
}

func TestLongReservationOutlastsASlowPage(t *testing.T) {
	p := newPlace(t)
	evaluator, index := kv.NewEvaluator(p.e, p.m), p.m.Meta().Applied+1
	evaluate(t, evaluator, index, p.clock, txn.Reserve(0, []byte("a"), txn.Reservation{Holder: attempt(5), Priority: txn.LongReservation}))
	for _, elapsed := range []int64{5000, 10_000} {
		_, result := evaluateResult(t, evaluator, index, p.clock+elapsed, kv.Options{}, set("a", "1"))
		if got, want := result.Blocker.Reservation, elapsed < 10_000; got != want {
			t.Errorf("after %d ms: blocked is %v, want %v", elapsed, got, want)
		}
	}
}

func TestShardReservation(t *testing.T) {
	shard := []byte(txn.ShardKey(slot.All))
	reserve := func(key []byte, holder uint64) command.Operation {
		return txn.Reserve(0, key, txn.Reservation{Holder: attempt(holder), Priority: txn.LongReservation})
	}
	release, p := txn.Unreserve(0, shard, attempt(5)), newPlace(t)
	e := kv.NewEvaluator(p.e, p.m)
	for _, step := range []struct {
		name string
		op   command.Operation
		want string // empty if it waits
	}{
		{"a key of another holder", reserve([]byte("a"), 4), "[0 "},
		{"the shard", reserve(shard, 5), "[0 "},
		{"a read", get("b"), "nil"},
		{"a write in another database", in(3, set("b", "1")), ""},
		{"another key reservation", reserve([]byte("b"), 4), ""},
		{"the holder's prepare", participantOf(attempt(9), "a", set("a", "1"), release).Operation(), "[1 OK OK ]"},
		{"a write after that", set("b", "1"), ""},
		{"the release", release, "OK"},
		{"a write after the release", set("b", "1"), "OK"},
	} {
		_, result := evaluateResult(t, e, p.m.Meta().Applied+1, p.clock, kv.Options{}, step.op)
		if got := texts(result.Replies); !strings.HasPrefix(got, step.want) || result.Blocker.Reservation != (step.want == "") {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}
