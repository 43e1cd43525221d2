package kv_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// watchOf returns the state of a key after WATCH or its renewal; false: it has changed.
func (p *place) watchOf(w txn.Watched) (txn.Watched, bool) {
	p.t.Helper()
	reply := read(p.m, p.e, txn.Watch([]txn.Watched{w}))
	if kv.NeedsLeader(&reply) {
		_, replies := evaluateAndApply(p, txn.Watch([]txn.Watched{w}))
		reply = replies[0]
	}
	return txn.WatchedAs(w.Key, reply.Array[0].Int), reply.Array[0].Kind == command.ReplyInt
}

func execIf(w txn.Watched) command.Operation {
	t := txn.Transaction{Watched: []txn.Watched{w}, Commands: []command.Operation{set("{k}n", "1")}}
	op, _ := t.Operation()
	return op
}

// TestWatchSeesUnappliedWrites creates and removes a watched key in the entry of the transaction, and in entries that
// are only proposed.
func TestWatchSeesUnappliedWrites(t *testing.T) {
	flush := keyspace.FlushRange(*every(), true)
	for want, histories := range map[string][][]command.Operation{
		"nil":   {{set("k", "1"), do("del", "k")}, {set("k", "1"), flush}},
		"[OK ]": {{set("{k}2", "1"), do("del", "{k}2", "k")}, {set("{k}2", "1"), flush}},
	} {
		for _, ops := range histories {
			for _, entries := range [][]int{{3}, {2, 1}, {1, 2}, {1, 1, 1}} { // how many operations each has
				p := newPlace(t)
				w, _ := p.watchOf(txn.Watched{Key: []byte("k")})
				e, index, left := kv.NewEvaluator(p.e, p.m), p.m.Meta().Applied, append(ops[:2:2], execIf(w))
				var replies []command.Reply
				for _, n := range entries {
					var data []byte
					if data, replies = evaluate(t, e, index+1, p.clock, left[:n]...); data != nil {
						e.Proposed(data)
						index++
					}
					left = left[n:]
				}
				if got := text(replies[len(replies)-1]); got != want {
					t.Errorf("%q in entries of %v: got %s, want %s", ops[1].Args, entries, got, want)
				}
			}
		}
	}
}

func TestWatchExpiredKey(t *testing.T) {
	p := newPlace(t)
	p.want("before", "OK", do("set", "k", "1", "px", "5"))
	p.clock += 10
	// One entry advances the time and watches the key, so that the record is still there.
	_, replies := evaluateAndApply(p, txn.Watch([]txn.Watched{{Key: []byte("k")}}))
	w := txn.WatchedAs([]byte("k"), replies[0].Array[0].Int)
	p.clock += 10_000
	p.want("other writes", "OK", set("a", "1"))
	p.want("the key had expired before WATCH", "[OK ]", execIf(w))
}

// TestWatchEndsWithNextLiveField watches a hash that still stores an expired field, in its head or in subkeys.
func TestWatchEndsWithNextLiveField(t *testing.T) {
	for _, value := range []string{"v", strings.Repeat("v", 5000)} {
		p := newPlace(t)
		p.want("fields", "1; 1; 1",
			do("hsetex", "k", "px", "9000", "fields", "1", "a", value),
			do("hsetex", "k", "px", "5", "fields", "1", "b", value),
			do("hsetex", "k", "px", "5000", "fields", "1", "c", value))
		want := p.clock + 5000
		p.clock += 10
		key := []byte("k")
		_, replies := evaluateAndApply(p, txn.BeginWatch([][]byte{key}))
		w := txn.Began(key, &replies[0].Array[0])
		if w.Revision == 0 || w.Until != want {
			t.Errorf("values of %d bytes: got %+v, want a revision until %d", len(value), w, want)
		}
	}
}

// TestWatchOutlastsForgottenWrites writes more than a replica remembers.
func TestWatchOutlastsForgottenWrites(t *testing.T) {
	p := newPlace(t)
	first, _ := p.watchOf(txn.Watched{Key: []byte("k")})
	renewed := first
	for range 10 {
		var pairs []string
		for i := range 30_000 {
			pairs = append(pairs, fmt.Sprint(i), "")
		}
		p.want("other keys", "OK", do("mset", pairs...))
		var unchanged bool
		if renewed, unchanged = p.watchOf(renewed); !unchanged {
			t.Fatal("writes of other keys count as a change")
		}
	}
	p.want("renewed", "[OK ]", execIf(renewed))
	p.want("never renewed, so the key may have existed", "nil", execIf(first))
	p.m = openState(t, p.e, 1)
	p.want("after a restart", "nil", execIf(renewed))
}

func TestFlushingParticipantLocksItsDatabase(t *testing.T) {
	p, id := newPlace(t), attempt(1)
	p.want("before", "OK; OK", set("a", "0"), in(1, set("a", "0")))
	participant := participantOf(id, "a", keyspace.FlushRange(*every(), false), set("b", "1"))
	if got := p.prepare(participant); got.Outcome != txn.ParticipantLogged {
		t.Fatalf("got %+v", got)
	}
	p.m = openState(t, p.e, 1) // the lock is in the record
	p.want("a flushed key", "waits", get("a"))
	p.want("an absent key", "waits", set("c", "1"))
	p.want("another database", `"0"`, in(1, get("a")))
	p.step(id, "a", txn.StepCommit)
	p.want("afterwards", `nil; "1"; "0"`, get("a"), get("b"), in(1, get("a")))
}
