package pebble

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
)

func TestIngestionPassesBarrier(t *testing.T) {
	failure := errors.New("the log cannot be synced")
	e := openUncompacted(t, Options{FS: vfs.NewMem(), Barrier: func() error { return failure }})
	in, err := e.NewIngestion([]engine.Span{{Start: []byte("a"), End: []byte("z")}})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(in.Set([]byte("key"), []byte("value")), in.Commit()); !errors.Is(err, failure) {
		t.Errorf("got %v, want %v", err, failure)
	}
	if _, err := e.Get([]byte("key")); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("got %v, want no key", err)
	}
}
