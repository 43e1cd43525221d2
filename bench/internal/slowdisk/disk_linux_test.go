package slowdisk_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/bench/internal/slowdisk"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestMain(m *testing.M) {
	slowdisk.RunIfHelper()
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyUncachedReadsAreDelayed(t *testing.T) {
	require.Root(t)
	require.Available(t, slowdisk.Available())
	dir := filepath.Join(t.TempDir(), "disk")
	disk, err := slowdisk.Create(dir, 32<<20)
	must(t, err)
	defer func() {
		must(t, disk.Close())
		if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the disk's directory is left: %v", err)
		}
	}()
	want := bytes.Repeat([]byte("data"), 4096)
	file, err := os.Create(filepath.Join(disk.Dir(), "file"))
	must(t, err)
	defer file.Close()
	_, err = file.Write(want)
	must(t, err)
	must(t, file.Sync())

	for _, step := range []struct {
		name            string
		delay           time.Duration
		cached, delayed bool
	}{
		{name: "no delay"},
		{name: "delay", delay: time.Millisecond, delayed: true},
		{name: "page cache", delay: time.Millisecond, cached: true},
		{name: "delay switched off"},
	} {
		if !step.cached {
			must(t, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
		}
		before, err := disk.SetDelay(step.delay)
		must(t, err)
		got := make([]byte, len(want))
		_, err = file.ReadAt(got, 0)
		must(t, err)
		after, err := disk.SetDelay(step.delay)
		must(t, err)
		if !bytes.Equal(got, want) {
			t.Errorf("%s: read other bytes than were written", step.name)
		}
		if (after > before) != step.delayed {
			t.Errorf("%s: got %d delayed reads, want any: %t", step.name, after-before, step.delayed)
		}
	}
}
