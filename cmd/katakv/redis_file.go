package main

import (
	"fmt"
	"path/filepath"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// refuseRedisPath returns advice if a command other than import is given data of Redis, and otherwise nil.
func refuseRedisPath(path string) error { return refuseRedisData(path, redisfiles.Identify(path)) }

// refuseRedisData returns an error that points to 'katakv import' if format is one of Redis's file formats, and
// otherwise nil. The suggested source is what import accepts: the directory for one file of a multi-part AOF, and
// dump.rdb for a directory with an RDB file. The path "-" is standard input.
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
