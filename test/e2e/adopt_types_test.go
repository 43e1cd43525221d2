package e2e

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const skipTypes = "KATAKV_ADOPT_SKIP_TYPES=true"

// snapshotWithModules has a string, and more keys of module types than one step of a scan returns.
func snapshotWithModules(t *testing.T) string {
	t.Helper()
	var data bytes.Buffer
	w := rdb.NewWriter(&data)
	check(t, w.Add(0, []byte("k"), rdb.NewString([]byte("redis")).Payload(), 0))
	for i := range 2500 {
		w.Key(0, fmt.Append(nil, "series:", i), 0).Module("TSDB-TYPE", 7, []byte("data"))
	}
	w.Key(0, []byte("expired"), 1000).Module("TDIS-TYPE", 0)
	w.Key(0, []byte("top"), 33e12).Module("TopK-TYPE", 0)
	w.Key(3, []byte("seen"), 0).Module("MBbloomCF", 4)
	w.Key(3, []byte("old"), 0).Module(rdb.FilterModule, 1)
	w.Key(3, []byte("odd\n"), 0).Module("something", 1)
	check(t, w.Close())
	return data.String()
}

// TestAdoptionWithoutUnsupportedTypes checks the report, and that Redis's files outlive snapshots, crashes and restarts.
func TestAdoptionWithoutUnsupportedTypes(t *testing.T) {
	t.Parallel()
	snapshot := snapshotWithModules(t)
	types := []string{
		"time series (2500 keys, such as 'series:", "top-k lists (1 key: 'top')",
		"cuckoo filters (1 key: 'seen' in database 3)", "values of the module type something (1 key: 'odd",
		"other RedisBloom versions (1 key: 'old'",
	}
	for advice, layout := range map[string]struct {
		files map[string]string
		args  []string
	}{
		"then SAVE": {map[string]string{"dump.rdb": snapshot}, nil},
		"then BGREWRITEAOF": {map[string]string{
			manifestPath: manifestText, basePath: snapshot, incrementPath: aofOf("TS.ADD series:1 1 1"),
		}, appendOnly},
	} {
		t.Run(advice, func(t *testing.T) {
			t.Parallel()
			v := volume{t, t.TempDir(), layout.args}
			writeFiles(t, v.dir, layout.files)
			before := redisFiles(t, v.dir)
			if log := v.refuses(append(slices.Clone(types), advice, skipTypes)...); strings.Contains(log, "t-digests") {
				t.Errorf("an expired key is reported:\n%s", log)
			}
			a := v.start(skipTypes)
			a.wantLog(t, append(slices.Clone(types), "LEFT OUT", "keys=2504", "katakv-originals")...)
			if keys := contentsOf(t, a.addr); len(keys) != 1 || !maps.Equal(redisFiles(t, v.dir), before) {
				t.Fatalf("got the keys %v, or Redis's files have changed", keys)
			}
			a.stop(syscall.SIGKILL)
			v.serves("redis", "0", syscall.SIGTERM)
			for i := range redisfiles.MaxExpendable + 1 { // each start after a crash keeps a snapshot
				a := v.start()
				conn := harness.Dial(t, a.addr)
				harness.Do(t, conn, "SAVE")
				harness.Do(t, conn, "SET", "k", i)
				a.stop(syscall.SIGKILL)
			}
			for name, want := range layout.files {
				paths, _ := filepath.Glob(filepath.Join(v.dir, "katakv-originals", "*", name))
				if len(paths) == 0 {
					t.Fatalf("%s is not kept", name)
				}
				if got, err := os.ReadFile(paths[0]); err != nil || string(got) != want {
					t.Errorf("%s has changed: %v", paths[0], err)
				}
			}
		})
	}
}

// TestAdoptionFollowsUnsupportedKeys replays what Redis can log about keys of module types.
func TestAdoptionFollowsUnsupportedKeys(t *testing.T) {
	t.Parallel()
	payload := string(new(rdb.Encoder).Module("CMSk-TYPE", 0).Payload())
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"appendonly.aof": aofOf(
		"TDIGEST.CREATE flushed", "FLUSHALL", "TOPK.RESERVE deleted 1", "UNLINK deleted",
		"TOPK.RESERVE expired 1", "PEXPIREAT expired 1000", "GRAPH.QUERY g q", "GRAPH.DELETE g", "GRAPH.CONFIG SET a 1",
		"TS.CREATE overwritten", "SET overwritten v", "SET target old", "TS.ADD source 1 1", "TS.MADD source 2 2",
		"RENAME source target", "CF.ADD moved x", "MOVE moved 1", "SWAPDB 1 2", "FT.SUGADD words a 1", "COPY words copy",
		"VADD reused VALUES 1 1 a", "VREM reused a", "SADD reused member", "SADD plain member",
	) + string(resp.AppendCommandStrings(nil, "RESTORE", "sketch", "0", payload))})
	refusal(t, dir, appendOnly, "KataKV does not support suggestion dictionaries (2 keys: ",
		"), count-min sketches (1 key: 'sketch'), cuckoo filters (1 key: 'moved' in database 2), "+
			"time series (1 key: 'target'). If")

	expected := t.TempDir()
	writeFiles(t, expected, map[string]string{
		"appendonly.aof": aofOf("SET overwritten v", "SADD reused member", "SADD plain member"),
	})
	a := adopt(t, dir, "--appendonly", "yes", skipTypes)
	wantSameData(t, a.addr, loadedBy(t, require.LatestRedis, expected, appendOnly...))
}

// TestAdviceForUnsupportedTypes deletes the named keys in a real Redis. Its AOF then loads, also without a rewrite.
func TestAdviceForUnsupportedTypes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr := startIn(t, require.LatestRedis, dir, appendOnly...)
	conn := harness.Dial(t, addr)
	write := func(suffix string) {
		harness.Do(t, conn, "VADD", "vectors:"+suffix, "VALUES", 2, 1, 1, "a")
		harness.Do(t, conn, "ARSET", "array:"+suffix, 1, "a")
		harness.Do(t, conn, "SADD", "set:"+suffix, "a")
	}
	write("base")
	harness.Do(t, conn, "BGREWRITEAOF")
	awaitRewrite(t, conn)
	write("log")
	shutDown(t, addr, "NOSAVE")
	refusal(t, dir, appendOnly, "vector sets (2 keys: 'vectors:", "arrays (2 keys: 'array:", "run DEL in Redis")

	addr = startIn(t, require.LatestRedis, dir, appendOnly...)
	harness.Do(t, harness.Dial(t, addr), "DEL", "vectors:base", "vectors:log", "array:base", "array:log")
	shutDown(t, addr, "NOSAVE")
	if keys := wantSameData(t, adopt(t, dir, appendOnly...).addr, loadedBy(t, require.LatestRedis, dir, appendOnly...)); keys != 2 {
		t.Errorf("got %d keys, want both sets", keys)
	}
}
