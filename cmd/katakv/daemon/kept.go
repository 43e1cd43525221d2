package daemon

import (
	"io/fs"
	"path/filepath"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
)

// keptData returns what restores and snapshots have set aside, and the operator may delete. It reads the disk.
func (c *Config) keptData() (kept adminapi.KeptData) {
	add := func(name string, dirs []string) {
		var bytes int64
		for _, dir := range dirs {
			bytes += treeBytes(dir)
		}
		if bytes > 0 {
			kept = append(kept, adminapi.KeptPath{Path: absolute(name), Bytes: bytes})
		}
	}
	var replaced []string
	for _, name := range datadir.Replaced(c.Data) {
		replaced = append(replaced, filepath.Join(c.Data, name))
	}
	add(filepath.Join(c.Data, "replaced-*"), replaced)
	if c.Redis != nil {
		originals := filepath.Join(c.Redis.Dir, redisfiles.OriginalsName)
		add(originals, []string{originals})
	}
	return kept
}

// treeBytes returns the size of the readable files in a directory and below it.
func treeBytes(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // the function never fails
		if err != nil || entry.IsDir() {
			return nil
		}
		info, err := entry.Info()
		if err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
