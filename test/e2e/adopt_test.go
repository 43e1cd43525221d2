package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const (
	manifestPath  = "appendonlydir/appendonly.aof.manifest"
	basePath      = "appendonlydir/appendonly.aof.1.base.rdb"
	incrementPath = "appendonlydir/appendonly.aof.1.incr.aof"
	manifestText  = "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n"
)

var appendOnly = []string{"--appendonly", "yes"}

// TestAdoptionChoosesFilesAsRedis gives constructed directories to KataKV and to Redis 8.8.
func TestAdoptionChoosesFilesAsRedis(t *testing.T) {
	t.Parallel()
	snapshot, set := rdbOf(t, "from", "rdb"), aofOf("SELECT 0", "SET from aof")
	for _, test := range []struct {
		name  string
		files map[string]string
		args  []string
		keys  int
		log   string
	}{
		{"snapshot beside an AOF", map[string]string{"dump.rdb": snapshot, "appendonly.aof": set}, nil, 1, "appendonly is no"},
		{"empty AOF", map[string]string{"dump.rdb": snapshot, "appendonly.aof": ""}, appendOnly, 0, "appendonly is yes"},
		{
			"other name",
			map[string]string{"dump.rdb": "x", "my.rdb": snapshot + "trailer"},
			[]string{"--dbfilename", "my.rdb"},
			1, "the configured name is my.rdb",
		},
		{
			"ignored checksum",
			map[string]string{"dump.rdb": strings.Replace(snapshot, "from", "frog", 1)},
			[]string{"--rdbchecksum", "no"},
			1, "",
		},
		{
			"single file with a preamble",
			map[string]string{"appendonly.aof": snapshot + aofOf("APPEND from !", "SWAPDB 0 3", "SET b 1")},
			appendOnly, 2, "",
		},
		{
			"interrupted upgrade",
			map[string]string{"appendonly.aof": set, manifestPath: "file appendonly.aof seq 1 type b\n"},
			appendOnly, 1, "",
		},
		{"history, quotes and annotations", map[string]string{
			"a b.aof": set, "log/old": "x", "log/a b.1": aofOf("SELECT 2", "SET a 1"), "log/2": "#TS:1\r\n" + aofOf("SET b 2"),
			"log/a b.aof.manifest": "# note\nfile old seq 1 type h\nfile \"a b.1\" seq 2 type i\nfile 2 seq 3 type i new key\n",
		}, []string{"--appendonly", "yes", "--appenddirname", "log", "--appendfilename", "a b.aof"}, 2, "does not list it"},
		{
			"truncated command",
			map[string]string{"appendonly.aof": set + aofOf("SET cut value")[:25]},
			appendOnly,
			1, "its last 25 bytes are not loaded",
		},
		{"unfinished transaction", map[string]string{
			manifestPath: manifestText, basePath: snapshot,
			incrementPath: aofOf("MULTI", "SET a 1", "EXEC", "MULTI", "SET b 1", "SWAPDB 0 1", "DEL a"),
		}, appendOnly, 2, "are not loaded"},
		{"expired keys that later commands use", map[string]string{"appendonly.aof": aofOf(
			"SET a 5 PXAT 1000", "INCR a", "PERSIST a", "SADD s x", "PEXPIREAT s 1000", "SUNIONSTORE u s", "INCR gone",
			"PEXPIREAT gone 1000", "INCR gone", "HSET h f 1 g 1", "HPEXPIREAT h 1000 FIELDS 2 f g",
			"HPEXPIREAT h 33000000000000 FIELDS 1 f", "SET m 1 PXAT 1000", "MOVE m 1", "SELECT 1", "PERSIST m",
		)}, appendOnly, 4, ""},
		{"verbatim scripts and failing commands", map[string]string{"appendonly.aof": aofOf(
			"SCRIPT LOAD return~redis.call('incr',KEYS[1])", "EVALSHA 6f5ade10a69975e903c6d07b10ea44c6382381a5 1 n",
			"EVAL redis.call('rpush',KEYS[1],'x');redis.call('set','undeclared',1) 1 l", "INCR l", "HMSET h a 1",
			"PUBLISH c m", "RENAME absent other",
		)}, appendOnly, 4, "Redis skips such a command"},
		{
			"renamed command",
			map[string]string{"appendonly.aof": aofOf("SET a 1", "wipe", "SET b 1")},
			[]string{"--appendonly", "yes", "--rename-command", "FLUSHALL", "wipe"},
			1, "",
		},
		{"large values", map[string]string{"appendonly.aof": aofOf(
			"SET a "+strings.Repeat("x", 9<<20), "SETRANGE b 20000000 x", "RPUSH l"+strings.Repeat(" e", 1100_000),
			"LTRIM l -10 -1", "ZADD z NX CH"+numbered(5000, " %d m%[1]d"), "LPUSH p"+numbered(9000, " %d"),
		)}, appendOnly, 5, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			writeFiles(t, dir, test.files)
			before := redisFiles(t, dir)
			a := adopt(t, dir, test.args...)
			if keys := wantSameData(t, a.addr, loadedBy(t, require.LatestRedis, dir, test.args...)); keys != test.keys {
				t.Errorf("got %d keys, want %d", keys, test.keys)
			}
			if a.wantLog(t, test.log); !maps.Equal(redisFiles(t, dir), before) {
				t.Error("Redis's files have changed")
			}
		})
	}
}

