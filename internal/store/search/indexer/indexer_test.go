package indexer_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/dirtykeys"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/store/search/indexer"
)

const (
	numbers = "PREFIX 1 a: SCHEMA n NUMERIC"
	// With little memory, one step indexes about 60 documents.
	little, plenty = 1 << 20, 128 << 20
)

func (n *node) dirtyKeyBytes() (size int) {
	n.must(n.engine.Scan(engine.Span{Start: []byte{layout.PrefixDirtyKey}, End: []byte{layout.PrefixDirtyKey + 1}}, func(key, value []byte) bool {
		size += len(key) + len(value)
		return true
	}))
	return size
}

func (n *node) runOne(lane indexer.Lane) {
	n.t.Helper()
	job, _ := n.Next(lane)
	if job == nil {
		n.t.Fatalf("lane %d has no job", lane)
	}
	job(always)
}

func TestNothingIsWrittenWithoutIndexes(t *testing.T) {
	n := newNode(t, 2, little)
	n.Define(nil)
	n.fill(0, 10)
	n.settle()
	if n.Flush(); n.dirtyKeyBytes()+n.disk.syncs > 0 {
		t.Errorf("got %d bytes of dirty keys and %d syncs", n.dirtyKeyBytes(), n.disk.syncs)
	}
}

func TestDirtyKeysDoNotChangeTheChecksum(t *testing.T) {
	var sums [2]uint64
	for i := range sums {
		n := newNode(t, 1, little)
		if i == 0 {
			n.create(0, numbers)
		}
		n.fill(0, 10)
		var err error
		sums[i], _, err = snapshot.Checksum(n.engine, 1)
		n.must(err)
	}
	if sums[0] != sums[1] {
		t.Errorf("got checksums %x", sums)
	}
}

func TestDirtyKeysAreTrimmed(t *testing.T) {
	n := newNode(t, 1, plenty)
	ix, untouched := n.create(0, numbers), n.create(0, "PREFIX 1 b: SCHEMA n NUMERIC")
	n.do(0, "HSET a:first n 1")
	n.settle()
	old := n.disk.manifest
	files := map[uint64][]byte{}
	for number, data := range n.disk.files {
		files[number] = bytes.Clone(data)
	}
	for i := range 600 {
		if n.do(0, "HSET a:%d%s n 1", i, padding); i%20 == 0 {
			n.settle()
		}
	}
	if size := n.dirtyKeyBytes(); size > 500<<10 {
		t.Errorf("got %d bytes of dirty keys after 3 MB", size)
	}
	n.wantCount(untouched, 0)

	n.flush()
	n.disk.manifest, n.disk.files = old, files // its dirty keys are trimmed
	n.crash()
	n.settle()
	n.wantCount(ix, 601)

	n.Define(nil)
	if n.fill(0, 1); n.dirtyKeyBytes() > 0 {
		t.Errorf("got %d bytes of dirty keys without indexes", n.dirtyKeyBytes())
	}
}

func TestRemovedReplicaLeavesNothing(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 100)
	n.settle()
	n.must(kv.Destroy(n.engine, n.shards[1]))
	n.ReplicasChanged()
	n.settle()
	if _, err := n.search(ix); err == nil || n.dirtyKeyBytes()+len(n.disk.files) > 0 {
		t.Errorf("got %v, %d bytes of dirty keys and %d files", err, n.dirtyKeyBytes(), len(n.disk.files))
	}
}

func TestBackfillResumesAfterCrash(t *testing.T) {
	n := newNode(t, 1, little)
	n.fill(0, 1000)
	n.flush()
	n.settle()
	ix := n.create(0, numbers)
	n.runOne(indexer.Update)
	n.runOne(indexer.Transfer) // it finds no source
	for range 7 {
		n.runOne(indexer.Update)
	}
	n.runOne(indexer.Checkpoint)
	before := n.Status()[0]
	n.crash()
	_, err := n.search(ix)
	if building, ok := errors.AsType[*indexer.BuildingError](err); !ok || before.Progress < 0.3 || building.Progress < before.Progress {
		t.Fatalf("got %v after %+v", err, before)
	}
	n.settle()
	n.wantCount(ix, 1000)
}

func TestBackfillSeeksToItsPrefix(t *testing.T) {
	n := newNode(t, 1, little)
	for i := range 3000 { // more than one step could pass over
		n.do(0, "SET other:{%d}%d x", i%10, i)
	}
	n.fill(0, 5)
	n.wantCount(n.create(0, numbers), 5)
}

