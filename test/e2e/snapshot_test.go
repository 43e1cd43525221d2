package e2e

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const (
	fourShards       = "KATAKV_INITIAL_SETTINGS=shards=4"
	snapshotComplete = "the snapshot is complete"
	filesOutdated    = "Redis's files are outdated"
)

// layouts are the arguments with which Redis loads its RDB file, and its AOF.
var layouts = map[string][]string{"rdb": nil, "aof": appendOnly}

func readFile(t *testing.T, elements ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elements...))
	check(t, err)
	return string(data)
}

// dirWith returns a new directory with an RDB file.
func dirWith(t *testing.T, snapshot string) string {
	t.Helper()
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"dump.rdb": snapshot})
	return dir
}

func runTool(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), require.Tool(t, name), args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %q: %v: %s", name, args, err, out)
	}
}

// fetchRDB returns what the real redis-cli gets with --rdb.
func fetchRDB(t *testing.T, addr string, flags ...string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "dump.rdb")
	runTool(t, "redis-cli", append([]string{"-u", "redis://" + addr, "--rdb", path}, flags...)...)
	return readFile(t, path)
}

func awaitInfo(t *testing.T, conn *client.Conn, lines ...string) {
	t.Helper()
	harness.Eventually(t, func() error {
		info := harness.Do(t, conn, "INFO", "persistence").Text()
		if slices.ContainsFunc(lines, func(line string) bool { return !strings.Contains(info, line) }) {
			return fmt.Errorf("want %q, got:\n%s", lines, info)
		}
		return nil
	})
}

func wantRejection(t *testing.T, conn *client.Conn, words string, args ...any) {
	t.Helper()
	if reply, err := conn.Do(t.Context(), args...); err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("%v: got %v and %v, want an error with %q", args, reply, err, words)
	}
}

// TestThereAndBack moves the data of a random workload from each real server to KataKV, writes more there while it takes
// snapshots, and starts that server again in the same directory.
func TestThereAndBack(t *testing.T) {
	t.Parallel()
	for name, start := range realServers {
		for layout, args := range layouts {
			t.Run(name+"/"+layout, func(t *testing.T) {
				t.Parallel()
				for _, seed := range differentialSeeds(t, 5) {
					dir, random := t.TempDir(), rand.New(rand.NewPCG(seed, uint64(len(args))))
					writeRandomly(t, startIn(t, start, dir, args...), random, false)
					a := adopt(t, dir, append(slices.Clone(args), fourShards)...)
					conn := harness.Dial(t, a.addr)
					if name == "redis-8.8" { // the others cannot store all that these commands create
						playScenes(t, a.addr, random)
					}
					if name != "redis-7.0" {
						harness.Do(t, conn, "HSETEX", "expiring", "PXAT", 33000000000000, "FIELDS", 1, "a", 1)
						harness.Do(t, conn, "HSET", "expiring", "b", 2)
					}
					harness.LoadWorkload(t, a.addr)
					w := harness.StartWorkload(t, a.addr)
					snapshots := map[string]harness.WorkloadProgress{}
					for range harness.Sized(1, 5) {
						before := w.Advance(t)
						harness.Do(t, conn, "SAVE")
						snapshots[readFile(t, dir, "dump.rdb")] = before
					}
					w.Advance(t)
					w.Stop()
					harness.DeleteWorkloadDocuments(t, a.addr)
					want := contentsOf(t, a.addr)
					a.stop(syscall.SIGTERM)
					a.wantLog(t, snapshotComplete, "katakv-originals")

					got := contentsOf(t, startIn(t, start, dir, args...))
					for key := range maps.Keys(want) {
						if got[key] != want[key] {
							t.Errorf("seed %d: %s:\n got %.600s\nwant %.600s", seed, key, got[key], want[key])
						}
					}
					if len(got) != len(want) || len(want) < 100 {
						t.Errorf("seed %d: got %d keys, want %d", seed, len(got), len(want))
					}
					for snapshot, before := range snapshots {
						restored := adopt(t, dirWith(t, snapshot))
						harness.CheckWorkload(t, restored.addr, before)
						restored.stop(os.Kill)
					}
				}
			})
		}
	}
}

