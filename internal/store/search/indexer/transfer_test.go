package indexer_test

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// link implements [indexer.Peers] with one source, which may be nil.
type link struct {
	source *node
	// relay may change a response, or let other events happen while it is on its way.
	relay    func(response []byte) []byte
	requests int
}

func (l *link) Sources(katakv.ShardID) []katakv.NodeID {
	if l.source == nil {
		return nil
	}
	return []katakv.NodeID{1}
}

func (l *link) Ask(_ katakv.NodeID, request []byte) []byte {
	l.requests++
	return l.relay(l.source.Serve(request, always))
}

const copiedDocuments = 2000

// newLaggingReplica returns two nodes with the same keys and index. The target has got most of them by a snapshot.
func newLaggingReplica(t *testing.T, shards int) (source, target *node, ix *schema.Index) {
	source, target = newNode(t, shards, 256<<10), newNode(t, shards, 256<<10)
	for _, n := range []*node{source, target} {
		ix = n.create(0, "SCHEMA n NUMERIC")
		n.fill(0, 10)
		n.settle()
	}
	source.fill(10, copiedDocuments)
	source.settle()
	target.link.source = source
	target.install(func() { target.fill(10, copiedDocuments) })
	return source, target, ix
}

func wantSameDocuments(t *testing.T, source, target *node, ix *schema.Index, counts indexer.Counts) {
	t.Helper()
	target.settle()
	want, err := source.search(ix)
	source.must(err)
	if got, err := target.search(ix); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %d documents, %v; want the source's %d", len(got), err, len(want))
	}
	if got := target.Counts(); got != counts || target.Reindexing() != nil {
		t.Errorf("got %+v with %v reindexing, want %+v", got, target.Reindexing(), counts)
	}
}

func TestIndexIsCopiedWhileWritesContinue(t *testing.T) {
	source, target, ix := newLaggingReplica(t, 2)
	target.link.relay = func(response []byte) []byte {
		i := target.link.requests
		for _, n := range []*node{source, target} {
			n.do(0, "HSET a:%d n -1", i)
			n.do(0, "DEL a:%d", 100+i)
			n.fill(copiedDocuments+20*i, copiedDocuments+20*i+20)
		}
		source.now += 5 * time.Second
		source.work() // merges replace the segments that are being sent
		if target.Counts().Copies == 0 && (target.Backlogged(1) || target.Backlogged(2) || len(target.Reindexing()) != 2) {
			t.Error("during a transfer, the target must accept writes and report that it is not ready")
		}
		return response
	}
	for range 3 { // lists the replicas, and finds the gap in each
		target.runOne(indexer.Update)
	}
	wantSameDocuments(t, source, target, ix, indexer.Counts{Copies: 2})
	if target.link.requests < 6 {
		t.Errorf("got %d requests, want several chunks for each shard", target.link.requests)
	}
	target.crash()
	target.replay(len(target.log))
	wantSameDocuments(t, source, target, ix, indexer.Counts{})
}

func TestTinyIndexIsCopiedWithoutReadingKeys(t *testing.T) {
	source, target := newNode(t, 1, plenty), newNode(t, 1, plenty)
	var ix *schema.Index
	for _, n := range []*node{source, target} {
		ix = n.create(0, numbers)
		n.settle()
	}
	fill := func(n *node) { n.do(0, "HSET a:1 n 1 text %s", padding) }
	fill(source)
	target.install(func() { fill(target) })
	target.link.source, target.readBytes = source, 0
	if _, err := target.search(ix); !errors.As(err, new(*indexer.BuildingError)) {
		t.Errorf("got %v before the copy", err)
	}
	if target.settle(); target.readBytes >= len(padding) {
		t.Errorf("the target has read %d bytes of its engine", target.readBytes)
	}
	wantSameDocuments(t, source, target, ix, indexer.Counts{Copies: 1})
}

