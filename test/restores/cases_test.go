package restores

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// eachLayout runs a test with and without the AOF.
func eachLayout(t *testing.T, test func(t *testing.T, c config)) {
	t.Parallel()
	for _, appendOnly := range []bool{false, true} {
		t.Run(fmt.Sprint("appendonly ", appendOnly), func(t *testing.T) {
			t.Parallel()
			c := newConfig(t)
			c.appendOnly = appendOnly
			test(t, c)
		})
	}
}

func keptFiles(c config) []string {
	paths, _ := filepath.Glob(filepath.Join(c.dir, redisfiles.OriginalsName, "*", "*")) // the pattern is valid
	return paths
}

// TestBackupThatIsPutBackAfterACrash follows the advice only after more crashes than KataKV keeps snapshots for.
func TestBackupThatIsPutBackAfterACrash(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	s := startKatakv(t, c, "").write("valuable")
	s.do("SAVE")
	shell(t, c.dir, "cp dump.rdb backup")
	s.do("FLUSHALL")
	s.write("0").stop(kill)
	shell(t, c.dir, "mv backup dump.rdb")
	s = startKatakv(t, c, "").want("0")
	advice := s.advice()
	for i := range redisfiles.MaxExpendable + 2 {
		s.write(fmt.Sprint(i + 1)).do("SAVE")
		s.stop(kill)
		s = startKatakv(t, c, "")
	}
	s.stop(terminate)
	kept := keptFiles(c)
	if len(kept) != redisfiles.MaxExpendable+1 {
		t.Errorf("want the backup and %d snapshots, got %q", redisfiles.MaxExpendable, kept)
	}

	s = startKatakv(t, c, "replace-00000000")
	s.stop(terminate)
	harness.WantTold(t, "a wrong choice", s.log(), "matches nothing", advice+" for "+kept[0])
	startKatakv(t, c, advice).want("valuable").write("later").stop(terminate)
	s = startKatakv(t, c, advice).want("valuable later")
	s.stop(terminate)
	if strings.Contains(s.log(), "matches nothing") {
		t.Errorf("a choice that was carried out is reported:\n%s", s.log())
	}
}

// TestOrdinaryRestartsKeepNothing also stops without a snapshot, and copies the volume.
func TestOrdinaryRestartsKeepNothing(t *testing.T) {
	eachLayout(t, func(t *testing.T, c config) {
		for _, how := range []stopKind{terminate, shutdownSave, terminate} {
			s := startKatakv(t, c, "").write("a")
			s.do("SAVE")
			s.write("b").stop(how)
			startKatakv(t, c, "").stop(shutdownNoSave)
			copied := t.TempDir()
			shell(t, c.dir, `cp -r . "$1"`, copied)
			c.dir = copied
		}
		if exists(c.dir, redisfiles.OriginalsName) {
			t.Errorf("kept %q", keptFiles(c))
		}
	})
}

// TestRDBFileOutlivesTheAOF restores it in each way: it is equal to the backup that replaces it.
func TestRDBFileOutlivesTheAOF(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	c.appendOnly = true
	flush := func(s *server) {
		s.do("SAVE")
		awaitNextFileTime(t)
		shell(t, c.dir, "cp dump.rdb backup")
		s.do("FLUSHDB")
		s.write("later").stop(shutdownNoSave)
		shell(t, c.dir, "cmp dump.rdb backup")
	}
	flush(startKatakv(t, c, "").write("valuable"))
	shell(t, c.dir, "mv backup dump.rdb")
	flush(startKatakv(t, c, "").want("valuable"))
	shell(t, c.dir, "cp backup dump.rdb") // touch would look the same
	flush(startKatakv(t, c, tryKatakv(t, c, "").offered("replace")).want("valuable"))
	s := startKatakv(t, c, "").want("later")
	s.stop(terminate)
	startKatakv(t, c, s.adviceForRDB()).want("valuable")
}

// TestRDBFileThatAppearsBesideARunningNode is what a nightly redis-cli --rdb into the volume does.
func TestRDBFileThatAppearsBesideARunningNode(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	c.appendOnly, c.noSaves = true, true
	s := startKatakv(t, c, "").write("night")
	shell(t, c.dir, `"$1" -p "$2" --rdb dump.rdb`, require.Tool(t, "redis-cli"), c.port)
	s.write("day").stop(terminate)
	startKatakv(t, c, "").want("night day")
}

