package indexer_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/search/indexer"
	"github.com/katakv/katakv/internal/store/search/schema"
)

// newSavedIndex returns a node whose index is in one file, and has been searched.
func newSavedIndex(t *testing.T) (n *node, ix *schema.Index, file []byte) {
	n = newNode(t, 1, plenty)
	ix = n.create(0, numbers)
	n.fill(0, 500)
	n.settle()
	n.wantCount(ix, 500)
	if len(n.disk.files) != 1 {
		t.Fatalf("got %d files, want 1", len(n.disk.files))
	}
	for _, file = range n.disk.files {
	}
	return n, ix, file
}

func TestSearchFindsDamageAndCausesRepair(t *testing.T) {
	for name, notice := range map[string]func(*disk){
		"the block is read from the disk again": func(d *disk) { d.epoch.Advance() },
		"the file is written to":                func(d *disk) { d.stamp++ },
	} {
		t.Run(name, func(t *testing.T) {
			n, ix, file := newSavedIndex(t)
			notice(n.disk)
			n.wantCount(ix, 500) // that alone is no damage
			file[100] ^= 1
			notice(n.disk)
			err := n.Read(1, ix, always, nil, func(v *indexer.View, _ func() bool) error {
				v.Segments[0].Record(0)
				return nil
			})
			if err == nil {
				t.Error("the search has succeeded")
			}
			n.settle()
			if n.wantCount(ix, 500); n.Counts() != (indexer.Counts{Damaged: 1, Rebuilds: 1}) {
				t.Errorf("got %+v", n.Counts())
			}
		})
	}
}

func TestVerifyFindsADeletedFile(t *testing.T) {
	n, ix, _ := newSavedIndex(t)
	clear(n.disk.files)
	n.wantCount(ix, 500) // the mapping remains
	if damaged := n.Verify(1, func(int) bool { return true }); damaged != 1 {
		t.Fatalf("got %d damaged indexes, want 1", damaged)
	}
	n.settle()
	if n.wantCount(ix, 500); len(n.disk.files) == 0 {
		t.Error("the index has no file")
	}
}
