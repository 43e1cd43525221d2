package search

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestCopiesCarryDefinitions(t *testing.T) {
	primary := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 3})
	target := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	archive, backup, rdb := t.TempDir(), filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "dump.rdb")
	harness.Change(t, primary, "set", "feed=true", "archive="+archive, "search-default-dialect=2")
	harness.ArchivedAfter(t, archive, time.Time{})
	source, copied := rotate(t, 0, primary.Nodes...), rotate(t, 0, target.Nodes...)
	source.seed(30)
	rotate(t, 3, primary.Nodes...).seed(5)
	wantCopy := func() {
		t.Helper()
		awaitIndexCount(t, 2, target.Nodes...)
		copied.await(30, "DBSIZE")
		copied.want(30, countSeeded)
		three := rotate(t, 3, target.Nodes...)
		three.await(5, "DBSIZE")
		three.want(5, countSeeded)
		copied.await("2 search-default-dialect", "CONFIG GET search-default-dialect")
		harness.Change(t, target, "set", "search-default-dialect=1")
	}

	t.Log("RDB export")
	exported := harness.RunKatakv(t, "export", rdb, "--addr", primary.Nodes[0].HTTP)
	harness.WantTold(t, "export", exported.Stderr+exported.Stdout, `LEFT OUT: search index "idx"`, "in Redis", "35 keys")
	if data, err := os.ReadFile(rdb); err != nil || bytes.Contains(data, []byte("definitions")) {
		t.Errorf("the RDB file has the definitions as a key, or: %v", err)
	}

	t.Log("backup")
	harness.Change(t, primary, "backup", backup)
	harness.WantTold(t, "restore", harness.Change(t, target, "restore", backup), "Search indexes restored: 2")
	wantCopy()
	one := harness.Change(t, target, "restore", backup, "--database", "3", "--into", "9")
	harness.WantTold(t, "restore of one database", one, "search-default-dialect=2")
	copied.want("1 search-default-dialect", "CONFIG GET search-default-dialect")
	rotate(t, 9, target.Nodes...).want(5, countSeeded)
	copied.want("OK", "FLUSHALL")

	t.Log("point-in-time recovery to before FT.DROPINDEX")
	point := harness.ArchiveNow(t, primary, archive)
	source.want("OK", "FT.DROPINDEX idx")
	harness.ArchiveNow(t, primary, archive)
	harness.Change(t, target, "restore", archive, "--scratch", t.TempDir(), "--at", point.Format(time.RFC3339Nano))
	wantCopy()
	copied.want("OK", "FLUSHALL")

	t.Log("standby")
	harness.Change(t, target, "set", "follow=katakv://"+primary.Nodes[0].Plain)
	awaitIndexCount(t, 1, target.Nodes...)
	source.seed(0)
	wantCopy()
	copied.want("~read only", "FT.CREATE own SCHEMA t TAG")
	copied.want("~read only", "FT.DROPINDEX idx")
	copied.want("~read only", "FLUSHALL")
	source.want(1, "PEXPIRE doc:1 1500")
	source.want(1, "DEL doc:2")
	copied.await(28, countSeeded)
	harness.Change(t, target, "set", "follow=none")
	copied.want(1, "HSET doc:new t a")
	copied.want(29, countSeeded)
	copied.want("OK", "FT.DROPINDEX idx")
}
