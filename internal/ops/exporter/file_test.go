package exporter

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/keycopy"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestFileWithoutSnapshot(t *testing.T) {
	const keys, expires = 2*remote.ScanCount + 1, 4_000_000_000_000
	source := remote.Server{Addr: require.Redis(t), Database: remote.AllDatabases}
	pool, want := remote.NewPool(source, 0), map[keycopy.Key]string{}
	for _, database := range []int{0, 3} {
		var commands [][]any
		for i := range keys {
			name, value := strconv.Itoa(i), strconv.Itoa(i+database)
			want[keycopy.Key{Database: database, Name: name}] = value
			commands = append(commands, []any{"SET", name, value, "PXAT", expires})
		}
		if err := remote.FirstError(pool.Run(t.Context(), database, commands...)); err != nil {
			t.Fatal(err)
		}
	}
	none := func() (backup.SnapshotSource, error) { return nil, NoSnapshotError("too old") }
	config := keycopy.Config{Source: source, OnProgress: func(keycopy.Progress) {}}
	file, err := WriteFile(t.Context(), filepath.Join(t.TempDir(), "dump.rdb"), none, config)
	if err != nil || file.NoSnapshot != "too old" || file.Keys != 2*keys {
		t.Fatalf("got %+v, %v", file, err)
	}
	data, err := os.ReadFile(file.Name)
	if err != nil || int64(len(data)) != file.Size {
		t.Fatalf("read %d of %d bytes: %v", len(data), file.Size, err)
	}
	got := map[keycopy.Key]string{}
	records, err := rdb.NewReader(bytes.NewReader(data), len(data))
	for err == nil {
		var r *rdb.Record
		if r, err = records.Next(); err == nil && r.ExpireAt == expires {
			got[keycopy.Key{Database: r.Database, Name: string(r.Key)}] = string(r.Value.Text)
		}
	}
	if !errors.Is(err, io.EOF) || !maps.Equal(got, want) {
		t.Errorf("the file differs from the source: %d of %d keys have their expiry (%v)", len(got), len(want), err)
	}
}