func TestServersThatShareTheDirectory(t *testing.T) {
	t.Parallel()
	main := newConfig(t)
	cache := config{dir: main.dir, port: require.FreePort(t), dbFilename: "cache.rdb", noSaves: true}
	startKatakv(t, main, "").write("main").stop(kill)
	second := startKatakv(t, cache, "").want("")
	second.do("FLUSHALL")
	first := startKatakv(t, main, "").want("main")
	second.write("cache").stop(terminate)
	first.stop(terminate)
	harness.WantTold(t, "the second server", second.log(), "KATAKV_DATA", "katakv-for-cache.rdb")

	// Each keeps its data with another name, with another port, and with both if its file moves too.
	main.dbFilename, cache.dbFilename = "main.rdb", "sessions.rdb"
	startKatakv(t, cache, "").want("cache").stop(terminate)
	startKatakv(t, main, "").want("main").stop(terminate)
	main.port, cache.port = cache.port, main.port
	startKatakv(t, cache, "").want("cache").stop(terminate)
	startKatakv(t, main, "").want("main").write("unsaved").stop(kill)
	shell(t, main.dir, "mv main.rdb moved.rdb")
	main.dbFilename, main.port = "moved.rdb", require.FreePort(t)
	startKatakv(t, main, "").want("main unsaved")
	third := config{dir: main.dir, port: require.FreePort(t), dbFilename: "cache.rdb"}
	startKatakv(t, third, "").want("")
}

// TestSecondServerBesideAReleasedVolume checks a data directory that has no record of its server's port.
func TestSecondServerBesideAReleasedVolume(t *testing.T) {
	t.Parallel()
	sample, err := filepath.Abs(require.SharedData(t, "volume-1069c957.tar.xz"))
	must(t, err)
	c := newConfig(t)
	shell(t, c.dir, `tar -x --strip-components 1 -f "$1"`, sample)
	cache := config{dir: c.dir, port: require.FreePort(t), dbFilename: "cache.rdb"}
	keys := startKatakv(t, cache, "").do("DBSIZE").Int
	changed := startKatakv(t, c, "").do("GET", "changed").Text()
	if keys != 0 || changed != "katakv" {
		t.Errorf("the second server has %d keys, and the first one %q", keys, changed)
	}
}

// TestWhatArrivedLast brings together data and files that do not belong to it, in both orders.
func TestWhatArrivedLast(t *testing.T) {
	const chown = `; chown -R "$(id -u)" .`
	// The scripts find an older backup in $1, and a copy of the volume in $2.
	for script, loads := range map[string]bool{
		`cp -r "$1"/* .`:                                                  true,
		`cp -a "$1"/* .` + chown:                                          true,
		`rm -rf dump.rdb appendonlydir; mv "$1"/* .`:                      true,
		`rm -r katakv; cp -a "$2/katakv" .; tick; cp -r "$1"/* .`:         true,
		`cp -r "$1"/* .; tick; rm -r katakv; cp -a "$2/katakv" .`:         false,
		`cp -r "$1"/* .; tick; mv katakv "$2/x"; mv "$2/x" katakv`:        false,
		`cp -r "$1"/* .; tick; rm -r katakv; cp -r "$2/katakv" .` + chown: false,
	} {
		t.Run("", func(t *testing.T) {
			eachLayout(t, func(t *testing.T, c config) {
				older, volume := t.TempDir(), t.TempDir()
				startKatakv(t, c, "").write("old").stop(terminate)
				shell(t, c.dir, `cp -a . "$1"; rm -r "$1/katakv"`, older)
				startKatakv(t, c, "").write("new").stop(terminate)
				shell(t, c.dir, `cp -a . "$1"`, volume)
				for step := range strings.SplitSeq(script, "tick;") {
					awaitNextFileTime(t)
					shell(t, c.dir, step, older, volume)
				}
				t.Log(script)
				if loads {
					startKatakv(t, c, "").want("old")
					return
				}
				startKatakv(t, c, tryKatakv(t, c, "").offered("keep")).want("old new")
			})
		})
	}
}

// TestAOFWithTheToolsOfBackups checks what hard links and an unlisted increment would break.
func TestAOFWithTheToolsOfBackups(t *testing.T) {
	t.Parallel()
	c, original, mirror := newConfig(t), t.TempDir(), newConfig(t)
	c.appendOnly, mirror.appendOnly = true, true
	startRedis(t, c).write("redis").stop(terminate)
	shell(t, c.dir, `cp -a . "$1"; cp -a . "$2"`, original, mirror.dir)
	startKatakv(t, c, "").write("katakv").stop(terminate)
	shell(t, c.dir, `gzip -k dump.rdb; tar -c appendonlydir dump.rdb | tar -x -C "$1" dump.rdb`, t.TempDir())

	shell(t, c.dir, `cp -a dump.rdb appendonlydir "$1"`, mirror.dir)
	for range 2 {
		startRedis(t, mirror).want("redis katakv").stop(terminate)
	}
	shell(t, c.dir, `cp -rp "$1"/* .`, original)
	startKatakv(t, c, "").want("redis")
}

