package restores

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// renumber makes the recorded inode numbers of Redis's files differ from the present ones, as gVisor does. Those of
// the directory and its marker stay, since gVisor counts from the start and so may give them the same numbers again.
func renumber(t *testing.T, c *config) {
	number := regexp.MustCompile(`(number\\?": ?\\?")\d+`)
	place := regexp.MustCompile(`,"place":.*`)
	for _, name := range []string{"ADOPTED", "STOPPED"} {
		if !exists(c.dir, dataDir, name) {
			continue
		}
		path := filepath.Join(c.dir, dataDir, name)
		text, err := os.ReadFile(path)
		must(t, err)
		kept := place.Find(text)
		changed := number.ReplaceAll(text[:len(text)-len(kept)], []byte("${1}1"))
		must(t, os.WriteFile(path, append(changed, kept...), 0o600))
	}
}

// copyAll continues in a copy of the volume, which has the same modification times.
func copyAll(t *testing.T, c *config) {
	copied := t.TempDir()
	shell(t, c.dir, `cp -a . "$1"`, copied)
	c.dir = copied
}

// TestOwnSnapshotsWithOtherInodes crashes more often than KataKV keeps snapshots for.
func TestOwnSnapshotsWithOtherInodes(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *config){"renumbered": renumber, "copied": copyAll} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newConfig(t)
			for i := range redisfiles.MaxExpendable + 2 {
				s := startKatakv(t, c, "").write(fmt.Sprint(i))
				s.do("SAVE")
				s.stop(kill)
				change(t, &c)
			}
			kept := keptFiles(c)
			if len(kept) != redisfiles.MaxExpendable {
				t.Errorf("want %d snapshots, got %q", redisfiles.MaxExpendable, kept)
			}
		})
	}
}

// TestOtherInodeNumbersRestoreNothing has an older RDB file that nobody has touched, and then puts it back.
func TestOtherInodeNumbersRestoreNothing(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	c.appendOnly = true
	s := startKatakv(t, c, "").write("saved")
	s.do("SAVE")
	s.write("later").stop(shutdownNoSave)
	renumber(t, &c)
	startKatakv(t, c, "").want("saved later").stop(shutdownNoSave)
	renumber(t, &c)
	shell(t, c.dir, "cp -p dump.rdb backup; mv backup dump.rdb")
	startKatakv(t, c, "").want("saved")
}
