package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/test/harness"
)

// persistences are the ways in which Redis keeps its data, each with KataKV's number of cores.
var persistences = []struct {
	name, cores string
	args        []string
	rewrites    bool
}{
	{name: "rdb", cores: "3"},
	{name: "aof", cores: "1", args: []string{"--appendonly", "yes"}},
	{name: "aof-rdb-base", cores: "6", args: []string{"--appendonly", "yes", "--aof-timestamp-enabled", "yes"}, rewrites: true},
	{name: "aof-command-base", cores: "2", args: []string{"--appendonly", "yes", "--aof-use-rdb-preamble", "no"}, rewrites: true},
}

// TestAdoptionEqualsRedis runs random workloads on each real server. KataKV must adopt, and import, what that server
// loads from the same files.
func TestAdoptionEqualsRedis(t *testing.T) {
	t.Parallel()
	for name, start := range realServers {
		for i, p := range persistences {
			t.Run(name+"/"+p.name, func(t *testing.T) {
				t.Parallel()
				for _, seed := range differentialSeeds(t, 5) {
					dir := t.TempDir()
					writeRandomly(t, startIn(t, start, dir, p.args...), rand.New(rand.NewPCG(seed, uint64(i))), p.rewrites)
					before := redisFiles(t, dir)
					a := adopt(t, dir, append(slices.Clone(p.args), "KATAKV_CORES="+p.cores)...)
					redis := loadedBy(t, start, dir, p.args...)
					if keys := wantSameData(t, a.addr, redis); keys < 50 || t.Failed() {
						t.Fatalf("seed %d: %d keys; log:\n%s", seed, keys, a.log())
					}
					harness.CheckKeyCounts(t, a.addr)
					if a.stop(os.Kill); !maps.Equal(redisFiles(t, dir), before) {
						t.Errorf("seed %d: Redis's files have changed", seed)
					}
					if p.name == "aof-rdb-base" {
						wantSameData(t, imported(t, filepath.Join(dir, "appendonlydir")), redis)
					}
				}
			})
		}
	}
}

// imported returns the address of a new cluster into which a path was imported.
func imported(t *testing.T, path string) string {
	t.Helper()
	addr := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0].Plain
	if r := harness.RunKatakv(t, "import", path, "--addr", addr); r.Code != 0 {
		t.Fatalf("import %s: %+v", path, r)
	}
	return addr
}

// scenes complement the differential's commands with what depends on time or needs an order. Their words are drawn:
// K is a key of the scene's type, E an element, N a small number, D a database, and T a TTL in milliseconds, which
// passes during the workload, before the adoption, or never. A server that lacks a command rejects it.
var scenes = map[string][]string{
	"string": {
		"SET K N PX T; INCR K; APPEND K 0", "PSETEX K T E; PERSIST K", "SET K N PX T; PEXPIRE K T GT", "INCRBYFLOAT K 0.1",
		"SET K E PX T; RENAME K K", "GETEX K PX T", "SET K E KEEPTTL", "MSET K E K E", "MSETEX 2 K E K E PX T",
		"SETBIT K 70000 1; BITOP OR K K K", "INCREX K BYINT 2 PX T", "GETDEL K", "DELEX K IFNE E", "DELIFEQ K E",
		"SET K E PX T; MOVE K D", "SET K E PX T; COPY K K DB D REPLACE", "SET K E IFEQ E",
	},
	// Redis 8.8 replays HPERSIST and HINCRBY wrongly on a field that has expired since, so no such field survives here.
	"hash": {
		"HSET K E E E E; PEXPIRE K T; HINCRBY K n 1", "HSET K E E m 1; HPEXPIRE K T FIELDS 2 m E; HINCRBY K m 1",
		"HSETEX K PX T FIELDS 2 E E m 1; HINCRBYFLOAT K m 0.5", "HPEXPIRE K T GT FIELDS 2 E E",
		"HSETEX K PX 100000000 FIELDS 1 p 1; HPERSIST K FIELDS 1 p",
		"HGETEX K PX T FIELDS 2 E E", "HGETDEL K FIELDS 1 E", "HSETEX K FNX KEEPTTL FIELDS 1 E E", "PERSIST K",
		"HPEXPIRE K T NX FIELDS 2 E E; RENAME K K", "HSETEX K FXX PX T FIELDS 1 E E; COPY K K REPLACE", "HSETNX K E E",
	},
	"list": {
		"RPUSH K E E E; PEXPIRE K T; LMOVE K K LEFT RIGHT", "LPUSH K E E; BLPOP K 0.001", "LMPOP 2 K K RIGHT COUNT N",
		"SORT K ALPHA STORE K", "BRPOPLPUSH K K 0.001", "LINSERT K BEFORE E E", "LREM K 0 E",
	},
	"set": {"SADD K E E E N; PEXPIRE K T; SUNIONSTORE K K K", "SADD K E N N; SPOP K N", "SPOP K", "SMOVE K K E"},
	"zset": {
		"ZADD K N E N E; PEXPIRE K T; ZUNIONSTORE K 2 K K", "ZADD K GT CH N E N E", "BZPOPMIN K 0.001", "ZINCRBY K 0.1 E",
		"ZMPOP 2 K K MAX COUNT N", "GEOADD K 13.4 52.5 E; GEOSEARCHSTORE K K FROMLONLAT 13 52 BYRADIUS 500 km",
	},
	"hll": {"PFADD K E E N; PFCOUNT K", "PFMERGE K K K; PEXPIRE K T"},
	"stream": {
		"XADD K * f E; XADD K * f E g E; XADD K * f E", "XADD K * f E; XGROUP CREATE K gN 0",
		"XGROUP CREATE K gN $ MKSTREAM", "XADD K * f E; XREADGROUP GROUP gN cN COUNT N STREAMS K >",
		"XREADGROUP GROUP gN cN NOACK STREAMS K >", "XREADGROUP GROUP gN cN STREAMS K 0", "XAUTOCLAIM K gN cN 0 0 COUNT 2",
		"XADD K MAXLEN ~ N LIMIT 100 * limit E", "XTRIM K MAXLEN ~ N LIMIT 100", "XTRIM K MAXLEN 5", "PEXPIRE K T",
		"XGROUP SETID K gN 0", "XGROUP DELCONSUMER K gN cN", "XGROUP CREATECONSUMER K gN cN",
		"XADD K IDMP pN E * f E", "XADD K IDMPAUTO pN MAXLEN ~ 3 LIMIT 10 * f E", "XTRIM K MAXLEN 2 ACKED",
		"XREADGROUP GROUP gN cN CLAIM 0 STREAMS K >", "XCFGSET K IDMP-DURATION 1000 IDMP-MAXSIZE 5",
	},
	"database": {"SELECT D", "SELECT 0", "SWAPDB D D"},
}

