package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/archive"
)

// ArchiveNow waits for a restore point with everything that was written, and returns it. An idle cluster would store
// the next one a minute later, so it changes a key in database 5.
func ArchiveNow(t *testing.T, c *localcluster.Cluster, dir string) time.Time {
	t.Helper()
	now, conn := time.Now(), Dial(t, c.Nodes[0].Plain)
	Do(t, conn, "SELECT", 5)
	Do(t, conn, "INCR", "restore points")
	return ArchivedAfter(t, dir, now)
}

// ArchivedAfter waits until an archive has a restore point after the given time, and returns its newest one.
func ArchivedAfter(t *testing.T, dir string, after time.Time) (newest time.Time) {
	t.Helper()
	Eventually(t, func() error {
		r := RunKatakv(t, "restore", dir, "--list", "--json")
		var contents archive.Contents
		if r.Code != 0 {
			return errors.New(r.Stderr)
		}
		if err := json.Unmarshal([]byte(r.Stdout), &contents); err != nil {
			return err
		}
		if n := len(contents.Periods); n > 0 {
			newest = contents.Periods[n-1].To
		}
		if !newest.After(after) {
			return fmt.Errorf("the newest restore point is %v, want one after %v: %s", newest, after, contents.Problem)
		}
		return nil
	})
	return newest
}
