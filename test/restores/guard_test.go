package restores

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func wantRefusalOfRedis(t *testing.T, c config) {
	t.Helper()
	redis := tryRedis(t, c)
	if redis.conn != nil {
		t.Fatalf("Redis has started with %q", redis.data())
	}
	harness.WantTold(t, "Redis", redis.log(), "KataKV may have later writes", "SHUTDOWN SAVE")
}

// TestRedisAfterAKill goes back to Redis in both ways that its refusal names.
func TestRedisAfterAKill(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		startRedis(t, c).write("redis").stop(terminate)
		s := startKatakv(t, c, "").write("confirmed")
		s.do("WAITAOF", 1, 0, 0)
		s.stop(kill)
		wantRefusalOfRedis(t, c)
		startKatakv(t, c, "").stop(shutdownSave)
		startRedis(t, c).want("redis confirmed").stop(kill)

		s = startKatakv(t, c, "").write("saved")
		s.do("SAVE")
		s.do("BGREWRITEAOF")
		s.do("SAVE")
		s.write("unsaved").stop(kill)
		wantRefusalOfRedis(t, c)
		harness.AcceptOutdatedFiles(t, c.dir)
		startRedis(t, c).want("redis confirmed saved").stop(kill)
	})
}

// TestRedisAfterAKillBeforeAnySnapshot would start empty.
func TestRedisAfterAKillBeforeAnySnapshot(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		startKatakv(t, c, "").write("unsaved").stop(kill)
		wantRefusalOfRedis(t, c)
		startKatakv(t, c, "").want("unsaved").stop(kill)
		harness.AcceptOutdatedFiles(t, c.dir)
		startRedis(t, c).want("")
	})
}

func TestRedisAfterAStopWithoutASnapshot(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	c.noSaves = true
	startKatakv(t, c, "").write("unsaved").stop(terminate)
	wantRefusalOfRedis(t, c)
	startKatakv(t, c, "").stop(terminate)
	wantRefusalOfRedis(t, c)
	startKatakv(t, c, "").stop(shutdownSave)
	if exists(c.dir, aofDir) {
		t.Error("the directory of the guard is left")
	}
	startRedis(t, c).want("unsaved")
}

// TestBackupsOfAGuardedVolume restores copies of a running server's files, and the originals that it has kept.
func TestBackupsOfAGuardedVolume(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		startRedis(t, c).write("redis").stop(terminate)
		s := startKatakv(t, c, "").write("saved")
		s.do("SAVE")
		copyOf := func(names string) config {
			to := newConfig(t)
			to.appendOnly = c.appendOnly
			shell(t, c.dir, `cp -r `+names+` "$1"`, to.dir)
			return to
		}
		onlyRDB := copyOf("dump.rdb")
		onlyRDB.appendOnly = false
		startRedis(t, onlyRDB).want("redis saved").stop(kill)
		startRedis(t, copyOf("katakv-originals/*/*")).want("redis").stop(kill)

		files := copyOf("dump.rdb " + aofDir)
		imported := startKatakv(t, newConfig(t), "")
		path := files.dir
		if !c.appendOnly {
			path = filepath.Join(path, "dump.rdb")
		}
		result := harness.RunKatakv(t, "import", path, "--addr", imported.addr)
		if result.Code != 0 {
			t.Errorf("import: %+v", result)
		}
		imported.want("redis saved").stop(kill)
		startKatakv(t, files, "").want("redis saved").stop(terminate)
		startRedis(t, files).want("redis saved")
	})
}

// TestGuardLeavesNeighborsAlone restarts a Redis that shares the directory, with and without an AOF on either side.
func TestGuardLeavesNeighborsAlone(t *testing.T) {
	t.Parallel()
	for _, appendOnly := range [][2]bool{{false, false}, {true, false}, {false, true}} {
		c := newConfig(t)
		c.appendOnly = appendOnly[0]
		neighbor := config{
			dir: c.dir, port: require.FreePort(t), dbFilename: "other.rdb", appendOnly: appendOnly[1], noSaves: appendOnly[1],
		}
		startRedis(t, neighbor).write("neighbor").stop(terminate)
		s := startKatakv(t, c, "").write("own")
		startRedis(t, neighbor).want("neighbor").stop(kill)
		s.stop(kill)
	}
}

// TestLaterServersAfterAKill checks the servers that are not the system's Redis.
func TestLaterServersAfterAKill(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		startKatakv(t, c, "").write("unsaved").stop(kill)
		for _, name := range []string{"redis", "valkey"} {
			refused := launch(t, exec.Command(require.InstalledServer(t, name), c.args()...), c.port)
			if refused.conn != nil {
				t.Fatalf("%s has started", name)
			}
			harness.WantTold(t, name, refused.log(), "KataKV may have later writes")
		}
	})
}
