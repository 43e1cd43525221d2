package pebble

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

func TestSlowDiskIsReported(t *testing.T) {
	for _, delay := range []time.Duration{slowOperation / 2, slowOperation} {
		synctest.Test(t, func(t *testing.T) {
			slow := errorfs.InjectorFunc(func(errorfs.Op) error {
				time.Sleep(delay)
				return nil
			})
			var log strings.Builder
			fs := &tableFiles{FS: errorfs.Wrap(vfs.NewMem(), slow), log: slog.New(slog.NewTextHandler(&log, nil))}
			f, err := fs.Create("1.sst", vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			err = errors.Join(f.Sync(), f.Close())
			if warned := strings.Contains(log.String(), "disk is slow"); err != nil || warned != (delay == slowOperation) {
				t.Errorf("a sync of %v gives the error %v and the log %q", delay, err, log.String())
			}
		})
	}
}
