package core_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

type laggingIndexes struct{ backlogged bool }

var indexedKeys = dirtykeys.NewFilter([]dirtykeys.Scope{{ID: 1, Prefixes: []string{"{a}doc"}}})

func (*laggingIndexes) Filter() *dirtykeys.Filter               { return indexedKeys }
func (*laggingIndexes) Transacting(*dirtykeys.Report)           {}
func (*laggingIndexes) Recorded(*dirtykeys.Report) katakv.Index { return 0 }
func (*laggingIndexes) ReplicasChanged()                        {}
func (x *laggingIndexes) Backlogged(katakv.ShardID) bool        { return x.backlogged }

// parsed returns the operations for some command lines.
func parsed(lines ...string) (ops []command.Operation) {
	for _, line := range lines {
		words := bytes.Fields([]byte(line))
		ops = append(ops, command.New(string(words[0]), words[1:]...))
	}
	return ops
}

func TestIndexBacklogDelaysOnlyIndexedKeys(t *testing.T) {
	multi := func(lines ...string) []command.Operation {
		op, _ := (&txn.Transaction{Commands: parsed(lines...)}).Operation()
		return []command.Operation{op}
	}
	prepare := func(number uint64, lines ...string) []command.Operation {
		p := txn.Participant{Transaction: txn.ID{Node: 1, Number: number}, Slots: []katakv.Slot{0}, Commands: parsed(lines...)}
		return []command.Operation{p.Operation()}
	}
	commit := func(number uint64) []command.Operation {
		return []command.Operation{txn.StepOf(txn.ID{Node: 1, Number: number}, 0, txn.StepCommit)}
	}
	const script = "eval redis.call('incr',KEYS[1]);redis.pcall('hset',ARGV[1],'f',1) 1 {a}n "
	indexes, busy := &laggingIndexes{}, false
	h := newHarness(t, 1, 1, func(cfg *core.Config) {
		cfg.Indexes, cfg.Busy = indexes, func(time.Duration) { busy = true }
	})
	c, m := h.cores[0], *h.m
	m.Epoch++
	c.SetMap(&m)
	h.elect()
	submit := func(ops []command.Operation) {
		c.Submit(&replica.Request{Shard: 1, Operations: ops})
		h.settle()
	}
	passes := func(ops []command.Operation) []command.Reply {
		t.Helper()
		submit(ops)
		done := h.take(1)[0]
		if done.Err != nil || done.Replies[0].Err != nil {
			t.Fatalf("%q: got %+v", ops[0].Args, done)
		}
		return done.Replies
	}
	passes(parsed("hset {a}doc:old f 1", "hset {a}doc:gone f 1", "hset {a}source f 1"))
	passes(prepare(1, "hset {a}doc:prepared f 1"))

	indexes.backlogged = true
	delayed := [][]command.Operation{
		parsed("hset {a}doc:1 f 1", "incr {a}n"), parsed("json.set {a}doc:2 $ 1"), parsed("expire {a}doc:old 9999"),
		parsed("copy {a}source {a}doc:3"), parsed("rename {a}source {a}doc:4"),
		multi("incr {a}n", "hset {a}doc:5 f 1"), parsed(script + "{a}doc:6"), prepare(2, "hset {a}doc:7 f 1"),
	}
	for _, ops := range delayed {
		submit(ops)
	}
	if h.ticks(1); !busy {
		t.Error("the delayed writes get no overtime")
	}
	h.take(0)
	passes(parsed("hset {a}other f 1"))
	passes(parsed("set {a}doc:string 1"))
	passes(parsed("del {a}doc:gone"))
	passes(multi("hget {a}doc:old f", "incr {a}n"))
	passes(parsed(script + "{a}other"))
	passes(prepare(3, "incr {a}n"))
	passes(commit(3))
	passes(commit(1))
	// The router sends the rest of a pipeline again.
	got := passes(parsed("incr {a}n", "hset {a}doc:8 f 1", "incr {a}n"))
	if got[0].Int != 4 || got[2].Err == nil || got[2].Err.Code != katakv.CodeNoRoom {
		t.Errorf("a pipeline: got %+v", got)
	}
	// Even strings must not let the backlog grow without limit.
	submit(parsed("mset" + strings.Repeat(" {a}doc:string 1", 1<<16)))
	h.take(0)

	indexes.backlogged = false
	c.BacklogEnded(1)
	h.settle()
	for i, done := range h.take(len(delayed) + 1)[:len(delayed)] {
		if &done.Request.Operations[0] != &delayed[i][0] || done.Err != nil || done.Replies[0].Err != nil {
			t.Errorf("%q: got %+v", delayed[i][0].Args, done)
		}
	}
	passes(commit(2))
	got = passes(parsed("incr {a}n", "exists {a}doc:prepared {a}doc:4 {a}doc:6 {a}doc:7"))
	if got[0].Int != 8 || got[1].Int != 4 {
		t.Errorf("in the end: got %+v", got)
	}
}

// Otherwise its transaction would keep its locks on other shards, whose holds wait for those.
func TestHoldRefusesParticipantThatWaitsForIndexes(t *testing.T) {
	for _, hold := range []internode.PinStep{
		{Action: internode.TakePin, Hold: time.Second},
		{Action: internode.HoldParticipants, Hold: time.Second, Searches: 1},
	} {
		h := newHarness(t, 1, 1, func(cfg *core.Config) { cfg.Indexes = &laggingIndexes{backlogged: true} })
		c, m := h.cores[0], *h.m
		m.Epoch++
		c.SetMap(&m)
		h.elect()
		submit := func(op command.Operation) {
			c.Submit(&replica.Request{Shard: 1, Operations: []command.Operation{op}})
			h.settle()
		}
		p := txn.Participant{Transaction: txn.ID{Node: 1}, Slots: []katakv.Slot{0}, Commands: parsed("hset {a}doc f 1")}
		submit(p.Operation())
		h.take(0)
		submit(hold.Operation())
		h.take(2)
		submit(internode.PinStep{Action: internode.ReleasePin}.Operation())
	}
}

func TestReplicaWithIndexesLeads(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	preferred := h.leader(1)
	second, third := (preferred+1)%3, (preferred+2)%3
	for _, step := range []struct {
		reindexing []int
		leader     int
	}{{[]int{0, 1, 2}, preferred}, {[]int{preferred, second}, third}, {nil, preferred}} {
		for _, c := range h.cores {
			for i := range h.cores {
				if c.SetReindexing(h.m.Nodes[i].ID, nil); slices.Contains(step.reindexing, i) {
					c.SetReindexing(h.m.Nodes[i].ID, []katakv.ShardID{1})
				}
			}
		}
		if h.ticks(100); h.leaderNow(1) != step.leader {
			t.Errorf("while %v reindex, %d leads; want %d", step.reindexing, h.leaderNow(1), step.leader)
		}
	}
}
