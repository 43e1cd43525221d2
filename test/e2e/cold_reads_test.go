//go:build linux

package e2e

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// coldKeys is how many keys of each type there are. Each takes about a block, and is used once.
const coldKeys, coldClients = 1200, 8

// evictionKeys is how many keys are used between two evictions of the page cache.
const evictionKeys = 100

// coldCase has a command that creates a key, and commands that read it from the disk. In their words, K is the key, L a
// second one, V a value that does not compress, and N a number that rises within a command.
type coldCase struct {
	name, create string
	commands     []string
}

var coldCases = []coldCase{
	// The tag keeps the TTLs in one slot. A new leader's search for them reads each such slot, on the core.
	{"{string}", "SET K VVVVVVVV EX 100000", []string{"SET K V", "APPEND K V", "EXPIRE K 200000", "GET K"}},
	{"hash", "HSET K" + strings.Repeat(" N V", 8), []string{"HSET K 3 V", "HDEL K 5", "HGETALL K", "DEL K"}},
	{"list", "RPUSH K" + strings.Repeat(" V", 8), []string{"LPOP K", "LSET K 3 V", "LRANGE K 0 -1", "LTRIM K 2 4"}},
	{"set", "SADD K" + strings.Repeat(" V", 8), []string{"SADD K V", "SPOP K", "SMEMBERS K"}},
	{"zset", "ZADD K" + strings.Repeat(" N V", 8), []string{"ZADD K 3 V", "ZREMRANGEBYRANK K 0 1", "ZRANGE K 2 5"}},
	{"stream", "XADD K 1 f VVVVVVVV", []string{"XADD K MAXLEN 1 2 f V", "XRANGE K - +", "XDEL K 1"}},
	{"json", `JSON.SET K $ {"a":"VVVV","b":"VVVV","n":1}`, []string{"JSON.NUMINCRBY K $.n 1", "JSON.GET K $.b"}},
	{"filter", "BF.INSERT K CAPACITY 10000 ITEMS V V V V", []string{"BF.MADD K V V", "BF.MEXISTS K 1 2 3"}},
	{"script", "HSET K" + strings.Repeat(" N V", 8), []string{"EVAL return(redis.call('hset',ARGV[1],3,4)) 0 K"}},
	{"transaction", "HSET K" + strings.Repeat(" N V", 8), []string{"MULTI;HGET K 3;HSET K 4 V;EXEC"}},
}

// twice returns the commands that create both keys.
func twice(create string) string { return create + ";" + strings.Replace(create, " K", " L", 1) }

// crossShardCases have their two keys in different shards most of the time.
var crossShardCases = []coldCase{
	{"mset", twice("SET K VVVVVVVV"), []string{"MSET K V L V", "MGET K L", "DEL K L"}},
	{"rename", twice("HSET K" + strings.Repeat(" N V", 8)), []string{"RENAME K L", "COPY K L REPLACE"}},
	{"lmove", twice("RPUSH K" + strings.Repeat(" V", 8)), []string{"LMOVE K L LEFT RIGHT"}},
	{"store", twice("SADD K" + strings.Repeat(" V", 8)), []string{"SUNIONSTORE K K L", "SINTER K L"}},
	{"multi", twice("HSET K" + strings.Repeat(" N V", 8)), []string{"MULTI;HSET K 3 V;HDEL L 5;EXEC"}},
	{"watch", twice("HSET K" + strings.Repeat(" N V", 8)), []string{"WATCH K L;MULTI;HSET K 3 V;EXEC"}},
	{"eval", twice("ZADD K" + strings.Repeat(" N V", 8)), []string{
		"EVAL return{redis.call('zpopmin',KEYS[1]),redis.call('zadd',KEYS[2],3,'m')} 2 K L",
	}},
}

// send runs one of the commands for each key of the case, in turn. Meanwhile it keeps evicting the tables of some nodes,
// since compactions bring them back into the page cache.
func (c coldCase) send(t *testing.T, addr string, commands []string, evicted ...*localcluster.Node) {
	t.Helper()
	var clients sync.WaitGroup
	for first := range coldClients {
		conn := harness.Dial(t, addr)
		clients.Go(func() {
			for i := first; i < coldKeys && !t.Failed(); i += coldClients {
				if i%evictionKeys == 0 {
					evictTables(t, evicted)
				}
				for command := range strings.SplitSeq(commands[i/coldClients%len(commands)], ";") {
					sendCold(t, conn, command, fmt.Sprint(c.name, i))
				}
			}
		})
	}
	clients.Wait()
}

