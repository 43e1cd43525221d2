package pebble_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
)

// A node that gets a replica back must not use what it has derived from the old one.
func TestIngestionDropsDerivedData(t *testing.T) {
	e := open(t, vfs.NewMem())
	defer closeEngine(t, e)
	inside, outside := []byte{'k' | engine.DerivedBit, '1'}, []byte{'l' | engine.DerivedBit, '1'}
	e.KeepDerived(inside, []byte("inside"))
	e.KeepDerived(outside, []byte("outside"))
	if got := e.Derived(inside); string(got) != "inside" {
		t.Fatalf("before: got %q", got)
	}
	in, err := e.NewIngestion([]engine.Span{{Start: []byte("k"), End: []byte("l")}})
	if err != nil {
		t.Fatal(err)
	}
	if err := in.Commit(); err != nil {
		t.Fatal(err)
	}
	if dropped, left := e.Derived(inside), e.Derived(outside); dropped != nil || string(left) != "outside" {
		t.Errorf("got %q and %q", dropped, left)
	}
}
