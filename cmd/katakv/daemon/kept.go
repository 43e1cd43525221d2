package daemon

import (
	"path/filepath"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
)

// keptData returns what restores and snapshots have set aside, and the operator may delete. It reads the disk.
func (c *Config) keptData() (kept adminapi.KeptData) {
	add := func(name string, dirs []string) {
		var bytes int64
		for _, dir := range dirs {
			bytes += disk.TreeBytes(dir)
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
