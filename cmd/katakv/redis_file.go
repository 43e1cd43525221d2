package main

import (
	"fmt"
	"path/filepath"

	"github.com/katakv/katakv/internal/ops/redisfiles"
)

// refuseRedisPath returns advice if a command other than import is given data of Redis, and otherwise nil.
func refuseRedisPath(path string) error { return refuseRedisData(path, redisfiles.Identify(path)) }

func refuseRedisData(path string, format redisfiles.Format) error {
	source := path
	switch format {
	case redisfiles.Unknown:
		return nil
	case redisfiles.AOFPart:
		source = filepath.Dir(path)
	case redisfiles.RDBDirectory:
		source = filepath.Join(path, "dump.rdb")
	case redisfiles.RDB, redisfiles.AOF:
	}
	if path == "-" {
		path, source = "the input", "FILE"
	}
	return fmt.Errorf("%s is data of Redis: copy it into a cluster with 'katakv import %s'", path, source)
}
