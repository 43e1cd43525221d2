package pebble

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/disk"
)

// tableSuffix is the suffix of files that never change once they are written.
const tableSuffix = ".sst"

// SearchName is a subdirectory for the search indexes. They are derived from the engine, so whatever replaces or
// deletes its directory discards them too, and [Clone] leaves them out.
const SearchName = "search"

// Clone copies a closed engine from one directory to another, which must not exist. It links tables instead of copying
// them where the file system can, as neither engine ever changes them. The clone is durable on return.
func Clone(from, to string) error {
	fs := vfs.Default
	names, err := fs.List(from)
	if err != nil {
		return fmt.Errorf("clone state engine: %w", err)
	}
	if err := fs.MkdirAll(to, 0o755); err != nil {
		return fmt.Errorf("clone state engine: %w", err)
	}
	for _, name := range names {
		source, target := fs.PathJoin(from, name), fs.PathJoin(to, name)
		switch {
		case name == stagingName || name == SearchName || name == "LOCK":
			// These are unfinished tables, data derived from the engine, and Pebble's lock file: the clone needs
			// none.
			continue
		case strings.HasSuffix(name, tableSuffix):
			err = vfs.LinkOrCopy(fs, source, target)
		default:
			err = vfs.Copy(fs, source, target)
		}
		if err != nil {
			return fmt.Errorf("clone state engine: %w", err)
		}
	}
	if err := disk.SyncDir(to); err != nil {
		return fmt.Errorf("clone state engine: sync %s: %w", to, err)
	}
	return nil
}