// TestFilesOfRedisCLI fetches a snapshot over a longer file and into a pipe, and restores files with such a rest.
func TestFilesOfRedisCLI(t *testing.T) {
	t.Parallel()
	c, backups := newConfig(t), t.TempDir()
	s := startKatakv(t, c, "").write("a")
	shell(t, backups, `seq 1000 >over; cp over old
		"$1" -p "$2" --rdb over; "$1" -p "$2" --rdb - | cat >piped
		[ $(wc -c <piped) = $(($(wc -c <over) + 40)) ]
		cat over old >tailed`, require.Tool(t, "redis-cli"), c.port)
	for _, test := range []struct {
		file, script string
		appendOnly   bool
	}{
		{"over", `cp "$1" dump.rdb`, false},
		{"tailed", `cp "$1" dump.rdb`, false},
		{"piped", `cp "$1" appendonly.aof`, true},
		{"tailed", `mkdir appendonlydir; cd appendonlydir; cp "$1" appendonly.aof.1.base.rdb
			echo file appendonly.aof.1.base.rdb seq 1 type b >appendonly.aof.manifest`, true},
	} {
		to, path := newConfig(t), filepath.Join(backups, test.file)
		to.appendOnly = test.appendOnly
		shell(t, to.dir, test.script, path)
		restored := startKatakv(t, to, "").want("a")
		restored.stop(terminate)
		s.do("FLUSHALL")
		imported := harness.RunKatakv(t, "import", path, "--addr", s.addr)
		s.want("a")
		for _, output := range []string{restored.log(), imported.Stdout + imported.Stderr} {
			warns := strings.Contains(output, "the rest of the file is ignored")
			if imported.Code != 0 || warns != (test.file != "over") {
				t.Errorf("%s: exit code %d of the import, and this output:\n%s", test.file, imported.Code, output)
			}
		}
	}
}

func TestCompression(t *testing.T) {
	t.Parallel()
	var value strings.Builder
	for i := range 500 {
		fmt.Fprintf(&value, `{"id":%d,"name":"user%d","roles":["reader","writer"],"active":true},`, i, i*i)
	}
	size := func(c config, s *server) int64 {
		s.do("SAVE")
		info, err := os.Stat(filepath.Join(c.dir, c.dbFilename))
		must(t, err)
		return info.Size()
	}
	c, reference := newConfig(t), newConfig(t)
	s, redis := startKatakv(t, c, "", "--rdbcompression", "no"), startRedis(t, reference)
	s.do("SET", "k", value.String())
	redis.do("SET", "k", value.String())
	plain := size(c, s)
	s.do("CONFIG", "SET", "rdbcompression", "yes")
	compressed, ofRedis := size(c, s), size(reference, redis)
	if plain < int64(value.Len()) || compressed > ofRedis*5/4 {
		t.Errorf("got %d and %d bytes for %d, where Redis needs %d", plain, compressed, value.Len(), ofRedis)
	}
	s.stop(kill)
	harness.AcceptOutdatedFiles(t, c.dir)
	if startRedis(t, c).do("GET", "k").Text() != value.String() {
		t.Error("Redis loads another value")
	}
}

// TestRepeatedRestores keeps the dump once, and names all that is kept.
func TestRepeatedRestores(t *testing.T) {
	t.Parallel()
	c, backup := newConfig(t), newConfig(t)
	startRedis(t, backup).write("redis").stop(terminate)
	for range 3 {
		shell(t, c.dir, `cp "$1/dump.rdb" .`, backup.dir)
		startKatakv(t, c, "").want("redis").write("katakv").stop(terminate)
	}
	kept := keptFiles(c)
	if len(kept) != 1 {
		t.Errorf("kept %q", kept)
	}
	status := harness.RunKatakv(t, "status", "--addr", startKatakv(t, c, "").addr)
	harness.WantTold(t, "status", status.Stdout, "iB in "+c.dir+"/katakv/replaced-*", "B in "+c.dir+"/katakv-originals")
}

