package core_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

func TestShardOnDemandStoresMoreRequestIDs(t *testing.T) {
	for _, onDemand := range []bool{false, true} {
		h := newHarness(t, 1, 1, func(cfg *core.Config) {
			meta, err := layout.ReadMeta(cfg.Engine, 1)
			if err != nil {
				t.Fatal(err)
			}
			meta.Remembered = 3 * katakv.MaxRememberedBytes
			b := cfg.Engine.NewBatch()
			layout.WriteMeta(b, 1, &meta)
			if err := cfg.Engine.Commit(b); err != nil {
				t.Fatal(err)
			}
		})
		m := *h.m
		m.Epoch, m.Growth.Shards = m.Epoch+1, onDemand
		h.m = &m
		h.cores[0].SetMap(h.m)
		h.elect()
		h.cores[0].Submit(h.idempotent())
		h.settle()
		if done := h.take(1)[0]; (done.Err == nil && done.Replies[0].Err == nil) != onDemand {
			t.Errorf("on demand: %t; got %v, %+v", onDemand, done.Err, done.Replies)
		}
	}
}