func sendCold(t *testing.T, conn *client.Conn, command, key string) {
	t.Helper()
	words := strings.Fields(command)
	args := []any{words[0]}
	for i, word := range words[1:] {
		switch word {
		case "K":
			word = key
		case "L":
			word = key + "b"
		case "N":
			word = fmt.Sprint(i)
		}
		isLua := strings.HasPrefix(word, "return")
		for !isLua && strings.Contains(word, "V") {
			word = strings.Replace(word, "V", randomHex(400), 1)
		}
		args = append(args, word)
	}
	_, err := conn.Do(t.Context(), args...)
	if err != nil {
		t.Errorf("%s of %s: %v", words[0], key, err)
	}
}

func randomHex(length int) string {
	var text strings.Builder
	for text.Len() < length {
		fmt.Fprintf(&text, "%016x", rand.Uint64())
	}
	return text.String()
}

// evictTables removes the tables of nodes from the kernel's page cache.
func evictTables(t *testing.T, nodes []*localcluster.Node) {
	t.Helper()
	evict := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".sst" {
			return nil //nolint:nilerr // a compaction has removed the file
		}
		file, err := os.Open(path)
		if err != nil {
			return nil //nolint:nilerr // the same
		}
		defer func() { _ = file.Close() }()
		return unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
	}
	for _, n := range nodes {
		err := filepath.WalkDir(n.Data, evict)
		if err != nil {
			t.Error(err)
		}
	}
}

// diskDir returns a temporary directory whose files can be evicted from memory.
func diskDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	var stat unix.Statfs_t
	check(t, unix.Statfs(dir, &stat))
	switch uint32(stat.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
	default:
		t.Skipf("files on a file system of type %#x may stay in memory", stat.Type)
	}
	return dir
}

// overlayDir is diskDir on overlayfs, which refuses RWF_NOWAIT, and so does not tell which reads wait.
func overlayDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	layers := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", t.TempDir(), diskDir(t), t.TempDir())
	require.Available(t, unix.Mount("overlay", dir, "overlay", 0, layers))
	t.Cleanup(func() { check(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// TestCoresDoNotWaitForColdData uses keys of each type that are only on the disk, on one node and through a follower.
func TestCoresDoNotWaitForColdData(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		nodes int
		dir   func(*testing.T) string
	}{
		{"one node", 1, diskDir},
		{"three nodes", 3, diskDir},
		{"one node on overlayfs", 1, overlayDir},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for i, onCores := range countCoreReads(t, tt.dir(t), tt.nodes, 1, coldCases) {
				if onCores >= coldKeys/100 {
					t.Errorf("%s: of %d commands, %d have read the disk on a core, want under 1 %%",
						coldCases[i].name, coldKeys, onCores)
				}
			}
		})
	}
}

// TestCoresDoNotWaitForColdDataAcrossShards has one node. With more, the count includes sweeps of the ids of forwarded
// requests, whose number follows the duration of the test.
func TestCoresDoNotWaitForColdDataAcrossShards(t *testing.T) {
	t.Parallel()
	commands, onCores := coldKeys*len(crossShardCases), 0
	for _, reads := range countCoreReads(t, diskDir(t), 1, 4, crossShardCases) {
		onCores += reads
	}
	if onCores >= commands/100 {
		t.Errorf("of %d commands, %d have read the disk on a core, want under 1 %%", commands, onCores)
	}
}

// countCoreReads runs the cases on a new cluster, and returns for each how often cores have read the disk.
func countCoreReads(t *testing.T, dir string, nodes, shards int, cases []coldCase) (counts []int) {
	t.Helper()
	c := harness.Start(t, localcluster.Options{
		Dir: dir, Nodes: nodes, Shards: shards, ServeArgs: []string{"--memory", "96MiB"},
	})
	harness.SpreadLeaders(t, c) // or the follower would become the leader
	for _, test := range cases {
		test.send(t, c.Nodes[0].Plain, []string{test.create})
	}
	for _, n := range c.Nodes { // empties the node's own caches
		check(t, n.Terminate())
	}
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
	entry := c.Nodes[0]
	if nodes > 1 && harness.View(t, entry).Shards[1].Leader == 1 {
		entry = c.Nodes[1]
	}
	total := func(metric string) (sum int) {
		for _, n := range c.Nodes {
			sum += int(harness.Metric(t, n, metric))
		}
		return sum
	}
	for _, test := range cases {
		all, onCores := total("katakv_state_disk_reads_total"), total("katakv_state_core_disk_reads_total")
		test.send(t, entry.Plain, test.commands, c.Nodes...)
		all, onCores = total("katakv_state_disk_reads_total")-all, total("katakv_state_core_disk_reads_total")-onCores
		t.Logf("%d nodes, %s: %d reads of the disk, %d of them on a core", nodes, test.name, all, onCores)
		if all < coldKeys/10 {
			t.Errorf("%d nodes, %s: %d commands have read the disk only %d times", nodes, test.name, coldKeys, all)
		}
		counts = append(counts, onCores)
	}
	harness.KillAll(t, c)
	return counts
}
