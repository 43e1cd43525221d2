package kv_test

import (
	"testing"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// TestReplayFinishesTransactions restores a shard at a moment at which transactions were under way.
func TestReplayFinishesTransactions(t *testing.T) {
	p := newPlace(t)
	p.prepare(participantOf(attempt(1), "a", set("a", "all parts are there")))
	p.prepare(participantOf(attempt(1), "b", set("b", "all parts are there")))
	p.prepare(participantOf(attempt(2), "{a}2", set("{a}2", "one part is missing")))
	p.prepare(participantOf(attempt(3), "{b}3", set("{b}3", "the anchor's part is missing")))
	p.prepare(participantOf(attempt(4), "{a}4", set("{a}4", "committed")))
	p.prepare(participantOf(attempt(4), "{b}4", set("{b}4", "committed")))
	p.step(attempt(4), "a", txn.StepCommit)
	p.prepare(participantOf(attempt(5), "{a}5", set("{a}5", "applied early")))
	p.prepare(participantOf(attempt(5), "{b}5", set("{b}5", "applied early")))
	p.step(attempt(5), "b", txn.StepApplyEarly)

	e := engine.NewMemory()
	replay := kv.NewReplay(e)
	if err := replay.Install(1, slot.All, stream(chunks(t, p.e, 1000))); err != nil {
		t.Fatal(err)
	}
	if err := replay.FinishTransactions(); err != nil {
		t.Fatal(err)
	}
	m := openState(t, e, 1)
	for key, want := range map[string]string{
		"a": `"all parts are there"`, "b": `"all parts are there"`, "{a}2": "nil", "{b}3": "nil",
		"{a}4": `"committed"`, "{b}4": `"committed"`, "{a}5": `"applied early"`, "{b}5": `"applied early"`,
	} {
		if got := text(read(m, e, get(key))); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}
