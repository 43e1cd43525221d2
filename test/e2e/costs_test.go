package e2e

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/manual"
	"github.com/katakv/katakv/test/harness"
)

// costsFile holds what operations cost when somebody last looked.
const costsFile = "testdata/costs.txt"

const costsHeader = `# What one operation costs: allocated objects, allocated bytes, bytes in the Raft log, and system calls on client sockets
# and the log. The first four rows add up three nodes; the others are pipelines on a single node.
# TestCosts compares, and
#
#	go test ./test/e2e -run TestCosts -rewrite
#
# writes what they cost now.
`

// costShards is one because a shard in use sends heartbeats, however slowly operations come. With many shards, they would make an operation
// cost much more on a busy machine.
const costShards = 1

// costTolerance is how far figures may lie above the stored ones. Runs differ by 3 %, and by some more on a busy machine.
const costTolerance = 0.1

// costKinds are the columns. slack comes on top of the tolerance, for reads, which cost little: how many of them share
// an allocation depends on how they arrive.
var costKinds = [...]struct {
	name  string
	slack float64
}{{"allocated objects", 1}, {"allocated bytes", 64}, {"log bytes", 4}, {"system calls", 0.05}}

// costPortions is in how many parts each load is measured.
const costPortions = 3

// costRepeats is how often a load is measured again that seems to cost too much: flushes and compactions may have run in all portions.
const costRepeats = 5

// cost has a number for each of costKinds.
type cost [len(costKinds)]float64

// costLoad is a workload whose cost is stored.
type costLoad struct {
	name    string
	cluster *localcluster.Cluster
	// prepare, unless nil, runs before each measurement. run sends one portion, and returns its number of operations.
	prepare func()
	run     func() int
}

// TestCosts notices when an operation costs more than it did. It counts allocations, since they hardly depend on the machine and on
// what else it does; seconds do.
func TestCosts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes half a minute")
	}
	t.Setenv("GODEBUG", "memprofilerate=0") // the nodes then report their totals without a profile, which is cheap
	stored, now := readCosts(t), costsHeader
	for _, load := range append(clusterLoads(t), commandLoads(t)...) {
		budget, known := stored[load.name]
		got := load.measure(t)
		for again := 0; again < costRepeats && (got.excess(budget) != "" || *manual.Rewrite && again == 0); again++ {
			got = got.least(load.measure(t))
		}
		row := fmt.Sprintf("%s %.1f %.0f %.0f %.2f\n", load.name, got[0], got[1], got[2], got[3])
		now += row
		switch t.Log(strings.TrimSpace(row)); {
		case *manual.Rewrite:
		case !known:
			t.Errorf("%s lacks %s: run go test ./test/e2e -run TestCosts -rewrite", costsFile, load.name)
		case got.excess(budget) != "":
			t.Errorf("%s costs %s that are stored in test/e2e/%s. To find out what allocates, start a cluster by katakv up, load it, "+
				"and look at go tool pprof -sample_index=alloc_space http://127.0.0.1:7401/debug/pprof/allocs. "+
				"If it is worth its price, store the new costs: go test ./test/e2e -run TestCosts -rewrite",
				load.name, got.excess(budget), costsFile)
		}
	}
	if *manual.Rewrite {
		check(t, os.WriteFile(costsFile, []byte(now), 0o644))
	}
}

// clusterLoads returns SET and GET on the cluster ports of three nodes.
func clusterLoads(t *testing.T) (loads []costLoad) {
	t.Helper()
	c := harness.Start(t, localcluster.Options{Shards: costShards})
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Cluster)
	}
	fill := bench.Config{Cluster: true, Connections: 8, Pipeline: 64, Keys: 50_000, ValueBytes: 128, Addrs: addrs, Duration: time.Second}
	check(t, bench.Fill(t.Context(), fill)) // which also has buffers and caches reach their sizes
	for _, load := range []struct {
		name                        string
		pipeline, reads, operations int
	}{
		{"SET", 1, 0, 500},
		{"SET-in-a-pipeline-of-64", 64, 0, 8_000},
		{"GET", 1, 100, 4_000},
		{"GET-in-a-pipeline-of-64", 64, 100, 16_000},
	} {
		config := bench.Config{
			Cluster: true, Connections: 1, Pipeline: load.pipeline, ReadPercent: load.reads, Operations: int64(load.operations),
			Keys: 10_000, ValueBytes: 128, Addrs: addrs,
		}
		loads = append(loads, costLoad{name: load.name, cluster: c, run: func() int {
			if result, err := bench.Run(t.Context(), config); err != nil || result.Operations != config.Operations {
				t.Fatalf("got %+v, %v", result, err)
			}
			return load.operations
		}})
	}
	return loads
}

