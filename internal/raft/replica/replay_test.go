package replica_test

import (
	"maps"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// TestReplay has a state at index 2, and a log of ten entries in which the fifth is a split and the eighth is the last
// one known to be committed.
func TestReplay(t *testing.T) {
	slots := &slot.Range{First: 0, Last: 99}
	split := &layout.Split{Child: 2, At: 50, Configured: 1, Replicas: []layout.SplitReplica{{Parent: 1, Child: 2}}}
	for name, test := range map[string]struct {
		appliedTerm katakv.Term
		keptBytes   int
		want        map[katakv.ShardID]katakv.Index
		wantEntries int
	}{
		"committed entries are applied": {1, 0, map[katakv.ShardID]katakv.Index{1: 8, 2: 5}, 3},
		"a short log is left to Raft":   {1, 1 << 20, map[katakv.ShardID]katakv.Index{1: 2}, 9},
		"the state has another term":    {2, 0, map[katakv.ShardID]katakv.Index{1: 2}, 9},
	} {
		t.Run(name, func(t *testing.T) {
			e := engine.NewMemory()
			batch := e.NewBatch()
			layout.WriteMeta(batch, 1, &layout.Meta{
				Replica: 1, Applied: 2, AppliedTerm: test.appliedTerm, Slots: slots,
				ConfState: &raftpb.ConfState{Voters: []uint64{1}},
			})
			check(t, e.Commit(batch))
			check(t, e.Flush())
			update := raftlog.Update{Shard: 1, Replica: 1, HardState: &raftpb.HardState{Commit: new(uint64(8))}}
			for index := range uint64(10) {
				update.Entries = append(update.Entries, &raftpb.Entry{Index: new(index + 1), Term: new(uint64(1))})
			}
			update.Entries[4].Data = split.Entry(slots)
			options := raftlog.Options{FS: vfs.NewMem(), SegmentBytes: 4 << 10}
			log, _, err := raftlog.Open("log", options)
			check(t, err)
			check(t, log.Append([]*raftlog.Batch{{Updates: []raftlog.Update{update}}}))
			check(t, log.Close())

			options.Replay = replica.Replay{Engine: e, KeptBytes: test.keptBytes}.Run
			recovered, err := raftlog.Read("log", options)
			check(t, err)
			metas, err := inventory.ListMetas(e.Crash())
			check(t, err)
			durable := make(map[katakv.ShardID]katakv.Index)
			for i := range metas {
				durable[metas[i].Shard] = metas[i].Applied
			}
			entries := len(recovered.Replicas[0].Entries)
			if !maps.Equal(durable, test.want) || entries != test.wantEntries {
				t.Errorf("got %v and %d loaded entries, want %v and %d", durable, entries, test.want, test.wantEntries)
			}
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