func numbered(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

// TestAdoptionOfRelativeTimes checks the forms of older Redis versions, which count from the load.
func TestAdoptionOfRelativeTimes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"appendonly.aof": aofOf(
		"SETEX a 9000 v", "SET b v EX 9000", "SET c v", "EXPIRE c 9000", "EVAL redis.call('setex','d',9000,1) 0",
		"XGROUP CREATE s g 0 MKSTREAM", "XGROUP CREATECONSUMER s g c",
	)})
	conn := harness.Dial(t, adopt(t, dir, appendOnly...).addr)
	for _, key := range []string{"a", "b", "c", "d"} {
		if ttl := harness.Do(t, conn, "TTL", key).Int; ttl < 5000 || ttl > 9000 {
			t.Errorf("key %s has a TTL of %d, want almost 9000", key, ttl)
		}
	}
	if consumer := harness.Do(t, conn, "XINFO", "CONSUMERS", "s", "g").Elems[0]; consumer.Elems[5].Int > 4000_000 {
		t.Errorf("the consumer was not seen at the load: %v", consumer)
	}
}

// TestAdoptionStops checks the cause, and that nothing is left that a later start could serve.
func TestAdoptionStops(t *testing.T) {
	t.Parallel()
	snapshot, set := rdbOf(t, "first", "value", "second", "value"), aofOf("SET a 1")
	single := func(commands ...string) map[string]string {
		return map[string]string{"appendonly.aof": set + aofOf(commands...)}
	}
	for _, test := range []struct {
		name  string
		files map[string]string
		args  []string
		want  string
	}{
		{"checksum", map[string]string{"dump.rdb": strings.Replace(snapshot, "first", "First", 1)}, nil, "checksum"},
		{"short snapshot", map[string]string{"dump.rdb": snapshot[:len(snapshot)-12]}, nil, "ends within the value of key"},
		{"empty snapshot", map[string]string{"dump.rdb": ""}, nil, "dump.rdb, offset 0: this is no RDB file"},
		{"long key", map[string]string{"dump.rdb": rdbOf(t, strings.Repeat("k", 70_000), "v")}, nil, "over the limit"},
		{"zeros", map[string]string{"appendonly.aof": set + "\x00\x00\x00"}, appendOnly, "appendonly.aof, offset 27: the AOF is damaged"},
		{
			"truncation not allowed",
			map[string]string{"appendonly.aof": set + "*2"},
			[]string{"--appendonly", "yes", "--aof-load-truncated", "no"},
			"offset 27: the file ends within",
		},
		{"truncated base", map[string]string{
			manifestPath: manifestText, basePath: set + "*2", incrementPath: set,
		}, appendOnly, "is not the last one"},
		{"missing file", map[string]string{manifestPath: manifestText, basePath: snapshot}, appendOnly, "do not exist"},
		{"manifest", map[string]string{manifestPath: "file x\n"}, appendOnly, "is damaged: line 1"},
		{"module", single("CL.THROTTLE user 1 1 1"), appendOnly, `offset 27: CL.THROTTLE "user": ERR unknown command`},
		{"name of an emptied key", single("VADD v VALUES 1 1 a", "VREM v a", "LPUSH v x"), appendOnly, "first run BGREWRITEAOF"},
		{"database", single("SELECT 16", "SET b 1"), appendOnly, "database 16 is used"},
		{"configuration", single("CONFIG SET maxmemory 1"), appendOnly, "no command that Redis writes to an AOF"},
		{"failing script", single("EVAL redis.call('set','b',1);error('x') 0"), appendOnly, "BGREWRITEAOF"},
		{"huge string", single("SETRANGE b 100000000 x"), appendOnly, `SETRANGE \"b\" failed`},
		{"index", single("FT.CREATE ix SCHEMA area GEOSHAPE", "FT.SYNUPDATE ix g a b"), appendOnly, "KATAKV_ADOPT_SKIP_INDEXES=true"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			writeFiles(t, dir, test.files)
			before := redisFiles(t, dir)
			if log := refusal(t, dir, test.args); !strings.Contains(log, strings.ReplaceAll(test.want, `\"`, `"`)) {
				t.Errorf("the log lacks %q:\n%s", test.want, log)
			}
			if left, _ := os.ReadDir(filepath.Join(dir, "katakv")); len(left) > 1 || !maps.Equal(redisFiles(t, dir), before) {
				t.Errorf("Redis's files have changed, or more than the lock is left: %v", left)
			}
		})
	}
}

