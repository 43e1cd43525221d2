package main

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

func TestAuditWaitsLongerForALargeShard(t *testing.T) {
	large := adminapi.ShardRow{ID: 2, Usage: &placement.Usage{Bytes: 4 << 30}}
	view := &adminapi.ClusterView{Shards: []adminapi.ShardRow{{ID: 1}, large}}
	for shard, want := range map[katakv.ShardID]time.Duration{1: 30 * time.Second, 2: 1054 * time.Second} {
		got := auditPatience(view, shard)
		if got != want {
			t.Errorf("%v: got %v, want %v", shard, got, want)
		}
	}
}