// jobScript does what a job queue does for one job.
const jobScript = `local id = redis.call('INCR', 'jobs:id')
	local key = 'jobs:' .. id
	redis.call('HSET', key, 'data', ARGV[1])
	redis.call('LPUSH', 'jobs:wait', id)
	redis.call('RPOPLPUSH', 'jobs:wait', 'jobs:active')
	redis.call('LREM', 'jobs:active', -1, id)
	redis.call('ZADD', 'jobs:done', id, id)
	redis.call('XADD', 'jobs:events', '*', 'id', id)
	return cmsgpack.pack(redis.call('HGETALL', key))`

// commandLoads returns the commands of make bench-commands on a single node, with a script in place of BullMQ. In them #
// is a random number. Pipelines make the number of log entries independent of timing.
func commandLoads(t *testing.T) (loads []costLoad) {
	t.Helper()
	const pipeline, portion, members = 16, 1600, 5000
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: costShards})
	conn, err := net.Dial("tcp", c.Nodes[0].Plain)
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	in, rng := bufio.NewReader(conn), rand.New(rand.NewPCG(1, 2))
	send := func(line string, count, numbers int) {
		for range count / pipeline {
			var data []byte
			for range pipeline {
				args := strings.Fields(line)
				for i := range args {
					args[i] = strings.Replace(strings.Replace(args[i], "#", strconv.Itoa(numbers+rng.IntN(numbers)), 1), "JOB", jobScript, 1)
				}
				data = resp.AppendCommandStrings(data, args...)
			}
			_, err := conn.Write(data)
			check(t, err)
			for range pipeline {
				if reply, err := readAnswer(in); err != nil || reply[0] == '-' {
					t.Fatalf("%s: got %q, %v", line, reply, err)
				}
			}
		}
	}
	const push, add, score = "LPUSH list xxx", "SADD set m:#", "ZADD zset # m:#"
	for _, load := range []struct{ name, line, fill string }{
		{"SET", "SET k:# xxx", "SET k:# xxx"},
		{"GET", "GET k:#", ""},
		{"INCR", "INCR n:#", "INCR n:#"},
		{"MSET", "MSET" + strings.Repeat(" k:# xxx", 10), ""},
		{"LPUSH", push, push},
		{"RPOP", "RPOP list", push},
		{"HSET", "HSET hash f:# xxx", "HSET hash f:# xxx"},
		{"SADD", add, ""},
		{"SPOP", "SPOP set", add},
		{"ZADD", score, score},
		{"ZINCRBY", "ZINCRBY zset # m:#", score},
		{"ZPOPMIN", "ZPOPMIN zset", score},
		{"XADD", "XADD stream * field xxx", ""},
		{"script", "EVAL redis.call('INCR',KEYS[1]);redis.call('INCR',KEYS[2]) 2 n:# n:#", ""},
		{"job", "EVAL JOB 0 #", ""},
	} {
		numbers := members
		if load.fill == add || load.line == add || load.name == "ZPOPMIN" { // almost every member is new
			numbers = 1 << 30
		}
		loads = append(loads, costLoad{
			name: "single-node-" + load.name, cluster: c,
			prepare: func() {
				if load.fill != "" {
					send(load.fill, 2*costPortions*portion, numbers)
				}
			},
			run: func() int { send(load.line, portion, numbers); return portion },
		})
	}
	return loads
}

