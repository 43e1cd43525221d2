package exporter

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/ops/backup"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy"
)

func TestNoFileWithoutSnapshot(t *testing.T) {
	dir, unavailable := t.TempDir(), errors.New("no snapshot")
	none := func() (backup.SnapshotSource, error) { return nil, unavailable }
	_, err := WriteFile(t.Context(), filepath.Join(dir, "dump.rdb"), none, keycopy.Config{})
	if !errors.Is(err, unavailable) {
		t.Errorf("got %v", err)
	}
	files, err := os.ReadDir(dir)
	if len(files) > 0 || err != nil {
		t.Errorf("the directory has %v, %v", files, err)
	}
}
