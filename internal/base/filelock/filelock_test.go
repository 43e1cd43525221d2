package filelock_test

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/base/filelock"
)

func open(t *testing.T, path string) *os.File {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

// TestCloseReleasesASharedDescriptor duplicates the descriptor, as fork does.
func TestCloseReleasesASharedDescriptor(t *testing.T) {
	dir := t.TempDir()
	first, second := open(t, dir), open(t, dir)
	if err := filelock.Try(first); err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(first.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(inherited) })
	if err := filelock.Try(second); !errors.Is(err, filelock.ErrHeld) {
		t.Fatalf("while the lock is held: got %v, want ErrHeld", err)
	}
	if err := filelock.Close(first); err != nil {
		t.Fatal(err)
	}
	if err := filelock.Try(second); err != nil {
		t.Errorf("after Close: %v", err)
	}
}