func TestSplitsAndCrashesRebuildNothing(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 1000)
	n.settle()
	n.fill(1000, 1050)
	n.split(n.shards[1])
	n.split(n.shardAt(katakv.SlotCount - 1))
	for range 2 { // with a manifest from before the splits, and with one that is ahead of the engine
		n.wantCount(ix, 1050)
		n.crash()
		n.work()
		n.replay(len(n.log))
		n.wantCount(ix, 1050)
		n.settle()
	}
}

func TestSnapshotCausesRebuild(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 500)
	n.settle()
	n.install(func() { n.fill(500, 510) })
	if _, err := n.search(ix); err == nil || !slices.Equal(n.Reindexing(), []katakv.ShardID{1}) {
		t.Fatalf("got %v while reindexing %v", err, n.Reindexing())
	}
	n.settle()
	if n.wantCount(ix, 510); n.Reindexing() != nil {
		t.Errorf("still reindexing %v", n.Reindexing())
	}
}

func TestTrickleOfWritesNeedsFewSyncs(t *testing.T) {
	n := newNode(t, 12, plenty)
	for range 100 {
		n.create(0, numbers)
	}
	n.settle()
	n.disk.syncs = 0
	for i := range 60 {
		n.fill(i, i+1)
		n.now += time.Second
		n.work()
	}
	if n.disk.syncs > 12 {
		t.Errorf("got %d syncs in a minute, want two for each checkpoint", n.disk.syncs)
	}
}

func TestSearchAfterEachWriteKeepsFewSegments(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	for i := range 3000 {
		n.fill(i, i+1)
		n.must(n.Read(1, ix, always, nil, func(v *indexer.View, _ func() bool) error {
			if len(v.Segments) > 24 {
				return fmt.Errorf("%d segments for %d documents", len(v.Segments), i)
			}
			return nil
		}))
		n.work()
	}
	if n.settle(); n.Status()[0].Segments > 3 {
		t.Errorf("idle with %+v", n.Status())
	}
}

func TestGraphsAreBuiltWithoutBlockingUpdates(t *testing.T) {
	n := newNode(t, 1, plenty)
	ix := n.create(0, numbers+" v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 EF_CONSTRUCTION 10")
	var slow indexer.Job
	for i := range 1500 {
		n.do(0, "HSET a:%d n 1 v %08d", i%1000, i)
		if i == 700 {
			n.wantCount(ix, 701)
			slow, _ = n.Next(indexer.LongMerge)
		}
	}
	n.now += time.Minute
	if n.work(); n.Status()[0].Documents != 1000 || len(n.disk.files) == 0 {
		t.Errorf("got %+v and %d files during a merge", n.Status(), len(n.disk.files))
	}
	slow(always)
	n.settle()
	n.wantCount(ix, 1000)
	n.must(n.Read(1, ix, always, nil, func(v *indexer.View, _ func() bool) error {
		if len(v.Segments) != 1 || v.Pending() || !v.Segments[0].Vectors(1).Column.HasGraph() {
			t.Errorf("got %d segments, pending %v; want one with a graph", len(v.Segments), v.Pending())
		}
		return nil
	}))
}

func TestBackpressureAndFullDisk(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.settle()
	if n.fill(0, 200); !n.Backlogged(1) {
		t.Error("no backpressure")
	}
	if n.work(); n.Backlogged(1) || n.resumed != 1 {
		t.Errorf("resumed %d times, want once", n.resumed)
	}

	n.disk.full = true
	n.fill(200, 9000)
	n.work()
	if _, err := n.search(ix); err == nil || n.Backlogged(1) || n.Status()[0].Bytes > little {
		t.Errorf("on a full disk: got %v, backpressure %v, %+v", err, n.Backlogged(1), n.Status())
	}
	n.disk.full = false
	n.settle()
	n.wantCount(ix, 9000)
}

func TestLargeAndUnfinishedHashes(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	for i := range 200 {
		n.do(0, "HSET a:1 f%d x n %d", i, i)
	}
	key := layout.AppendRecordKey(nil, 0, []byte("a:1"))
	data, err := n.engine.Get(key)
	n.must(err)
	n.wantCount(ix, 1)
	record, _ := layout.DecodeRecord(data)
	record.ExpireAt = layout.Unfinished
	head := layout.AppendEntryHead(nil, &layout.Entry{Flags: layout.EntrySlots, Slots: n.shards[1].Meta().Slots})
	n.propose(n.shards[1], layout.AppendEffect(head, layout.EffectPut, key, layout.AppendRecord(nil, &record)))
	n.wantCount(ix, 0)
}