// excess says by what an operation costs more than its budget; empty: it does not.
func (c cost) excess(budget cost) string {
	for i, kind := range costKinds {
		if c[i] > budget[i]*(1+costTolerance)+kind.slack {
			return fmt.Sprintf("%.2f %s, more than the %.2f", c[i], kind.name, budget[i])
		}
	}
	return ""
}

// measure returns what one operation costs. It loads the cluster in portions, and leaves it idle after each for as long as the
// portion took. Idle nodes allocate too, for probes for example: that is subtracted, or slow operations would seem to cost more. Only the
// cheapest portion and the cheapest pause count, since in others a memtable may be flushed.
func (l *costLoad) measure(t *testing.T) (each cost) {
	t.Helper()
	if l.prepare != nil {
		l.prepare()
	}
	loaded := cost{math.Inf(1), math.Inf(1), math.Inf(1), math.Inf(1)}
	idle, before, operations := loaded, totalCost(t, l.cluster), 0
	for range costPortions {
		start := time.Now()
		operations = l.run()
		took := time.Since(start)
		afterLoad := totalCost(t, l.cluster)
		time.Sleep(took) // real time: measures idle allocations for an equal duration
		afterPause := totalCost(t, l.cluster)
		loaded, idle = loaded.least(afterLoad.minus(before)), idle.least(afterPause.minus(afterLoad))
		before = afterPause
	}
	for i, all := range loaded.minus(idle) {
		each[i] = all / float64(operations)
	}
	return each
}

// least returns the smaller of each number.
func (c cost) least(other cost) cost {
	for i := range c {
		c[i] = min(c[i], other[i])
	}
	return c
}

// minus returns the difference of each number, but no less than zero.
func (c cost) minus(other cost) cost {
	for i := range c {
		c[i] = max(c[i]-other[i], 0)
	}
	return c
}

// totalCost returns what all nodes have spent since they started.
func totalCost(t *testing.T, c *localcluster.Cluster) (sum cost) {
	t.Helper()
	for _, n := range c.Nodes {
		response, err := http.Get("http://" + n.HTTP + "/debug/pprof/allocs?debug=1")
		check(t, err)
		text, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		check(t, err)
		for i, name := range []string{"\n# Mallocs = ", "\n# TotalAlloc = "} {
			_, rest, _ := strings.Cut(string(text), name)
			var value float64
			if _, err := fmt.Sscan(rest, &value); err != nil {
				t.Fatalf("node %v tells no %q: %v", n.ID, strings.TrimSpace(name), err)
			}
			sum[i] += value
		}
		sum[2] += harness.Metric(t, n, "katakv_log_written_bytes_total")
		sum[3] += harness.Metric(t, n, "katakv_log_syncs_total") + socketCalls(t, n.Plain) + socketCalls(t, n.Cluster)
	}
	return sum
}

// socketCalls returns how often a port has read from its clients, and written to them.
func socketCalls(t *testing.T, addr string) (calls float64) {
	t.Helper()
	conn := harness.Dial(t, addr)
	defer func() { _ = conn.Close() }()
	info := harness.Do(t, conn, "INFO", "stats").Text()
	for _, name := range []string{"total_reads_processed:", "total_writes_processed:"} {
		_, rest, _ := strings.Cut(info, name)
		var n float64
		_, err := fmt.Sscan(rest, &n)
		check(t, err)
		calls += n
	}
	return calls
}

func readCosts(t *testing.T) map[string]cost {
	t.Helper()
	text, err := os.ReadFile(costsFile)
	check(t, err)
	costs := map[string]cost{}
	for line := range strings.Lines(string(text)) {
		var name string
		var c cost
		if _, err := fmt.Sscan(line, &name, &c[0], &c[1], &c[2], &c[3]); err == nil {
			costs[name] = c
		} else if !strings.HasPrefix(line, "#") && !*manual.Rewrite {
			t.Fatalf("%s: %q is not a name and four numbers: %v", costsFile, line, err)
		}
	}
	return costs
}