func TestReplicaIsNotReadyOnceASnapshotBeginsToArrive(t *testing.T) {
	source, target, ix := newLaggingReplica(t, 1)
	applied := target.shards[1].Meta().Applied
	if target.ExpectSnapshot(1, applied); target.Reindexing() == nil {
		t.Error("the replica is ready before it has found the gap")
	}
	wantSameDocuments(t, source, target, ix, indexer.Counts{Copies: 1})

	target.ExpectSnapshot(1, applied+2) // it is lost, and the entries arrive instead
	for range 2 {
		if target.Reindexing() == nil {
			t.Error("the replica is ready before it has the entries")
		}
		target.do(1, "SET unindexed 1")
	}
	wantSameDocuments(t, source, target, ix, indexer.Counts{Copies: 1})
}

func TestCopyWaitsForTheEntriesThatItIncludes(t *testing.T) {
	source, target, ix := newLaggingReplica(t, 1)
	source.fill(copiedDocuments, copiedDocuments+5)
	target.work()
	if _, err := target.search(ix); err == nil || target.Counts().Copies != 1 || target.Reindexing() == nil {
		t.Fatalf("got %v, %+v; want a copy that is not served yet", err, target.Counts())
	}
	target.fill(copiedDocuments, copiedDocuments+5)
	wantSameDocuments(t, source, target, ix, indexer.Counts{Copies: 1})
}

func TestFailedTransferIsFollowedByARebuild(t *testing.T) {
	for name, relay := range map[string]func(l *link, response []byte) []byte{
		"no response":       func(*link, []byte) []byte { return nil },
		"a damaged header":  func(_ *link, r []byte) []byte { r[10]++; return r },
		"a damaged segment": func(_ *link, r []byte) []byte { r[len(r)/2]++; return r },
		"the stream of another shard": func(l *link, _ []byte) []byte {
			return l.source.Serve([]byte{2, byte(l.source.indexes[0].ID), 0, 0, 0}, always)
		},
	} {
		t.Run(name, func(t *testing.T) {
			source, target, ix := newLaggingReplica(t, 2)
			target.link.relay = func(response []byte) []byte { return relay(&target.link, response) }
			wantSameDocuments(t, source, target, ix, indexer.Counts{Rebuilds: 2})
			for _, n := range []*node{source, target} { // abandoned transfers keep no files
				n.Define(nil)
				if n.settle(); len(n.disk.files) > 0 {
					t.Errorf("%d files remain without indexes", len(n.disk.files))
				}
			}
		})
	}
}

func TestNewIndexDoesNotWaitForSources(t *testing.T) {
	n := newNode(t, 1, 256<<10)
	n.link.source = newNode(t, 1, 256<<10) // it does not know the index
	n.fill(0, copiedDocuments)
	n.settle()
	ix := n.create(0, "SCHEMA n NUMERIC")
	n.work()
	if n.wantCount(ix, copiedDocuments); n.link.requests != 1 || n.Counts() != (indexer.Counts{}) {
		t.Errorf("got %d requests and %+v", n.link.requests, n.Counts())
	}
}

func TestVerifyFindsAFlippedBit(t *testing.T) {
	source, target, ix := newLaggingReplica(t, 1)
	target.settle()
	read := 0
	count := func(bytes int) bool { read += bytes; return true }
	if damaged := target.Verify(1, count); damaged != 0 || read < target.Status()[0].Bytes*9/10 {
		t.Fatalf("got %d damaged indexes after %d bytes of %+v", damaged, read, target.Status())
	}
	for _, data := range slices.Collect(maps.Values(target.disk.files)) {
		data[len(data)/2] ^= 1
	}
	if damaged := target.Verify(1, count); damaged != 1 {
		t.Fatalf("got %d damaged indexes, want 1", damaged)
	}
	if _, err := target.search(ix); !errors.As(err, new(*indexer.BuildingError)) {
		t.Errorf("got %v from the damaged index", err)
	}
	wantSameDocuments(t, source, target, ix, indexer.Counts{Copies: 2, Damaged: 1})
}
