package core_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
)

type laggingIndexes struct{ backlogged bool }

func (*laggingIndexes) Filter() *dirtykeys.Filter               { return nil }
func (*laggingIndexes) Recorded(*dirtykeys.Report) katakv.Index { return 0 }
func (*laggingIndexes) ReplicasChanged()                        {}
func (x *laggingIndexes) Backlogged(katakv.ShardID) bool        { return x.backlogged }

func TestIndexBacklogDelaysOnlyWrites(t *testing.T) {
	indexes := &laggingIndexes{backlogged: true}
	h := newHarness(t, 3, 1, func(cfg *core.Config) { cfg.Indexes = indexes })
	h.elect()
	c, read := h.cores[h.leader(1)], h.request(1, "get")
	c.Submit(h.request(1, "incr"))
	c.Submit(read)
	h.ticks(2)
	if done := h.take(1)[0]; done.Request != read {
		t.Fatalf("got %+v, want the read", done)
	}
	indexes.backlogged = false
	c.BacklogEnded(1)
	h.settle()
	if done := h.take(1)[0]; done.Err != nil || done.Replies[0].Int != 1 {
		t.Fatalf("got %+v, want the write", done)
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