func TestCrashAfterOnlyTheParentHasSeenItsSplit(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 500)
	n.settle()
	n.flush()
	n.split(n.shards[1])
	n.must(n.Read(1, ix, always, nil, func(*indexer.View, func() bool) error { return nil }))
	n.Flush()
	n.crash()
	n.work()
	n.replay(len(n.log))
	n.wantCount(ix, 500)
}

func TestLargeDocumentIsReadOnceForManyWrites(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	for i := range 10 { // each fills a step
		n.do(0, "HSET a:%d n 0 text %s", i, bytes.Repeat([]byte(padding), 15))
	}
	n.settle()
	for i := range 300 {
		n.do(0, "HINCRBY a:%d n 1", i%10)
	}
	steps := 0
	n.now += time.Minute
	for job, _ := n.Next(indexer.Update); job != nil; job, _ = n.Next(indexer.Update) {
		job(always)
		if steps++; steps == 5 {
			n.do(0, "HINCRBY a:0 n 1") // after it was read
		}
	}
	if n.wantCount(ix, 10); steps > 11 {
		t.Errorf("took %d steps for 10 documents", steps)
	}
}

func TestUnchangedDocumentKeepsItsEntry(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 10)
	n.do(0, "EXPIRE a:0 1000")
	n.settle()
	n.fill(10, 20)
	n.wantCount(ix, 20)
	n.now += time.Minute
	merge, _ := n.Next(indexer.LongMerge)
	before := n.Status()[0]
	for _, line := range []string{"HINCRBY a:0 views 1", "HSET a:0 n 0", "EXPIRE a:0 5000"} {
		n.do(0, "%s", line)
		if n.wantCount(ix, 20); n.Status()[0] != before {
			t.Fatalf("%s: got %+v, want %+v", line, n.Status()[0], before)
		}
	}
	merge(always) // the longer TTL must survive a concurrent merge, and a crash
	n.settle()
	n.flush()
	n.crash()
	for _, want := range []int{20, 19} {
		n.now += 3000 * time.Second
		n.advanceTime(n.shards[1])
		n.wantCount(ix, want)
	}

	n.fill(1, 2)
	n.execute(keyspace.FlushRange(slot.All, true))
	n.fill(1, 2)
	n.wantCount(ix, 1)
}

func TestBackpressureCountsDocumentSizes(t *testing.T) {
	n := newNode(t, 1, little)
	n.create(0, numbers)
	for i := range 30 {
		n.do(0, "HSET a:%d n 0 text %s", i, padding)
	}
	n.settle()
	for i := range 30 {
		n.do(0, "HINCRBY a:%d n 1", i)
	}
	if !n.Backlogged(1) {
		t.Errorf("no backpressure with %+v", n.Status())
	}
}

// A parent that replays its log must keep the dirty keys that its child will inherit again.
func TestReplayedSplitKeepsDirtyKeys(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 500)
	n.settle()
	n.flush()
	n.fill(500, 510)
	n.split(n.shards[1])
	n.must(n.Read(1, ix, always, nil, func(*indexer.View, func() bool) error { return nil }))
	n.Flush()
	n.crash()
	n.work()
	if obsolete := n.Recorded(&dirtykeys.Report{Shard: 1, Meta: n.shards[1].Meta()}); obsolete > n.shards[1].Meta().Applied {
		t.Errorf("dirty keys up to %d count as obsolete, but the child has not read them", obsolete)
	}
}

// A replay can put a flush from before the position into one block with later entries.
func TestCrashAfterAFlushWasReadAgain(t *testing.T) {
	n := newNode(t, 1, little)
	ix := n.create(0, numbers)
	n.fill(0, 1)
	n.settle()
	n.flush()
	n.execute(keyspace.FlushRange(slot.All, true))
	n.fill(0, 100)
	n.settle()
	n.fill(100, 101)
	n.crash()
	n.work()
	n.replay(len(n.log))
	n.now += time.Minute
	n.runOne(indexer.Update)
	n.Flush()
	n.crash()
	for range n.log {
		n.replay(1)
	}
	n.settle()
	n.wantCount(ix, 101)
}
