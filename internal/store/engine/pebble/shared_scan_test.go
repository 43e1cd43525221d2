package pebble_test

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// TestIngestionReplacesSharedRecords reads a span as one version before and after its contents are replaced, as on a
// node that gets a replica back.
func TestIngestionReplacesSharedRecords(t *testing.T) {
	e := open(t, vfs.NewMem())
	defer closeEngine(t, e)
	span := engine.Span{Start: []byte("k"), End: []byte("l")}
	for _, want := range []string{"old", "new"} {
		in, err := e.NewIngestion([]engine.Span{span})
		if err != nil {
			t.Fatal(err)
		}
		if err := in.Set([]byte("k1"), []byte(want)); err != nil {
			t.Fatal(err)
		}
		if err := in.Commit(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"", want, want} { // the first scan keeps nothing
			if got := scanShared(t, e, span, 7); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}
}

// TestOldVersionsOfGroupsTakeNoMemory reads a span that changes all the time, as a leaderboard does.
func TestOldVersionsOfGroupsTakeNoMemory(t *testing.T) {
	e := open(t, vfs.NewMem(), func(o *pebble.Options) { o.CacheBytes = 64 << 20 })
	defer closeEngine(t, e)
	span := engine.Span{Start: []byte("k"), End: []byte("l")}
	for version := range uint64(2000) {
		b, want := e.NewBatch(), fmt.Sprintf("%1000d", version)
		b.Set([]byte("k1"), []byte(want))
		if err := e.Commit(b); err != nil {
			t.Fatal(err)
		}
		if got := scanShared(t, e, span, version) + scanShared(t, e, span, version); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if got := e.Metrics().ValueCacheBytes; got > 100<<10 {
		t.Errorf("the cache takes %d bytes", got)
	}
}

// scanShared returns the values of a span that the engine keeps.
func scanShared(t *testing.T, e *pebble.Engine, span engine.Span, version uint64) (values string) {
	t.Helper()
	group := engine.Group{Span: span, Version: version, Unchanged: func() bool { return true }}
	_, err := e.ScanShared(group, func(_, value []byte) bool {
		values += string(value)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return values
}
