package node

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

func TestAuditVerifiesIndexesInItsTurn(t *testing.T) {
	e := engine.NewMemory()
	b := e.NewBatch()
	layout.WriteMeta(b, 1, &layout.Meta{Replica: 1, Slots: &slot.Split(1)[0], Applied: 1, AppliedTerm: 1})
	if err := e.Commit(b); err != nil {
		t.Fatal(err)
	}
	a := &auditor{group: group.New(), running: make(chan struct{}, 1)}
	a.verifyIndexes = func(katakv.ShardID) bool {
		if len(a.running) == 0 {
			t.Error("other audits can read at the same time")
		}
		return true
	}
	result, err := a.run(&replica.Audit{Shard: 1, Replica: 1, Index: 1, View: e.NewSnapshot()})
	if err != nil || !result.DamagedIndexes || len(a.running) > 0 {
		t.Errorf("got %+v, %v, with %d audits still running", result, err, len(a.running))
	}
}