// TestAdoptionOfIndexes replays the commands that RediSearch logs.
func TestAdoptionOfIndexes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"appendonly.aof": aofOf(
		"HSET d:1 t red n 1", "FT._CREATEIFNX ix PREFIX 1 d: SCHEMA t TEXT", "FT._CREATEIFNX ix PREFIX 1 d: SCHEMA t TEXT",
		"FT._ALTERIFNX ix SCHEMA ADD n NUMERIC", "FT._ALTERIFNX ix SCHEMA ADD n NUMERIC", "FT._ALIASADDIFNX current ix",
		"HSET d:2 t red n 2", "PEXPIREAT d:2 1000", "JSON.SET j $ [1]", "JSON.ARRAPPEND j $ 2",
		"FT._CREATEIFNX dropped SCHEMA t TEXT", "FT.SYNUPDATE dropped g a b", "FT._DROPINDEXIFX dropped _FORCEKEEPDOCS",
		"FT._CREATEIFNX odd SCHEMA t NOTYPE",
	)})
	path := filepath.Join(dir, "appendonly.aof")
	if log := refusal(t, dir, appendOnly, `search index "odd"`); strings.Contains(log, "dropped") {
		t.Errorf("an index that was dropped is reported:\n%s", log)
	}
	a := adopt(t, dir, "--appendonly", "yes", "KATAKV_ADOPT_SKIP_INDEXES=true", "KATAKV_CORES=3")
	a.wantLog(t, "LEFT OUT")
	for _, addr := range []string{a.addr, imported(t, path)} {
		conn := harness.Dial(t, addr)
		harness.Eventually(t, func() error {
			found, err := conn.Do(t.Context(), "FT.SEARCH", "current", "red @n:[0 9]", "NOCONTENT")
			if err == nil && (len(found.Elems) != 2 || found.Elems[1].Text() != "d:1") {
				err = fmt.Errorf("found %v, want d:1", found)
			}
			return err
		})
		if got := harness.Do(t, conn, "JSON.GET", "j").Text(); got != "[1,2]" || len(harness.Do(t, conn, "FT._LIST").Elems) != 1 {
			t.Errorf("got the document %s, or further indexes", got)
		}
	}
}

