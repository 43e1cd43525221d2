package pebble

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/base/clock"
)

// slowOperation is far more than a healthy disk takes to write or sync a part of a table.
const slowOperation = 5 * time.Second

// timedFile logs a warning after a slow write or sync. Pebble's own check would wake an idle node, since it has a timer
// for each open file.
type timedFile struct {
	vfs.File
	name string
	log  *slog.Logger
}

func (f *timedFile) warnIfSlow(began time.Time) {
	took := clock.Wall().Sub(began)
	if took >= slowOperation {
		f.log.Warn("disk is slow", "path", f.name, "duration", took)
	}
}

// Write implements vfs.File.
func (f *timedFile) Write(p []byte) (int, error) {
	defer f.warnIfSlow(clock.Wall())
	return f.File.Write(p)
}

// Sync implements vfs.File.
func (f *timedFile) Sync() error {
	defer f.warnIfSlow(clock.Wall())
	return f.File.Sync()
}

// SyncData implements vfs.File.
func (f *timedFile) SyncData() error {
	defer f.warnIfSlow(clock.Wall())
	return f.File.SyncData()
}

// SyncTo implements vfs.File.
func (f *timedFile) SyncTo(length int64) (fullSync bool, err error) {
	defer f.warnIfSlow(clock.Wall())
	return f.File.SyncTo(length)
}