func drawScene(r *rand.Rand) (calls []call) {
	kind := slices.Sorted(maps.Keys(scenes))[r.IntN(len(scenes))]
	key := func() string { return kind + ":" + strconv.Itoa(r.IntN(8)) }
	own := key()
	for line := range strings.SplitSeq(scenes[kind][r.IntN(len(scenes[kind]))], "; ") {
		args := strings.Fields(line)
		for i, word := range args {
			switch word {
			case "K":
				if args[i] = own; slices.Contains(args[:i], own) {
					args[i] = key()
				}
			case "E":
				args[i] = string(rune('a' + r.IntN(8)))
			case "N", "gN", "cN", "pN":
				args[i] = strings.TrimSuffix(word, "N") + strconv.Itoa(1+r.IntN(2))
			case "D":
				args[i] = []string{"0", "1", "15"}[r.IntN(3)]
			case "T":
				args[i] = []string{"1", strconv.Itoa(int(briefTTL.Milliseconds())), "100000000", "200000000"}[r.IntN(4)]
			}
		}
		calls = append(calls, call{&row{Spec: &command.Spec{}}, args}) // scripts declare none of its keys
	}
	return calls
}

const briefTTL = 100 * time.Millisecond

// writeRandomly runs a workload on a real server, and stops it once all brief TTLs have passed.
func writeRandomly(t *testing.T, addr string, r *rand.Rand, rewrites bool) {
	t.Helper()
	d := newDifferential(t, command.All(), addr, addr)
	d.rows = slices.DeleteFunc(d.rows, func(r *row) bool { return !r.Flags.Has(command.SpecWrite) })
	draw, conn := &drawer{Rand: r, differential: d}, harness.Dial(t, addr)
	modes := []mode{inScript, singly, inMulti} // Valkey 9.1 can hang in a pipeline with blocking commands
	for round := range 2 * len(modes) {
		d.mode = modes[round%len(modes)]
		var steps []step
		for _, i := range r.Perm(len(d.rows)) {
			row := d.rows[i]
			if erases := strings.Contains(row.FullName(), "flush"); d.mode.allows(row) && (!erases || round == 1) {
				steps = append(steps, draw.step(row), draw.step(row))
			}
		}
		// Only Redis 7.0 accepts more entries read than added. The servers log this option themselves, with true counts.
		steps = slices.DeleteFunc(steps, func(s step) bool { return s[len(s)-1].has("entriesread") })
		d.send(t, addr, batchesOf(steps))
		var batches [][]call
		for range 400 {
			batches = append(batches, drawScene(r))
		}
		d.send(t, addr, batches)
		library := fmt.Sprintf("#!lua name=lib%d\nredis.register_function('f%[1]d', "+
			"function(keys) return redis.call('INCR', keys[1]) end)", round)
		harness.Do(t, conn, "FUNCTION", "LOAD", "REPLACE", library)
		harness.Do(t, conn, "FCALL", fmt.Sprint("f", round), 1, "calls")
		if rewrites && (round == 1 || round == 3) {
			awaitRewrite(t, conn)
			harness.Do(t, conn, "BGREWRITEAOF") // the next round runs meanwhile
		}
	}
	awaitRewrite(t, conn)
	over := time.Now().Add(briefTTL)
	shutDown(t, addr, "SAVE")
	time.Sleep(time.Until(over)) // real time: keys must expire while no server runs
}