func TestRedisDropsTheIndexes(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	s := startKatakv(t, c, "").write("katakv")
	s.do("FT.CREATE", "products", "SCHEMA", "name", "TEXT")
	s.stop(terminate)
	startRedis(t, c).write("redis").stop(terminate)
	s = startKatakv(t, c, "").want("katakv redis")
	s.stop(terminate)
	harness.WantTold(t, "the log", s.log(), "run FT.CREATE again", "indexes=products")
}

func TestVolumeOfValkeyWithFunctions(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	valkey := harness.Dial(t, require.Valkey(t, "--dir", c.dir))
	harness.Do(t, valkey, "FUNCTION", "LOAD", `#!lua name=app
		server.register_function('push', function(keys) return server.call('RPUSH', keys[1], server.SERVER_NAME) end)`)
	harness.Do(t, valkey, "SAVE")
	s := startKatakv(t, c, "")
	s.do("FCALL", "push", 1, listKey)
	s.want("valkey")
	const script = `return {server.pcall('PING'), server.sha1hex(''), server.LOG_WARNING, type(server.VALKEY_VERSION),
		math.floor(server.VALKEY_VERSION_NUM / 65536), tostring(pcall(function() server.call = 1 end))}`
	got, want := s.do("EVAL", script, 0), harness.Do(t, valkey, "EVAL", script, 0)
	if got.String() != want.String() {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestSpaceForASnapshot fills a disk on which both an older snapshot and Redis's original are kept.
func TestSpaceForASnapshot(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	harness.SmallDisk(t, 400, c.dir)
	startRedis(t, c).write("redis").stop(terminate)
	for range 2 {
		s := startKatakv(t, c, "").write("saved")
		s.do("SAVE")
		s.stop(kill)
	}
	s := startKatakv(t, c, "")
	shell(t, c.dir, `fallocate -l $(($(df -Pk . | awk 'NR == 2 { print $4 }') - 50000))KiB filler`)
	_, err := s.conn.Do(t.Context(), "SAVE")
	harness.WantTold(t, "SAVE", fmt.Sprint(err), "Delete what you no longer need", "B in "+c.dir+"/katakv-originals")
	kept := keptFiles(c)
	if len(kept) != 1 || newReference(t).read(kept[0]) != "redis" {
		t.Errorf("want only Redis's original, got %q", kept)
	}
}

// TestBackupsInUnusualPlaces puts a backup where the next snapshot goes, or beside it.
func TestBackupsInUnusualPlaces(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ out, back, path string }{
		{"mv dump.rdb good", "mv good dump.rdb", ""},
		{"cp dump.rdb good", "ln -sf good dump.rdb", ""},
		{"cp dump.rdb good", "mv good temp-dump.rdb", "temp-dump.rdb"},
		{"cp dump.rdb good", "mv good appendonlydir/appendonly.aof.9.base.rdb", "appendonlydir/appendonly.aof.9.base.rdb"},
	} {
		c := newConfig(t)
		c.appendOnly = true
		s := startKatakv(t, c, "").write("valuable")
		s.do("SAVE")
		shell(t, c.dir, test.out)
		s.do("FLUSHALL")
		shell(t, c.dir, test.back)
		s.write("later").stop(terminate)
		if test.path == "" {
			startKatakv(t, c, s.find(`toLoadIt="KATAKV_ADOPT=(replace-[0-9a-f]+)`)).want("valuable")
		} else if newReference(t).read(filepath.Join(c.dir, test.path)) != "valuable" {
			t.Errorf("%s is gone", test.path)
		}
	}
}

// TestRedisWithoutItsAOF starts Redis with the wrong configuration, so that it saves nothing but an empty file.
func TestRedisWithoutItsAOF(t *testing.T) {
	t.Parallel()
	wrong := newConfig(t)
	c := wrong
	c.appendOnly, c.noSaves = true, true
	startKatakv(t, c, "").write("valuable").stop(terminate)
	startRedis(t, wrong).stop(terminate)
	startKatakv(t, c, tryKatakv(t, c, "").offered("keep")).want("valuable")
}

// TestNewServersStartTogether lets a server find the usual directory empty, but locked.
func TestNewServersStartTogether(t *testing.T) {
	t.Parallel()
	c := newConfig(t)
	first, err := datadir.OpenAdoption(filepath.Join(c.dir, dataDir), datadir.AdoptionState{})
	must(t, err)
	startKatakv(t, c, "").write("second").stop(kill)
	must(t, first.Close())
	startKatakv(t, config{dir: c.dir, port: require.FreePort(t), dbFilename: "first.rdb"}, "").want("")
	startKatakv(t, c, "").want("second")
}