// playScenes sends random scenes, and waits until their brief TTLs have passed.
func playScenes(t *testing.T, addr string, random *rand.Rand) {
	t.Helper()
	var batches [][]call
	for range 400 {
		batches = append(batches, drawScene(random))
	}
	d := newDifferential(t, command.All(), addr, addr)
	d.mode = singly
	d.send(t, addr, batches)
	conn := harness.Dial(t, addr)
	harness.Do(t, conn, "SET", "last", 1, "PX", briefTTL.Milliseconds())
	harness.Eventually(t, func() error {
		if harness.Do(t, conn, "EXISTS", "last").Int == 1 {
			return errors.New("the brief TTLs have not passed")
		}
		return nil
	})
}

// TestSingleFileAOFStaysOne checks that a Redis before 7.0, which knows no manifest, would find the data.
func TestSingleFileAOFStaysOne(t *testing.T) {
	t.Parallel()
	dir, original := t.TempDir(), aofOf("SET k redis")
	writeFiles(t, dir, map[string]string{"appendonly.aof": original})
	for _, value := range []string{"first", "second"} {
		a := adopt(t, dir, appendOnly...)
		harness.Do(t, harness.Dial(t, a.addr), "SET", "k", value)
		a.stop(syscall.SIGTERM)
	}
	kept, _ := filepath.Glob(dir + "/katakv-originals/*/*")
	if _, err := os.Stat(dir + "/appendonlydir"); err == nil || len(kept) != 1 || readFile(t, kept[0]) != original {
		t.Errorf("there is a manifest, or the originals are %q", kept)
	}
	harness.WantGet(t, startIn(t, require.Redis, dir, appendOnly...), "k", "second")
}

func TestSnapshotCommands(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := adopt(t, dir, "--save", "")
	conn := harness.Dial(t, a.addr)
	wantSaved := func(value string, args ...string) {
		t.Helper()
		harness.WantGet(t, loadedBy(t, require.Redis, dir, args...), "k", value)
	}
	harness.Do(t, conn, "MSET", "k", "background", "other", 1)
	awaitInfo(t, conn, "rdb_changes_since_last_save:2\r", "aof_enabled:0", "rdb_saves:0")
	before := harness.Do(t, conn, "LASTSAVE").Int
	harness.Do(t, conn, "BGSAVE")
	awaitInfo(t, conn, "rdb_saves:1", "rdb_bgsave_in_progress:0", "rdb_changes_since_last_save:0")
	if wantSaved("background"); harness.Do(t, conn, "LASTSAVE").Int <= before {
		t.Error("LASTSAVE has not changed")
	}

	harness.Do(t, conn, "SET", "k", "save point")
	harness.Do(t, conn, "CONFIG", "SET", "save", "1 1")
	awaitInfo(t, conn, "rdb_saves:2")
	wantSaved("save point")
	harness.Do(t, conn, "CONFIG", "SET", "save", "")
	wantRejection(t, conn, "Invalid save parameters", "CONFIG", "SET", "save", "60")

	harness.Do(t, conn, "SET", "k", "rewrite")
	harness.Do(t, conn, "BGREWRITEAOF")
	awaitInfo(t, conn, "aof_rewrites:1", "aof_rewrite_in_progress:0")
	wantSaved("rewrite", appendOnly...)

	// A directory in the place of the temporary file makes snapshots fail.
	saved := harness.Do(t, conn, "LASTSAVE").Int
	writeFiles(t, dir, map[string]string{"temp-katakv-dump.rdb/obstacle": ""})
	harness.Do(t, conn, "SET", "k", "unsaved")
	wantRejection(t, conn, "the snapshot failed", "SAVE")
	awaitInfo(t, conn, "rdb_last_bgsave_status:err", "temp-katakv-dump.rdb", fmt.Sprint("rdb_last_save_time:", saved))
	harness.Do(t, conn, "SET", "other", 2)
	wantRejection(t, conn, "its final snapshot failed", "SHUTDOWN", "SAVE")
	<-a.exited
	a.wantLog(t, "the snapshot failed", filesOutdated)
	check(t, os.RemoveAll(dir+"/temp-katakv-dump.rdb"))
	wantSaved("save point") // BGREWRITEAOF has left the RDB file alone
	wantSaved("rewrite", appendOnly...)

	a = adopt(t, dir, "--save", "")
	awaitInfo(t, harness.Dial(t, a.addr), "rdb_changes_since_last_save:1")
	harness.RedisCLI(t, a.addr, "SHUTDOWN", "SAVE") // the file must be there when this returns
	wantSaved("unsaved")
}