// TestAdoptionOfLargeCollections loads values that the reader divides, from RDB data and from RESTORE.
func TestAdoptionOfLargeCollections(t *testing.T) {
	t.Parallel()
	const fill = `for i = 1, 12000 do
		local e = redis.sha1hex(i)
		redis.call('RPUSH', 'list', e); redis.call('SADD', 'set', e); redis.call('ZADD', 'zset', i / 7, e)
		redis.call('HSET', 'hash', e, i); redis.call('HSET', 'fields', e, i); redis.call('XADD', 'stream', i, 'f', e)
		redis.call('HPEXPIREAT', 'fields', 33000000000000 + i, 'FIELDS', 1, e)
	end
	redis.call('XGROUP', 'CREATE', 'stream', 'g', 0)
	redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 6000, 'STREAMS', 'stream', '>')
	redis.call('XDEL', 'stream', 5, 12000); redis.call('PEXPIREAT', 'zset', 33000000000000)`
	for _, start := range []startServer{require.LatestRedis, require.Valkey} {
		dir := t.TempDir()
		addr := startIn(t, start, dir, appendOnly...)
		conn := harness.Dial(t, addr)
		harness.Do(t, conn, "EVAL", fill, 0)
		harness.Do(t, conn, "BGREWRITEAOF")
		awaitRewrite(t, conn)
		for _, key := range []string{"list", "fields", "stream"} {
			harness.Do(t, conn, "RESTORE", key+":copy", 100_000_000, harness.Do(t, conn, "DUMP", key).Bytes)
		}
		shutDown(t, addr, "NOSAVE")
		wantSameData(t, adopt(t, dir, appendOnly...).addr, loadedBy(t, start, dir, appendOnly...))
	}
}

// choiceIn returns the variable that a refusal offers for a verb.
func choiceIn(t *testing.T, log, verb string) string {
	t.Helper()
	choice := regexp.MustCompile("KATAKV_ADOPT=" + verb + "-[0-9a-f]+").FindString(log)
	if choice == "" {
		t.Fatalf("the log offers no %s:\n%s", verb, log)
	}
	return choice
}

func TestLaterStartsAfterAnAdoption(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	// Without snapshots, KataKV's data always has writes that Redis's files lack.
	serves := func(want, next string, words ...string) {
		t.Helper()
		volume{t, dir, []string{"--save", ""}}.serves(want, next, syscall.SIGTERM, words...)
	}
	redisWrites := func(value string) { writeFiles(t, dir, map[string]string{"dump.rdb": rdbOf(t, "k", value)}) }

	serves("", "ours 1")
	redisWrites("redis 1") // new
	replace := choiceIn(t, refusal(t, dir, nil, "dump.rdb", "new or have changed"), "replace")
	serves("redis 1", "ours 2", replace)

	moved := t.TempDir() // a copy of the volume, with other times
	check(t, os.CopyFS(moved, os.DirFS(dir)))
	check(t, os.Chtimes(filepath.Join(moved, "dump.rdb"), time.Time{}, time.Unix(1e9, 0)))
	dir = moved
	serves("ours 2", "ours 3", replace)

	redisWrites("redis 2") // the same size; the choice that was left in place is about other contents
	keep := choiceIn(t, refusal(t, dir, []string{replace}), "keep")
	serves("ours 3", "ours 4", keep)
	serves("ours 4", "ours 5")

	redisWrites("redis 3")
	refusal(t, dir, []string{keep}, "move Redis's files away")
	check(t, os.Remove(filepath.Join(dir, "dump.rdb")))
	serves("ours 5", "ours 6")
}

