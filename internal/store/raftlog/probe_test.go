package raftlog_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/raftlog"
)

func TestProbesKeepTheLogIntactAndSmall(t *testing.T) {
	opts := raftlog.Options{FS: vfs.NewMem(), SegmentBytes: 2048}
	l, _, err := raftlog.Open(dir, opts)
	must(t, err)
	must(t, l.Append(one(raftlog.Update{Shard: 1, Replica: 1, Entries: entries(1, 3, "a")})))
	for range 1000 {
		before := l.WrittenBytes()
		if must(t, l.Probe()); l.WrittenBytes() == before {
			t.Fatal("a probe wrote nothing")
		}
		must(t, l.Tidy())
	}
	if s := l.Stats(); s.Segments > 3 || s.RemovedSegments == 0 {
		t.Errorf("got %+v, want old segments removed", s)
	}
	must(t, l.Close())
	_, rec, err := raftlog.Open(dir, opts)
	must(t, err)
	if len(rec.Replicas) != 1 || len(rec.Replicas[0].Entries) != 3 {
		t.Errorf("got %+v, want the three entries", rec.Replicas)
	}
}