// TestSnapshotRestoresExtras restores what Redis's core cannot hold, into a node that has had other data.
func TestSnapshotRestoresExtras(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a := adopt(t, dir, fourShards)
	conn := harness.Dial(t, a.addr)
	harness.Do(t, conn, "FUNCTION", "LOAD", "#!lua name=app\nredis.register_function('one', function() return 1 end)")
	harness.Do(t, conn, "JSON.SET", "doc", "$", `{"t":"“river”"}`)
	for database, rules := range map[int]int{0: 2, 3: 1} {
		harness.Do(t, conn, "SELECT", database)
		harness.Do(t, conn, "HSET", "h", "t", "“river”")
		harness.Do(t, conn, "FT.CREATE", "ix", "TEXT_RULES", rules, "SCHEMA", "t", "TEXT")
		harness.Do(t, conn, "FT.ALIASADD", "alias\xff", "ix")
	}
	harness.Do(t, conn, "SAVE")
	snapshot := readFile(t, dir, "dump.rdb")
	harness.Do(t, conn, "FLUSHALL")
	harness.Do(t, conn, "FUNCTION", "FLUSH")
	a.stop(syscall.SIGTERM)
	writeFiles(t, dir, map[string]string{"dump.rdb": snapshot})

	for _, addr := range []string{imported(t, dir+"/dump.rdb"), adopt(t, dir).addr} {
		conn = harness.Dial(t, addr)
		if doc := harness.Do(t, conn, "JSON.GET", "doc").Text(); doc != `{"t":"“river”"}` || harness.Do(t, conn, "FCALL", "one", 0).Int != 1 {
			t.Errorf("got the document %s, or not the function", doc)
		}
		for database, want := range map[int]int64{0: 1, 3: 0} { // only the second rules split words at these quotes
			harness.Do(t, conn, "SELECT", database)
			all, found := harness.DoIdempotent(t, conn, "FT.SEARCH", "alias\xff", "*"), harness.Do(t, conn, "FT.SEARCH", "ix", "river")
			if all.Elems[0].Int != 1 || found.Elems[0].Int != want {
				t.Errorf("database %d: got %v and %v", database, all, found)
			}
		}
	}
}

// TestSyncOfACluster fetches snapshots through one of three nodes, which reads most shards from the others.
func TestSyncOfACluster(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 6})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	large := strings.Repeat("0123456789", 150_000) // longer than a page between nodes
	for i := range 8 {
		harness.Do(t, conn, "SET", fmt.Sprint("large", i), large)
	}
	harness.LoadWorkload(t, c.Nodes[0].Plain)
	w := harness.StartWorkload(t, c.Nodes[0].Plain, c.Nodes[1].Plain)
	before := w.Advance(t)
	harness.Do(t, conn, "ACL", "SETUSER", "keeper", "on", ">secret", "%R~*", "+sync", "+replconf")
	snapshot := fetchRDB(t, c.Nodes[1].Plain, "--user", "keeper", "--pass", "secret")
	w.Stop()
	restored := adopt(t, dirWith(t, snapshot))
	harness.CheckWorkload(t, restored.addr, before)
	for i := range 8 {
		harness.WantGet(t, restored.addr, fmt.Sprint("large", i), large)
	}

	harness.Do(t, conn, "ACL", "SETUSER", "narrow", "on", ">secret", "~a*", "+@all")
	harness.Do(t, conn, "ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@all", "-sync")
	for _, user := range []string{"narrow", "reader"} {
		denied := harness.DialWith(t, c.Nodes[0].Plain, client.Options{User: user, Password: "secret"})
		wantRejection(t, denied, "NOPERM", "SYNC")
		wantRejection(t, denied, "NOPERM", "KATA", "HTTP")
	}
	wantRejection(t, harness.Dial(t, c.Nodes[0].Cluster), "plain port", "SYNC")
	wantRejection(t, conn, "redis-cli --rdb", "SAVE")
}

// TestRenamedSyncClosesTheTunnel checks that the other way to all data ends with SYNC.
func TestRenamedSyncClosesTheTunnel(t *testing.T) {
	t.Parallel()
	a := adopt(t, t.TempDir(), "--rename-command", "SYNC", "")
	harness.WantFailure(t, 1, "'sync' command is renamed", "backup", t.TempDir(), "--addr", a.addr)
	path := filepath.Join(t.TempDir(), "dump.rdb")
	harness.WantFailure(t, 1, "'sync' command is renamed", "export", path, "--addr", a.addr)
	if written, _ := filepath.Glob(path + "*"); len(written) > 0 {
		t.Errorf("an export without SYNC has left %q", written)
	}
}