// TestInterruptedAdoption ends the process at ever later points. Whatever answers must have all of the data.
func TestInterruptedAdoption(t *testing.T) {
	t.Parallel()
	const keys = 30_000
	dir, commands := t.TempDir(), make([]string, keys)
	for i := range commands {
		commands[i] = "INCR k" + strconv.Itoa(i)
	}
	files := map[string]string{"appendonly.aof": aofOf(commands...)}
	writeFiles(t, dir, files)
	words := []string{"--appendonly", "yes", "KATAKV_CORES=3"}
	wantAll := func(a *adopter) {
		t.Helper()
		conn := harness.Dial(t, a.addr)
		if n := harness.Do(t, conn, "DBSIZE").Int; n != keys || harness.Do(t, conn, "GET", "k0").Text() != "1" {
			t.Fatalf("got %d keys, want %d that were incremented once:\n%s", n, keys, a.log())
		}
		a.stop(os.Kill)
	}
	began := time.Now()
	a := adopt(t, dir, words...)
	took := time.Since(began)
	wantAll(a)

	data, points := filepath.Join(dir, "katakv"), harness.Sized(8, 100)
	for i := range points {
		check(t, os.RemoveAll(data))
		a := launchAdopter(t, dir, words...)
		time.Sleep(took * time.Duration(i+1) / time.Duration(points)) // real time: the point of the interruption
		a.stop([]os.Signal{os.Kill, os.Kill, syscall.SIGTERM}[i%3])
		wantAll(adopt(t, dir, words...))
	}

	// A SIGTERM above may have come after the adoption, and then has left a snapshot.
	dir = t.TempDir()
	data = filepath.Join(dir, "katakv")
	writeFiles(t, dir, files)

	// This kill must come while it loads.
	for loading := false; !loading; {
		check(t, os.RemoveAll(data))
		a = launchAdopter(t, dir, words...)
		a.wantLog(t, "adopting Redis's data")
		a.stop(os.Kill)
		_, err := os.Stat(filepath.Join(data, "adoption-loading"))
		loading = err == nil
	}
	harness.WantFailure(t, 1, "was interrupted", slices.Concat(harness.ServeArgs(data), []string{"--single"})...)
	check(t, os.Remove(filepath.Join(dir, "appendonly.aof")))
	keep := choiceIn(t, refusal(t, dir, words, "its files are no longer in"), "keep")
	if n := harness.Do(t, harness.Dial(t, adopt(t, dir, append(words, keep)...).addr), "DBSIZE").Int; n != 0 {
		t.Errorf("got %d keys after choosing to start without data", n)
	}
}

// TestImportOfAnAOF checks that its commands do not reach the keys that the cluster has.
func TestImportOfAnAOF(t *testing.T) {
	t.Parallel()
	dir, addr := t.TempDir(), harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0].Plain
	writeFiles(t, dir, map[string]string{
		manifestPath: manifestText, basePath: rdbOf(t, "flushed", "1"),
		incrementPath:        aofOf("FLUSHALL", "INCR n", "SET t 1 PXAT 1000", "INCR t", "PERSIST t") + "*2",
		"old/appendonly.aof": rdbOf(t, "n", "0", "t", "2") + aofOf("INCR n"),
	})
	conn := harness.Dial(t, addr)
	for _, path := range []string{".", "appendonlydir", manifestPath, "old", "old/appendonly.aof"} {
		harness.Do(t, conn, "MSET", "n", 41, "t", 41, "other", 41)
		r := harness.RunKatakv(t, "import", filepath.Join(dir, path), "--addr", addr)
		got := harness.Do(t, conn, "MGET", "n", "t", "other", "flushed").Elems
		if r.Code != 0 || got[0].Text() != "1" || got[1].Text() != "2" || got[2].Text() != "41" || !got[3].IsNull() {
			t.Errorf("%s: got %v after %+v", path, got, r)
		}
	}
}
