package core_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// newBusyHarness returns three nodes, which count their reports of large work.
func newBusyHarness(t *testing.T, busy *int) *harness {
	h := newHarness(t, 3, 1, func(cfg *core.Config) { cfg.Busy = func(time.Duration) { *busy++ } })
	h.elect()
	h.change(placement.Change{SetHistoryBytes: &placement.SetHistoryBytes{HistoryBytes: placement.MinHistoryBytes}})
	h.settle()
	return h
}

// A core reports large work, and its leader waits for followers that apply a large entry, but not for ever.
func TestLeaderWaitsForBusyFollowers(t *testing.T) {
	busy := 0
	h := newBusyHarness(t, &busy)
	at := h.leader(1)
	isBusy := func(name string, args ...[]byte) bool {
		busy = 0
		op := command.New(name, append([][]byte{h.key(1)}, args...)...)
		h.cores[at].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{op}})
		h.settle()
		if done := h.take(1)[0]; done.Err != nil || done.Replies[0].Err != nil {
			t.Fatalf("%s: %+v", name, done)
		}
		t.Logf("%s: %d reports", name, busy)
		return busy > 0
	}
	if isBusy("rpush", nil) || !isBusy("rpush", make([][]byte, 20_000)...) || !isBusy("lrem", []byte("0"), []byte("x")) ||
		!isBusy("set", bytes.Repeat([]byte("x"), 3<<20)) {
		t.Fatal("the core must be busy with all writes but the first")
	}
	stepsDown := func() (down bool) {
		for range 3 * core.DefaultElectionTicks {
			h.cores[at].Tick()
			for _, l := range h.pass(at).Leaderships { // no message is delivered
				down = down || l.Shard == 1 && !l.Leads
			}
		}
		return down
	}
	if stepsDown() {
		t.Error("the leader has stepped down within the grace period")
	}
	if h.cores[at].SetTime(replica.Time{Monotonic: 2 * replica.BusyGrace}); !stepsDown() {
		t.Error("the leader has not stepped down after the grace period")
	}
}

// Expensive writes get a pass each, whether one client pipelines them or several send one, so other events need not
// wait for all of them.
func TestExpensiveWritesYieldTheCore(t *testing.T) {
	for _, pipelined := range []bool{false, true} {
		busy := 0
		h := newBusyHarness(t, &busy)
		at := h.leader(1)
		submit := func(ops ...command.Operation) { h.cores[at].Submit(&replica.Request{Shard: 1, Operations: ops}) }
		submit(command.New("rpush", append([][]byte{h.key(1)}, make([][]byte, 40_000)...)...))
		h.settle()
		scan := command.New("lrem", h.key(1), []byte("0"), []byte("absent"))
		busy = 0
		submit(scan)
		h.settle()
		perScan := busy
		if busy = 0; pipelined {
			submit(scan, scan, scan)
		} else {
			for range 3 {
				submit(scan)
			}
		}
		if h.pass(at); perScan == 0 || busy != perScan {
			t.Errorf("pipelined %v: one pass did %d units of work, and one scan takes %d", pipelined, busy, perScan)
		}
		if h.settle(); !pipelined && busy != 3*perScan { // the router sends the rest of a pipeline again
			t.Errorf("all passes did %d units of work, want %d", busy, 3*perScan)
		}
	}
}

// The leaders of a core propose one large entry at a time, and a shard with many of them does not starve the other.
func TestLargeEntriesTakeTurns(t *testing.T) {
	const valueBytes = 300 << 10
	h := newHarness(t, 1, 2, func(cfg *core.Config) { cfg.UnappliedBytes = valueBytes / 2 })
	h.elect()
	for _, shard := range []katakv.ShardID{1, 1, 1, 2, 2} {
		set := command.New("set", h.key(shard), bytes.Repeat([]byte("x"), valueBytes))
		h.cores[0].Submit(&replica.Request{Shard: shard, Operations: []command.Operation{set}})
	}
	h.holdDisk = true
	var order []katakv.ShardID
	for range 5 {
		h.settle()
		held := h.held
		h.held = nil
		for _, durable := range held {
			durable()
		}
		h.settle()
		order = append(order, h.take(1)[0].Request.Shard)
	}
	if want := []katakv.ShardID{1, 2, 1, 2, 1}; !slices.Equal(order, want) {
		t.Errorf("got replies from the shards %v, want %v", order, want)
	}
}
