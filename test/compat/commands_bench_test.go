package compat

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/katakv/katakv/internal/base/require"
)

var (
	benchCommands = flag.Bool("bench-commands", false, "run TestCommandBenchmark")
	benchServers  = flag.String("servers", "always,everysec,1,3,3x1",
		"what TestCommandBenchmark compares with the first: Redis's appendfsync policy, or NODES[xSHARDS][@BINARY]")
	benchRows   = flag.String("rows", "", "a regular expression that selects the rows of TestCommandBenchmark")
	benchRounds = flag.Int("rounds", 3, "how often TestCommandBenchmark measures each row")
)

const redisBenchmark = "../../.bin/servers/redis/bin/redis-benchmark"

// commandRow is one run of redis-benchmark with 50 connections.
type commandRow struct {
	name     string
	requests int
	args     string
	// fill are the arguments of a pipelined run before each round, which is not measured.
	fill string
}

const (
	addToSet       = "-r 200000 SADD set m:__rand_int__"
	addToSortedSet = "-r 100000 ZADD zset __rand_int__ m:__rand_int__"
)

var commandRows = []commandRow{
	{"SET", 20_000, "-r 100000 -t set", ""},
	{"GET", 30_000, "-r 100000 -t get", "-n 50000 -r 100000 -t set"},
	{"INCR", 20_000, "-r 100000 -t incr", ""},
	{"MSET of 10 keys", 8_000, "-r 100000 -t mset", ""},
	{"LPUSH", 20_000, "-t lpush", ""},
	{"RPOP", 20_000, "-t rpop", "-n 20000 -t lpush"},
	{"HSET", 20_000, "-r 100000 -t hset", ""},
	{"SADD, pipeline of 16", 150_000, "-P 16 " + addToSet, ""},
	{"SPOP", 10_000, "SPOP set", "-n 50000 " + addToSet},
	{"ZADD, pipeline of 16", 60_000, "-P 16 " + addToSortedSet, ""},
	{"ZINCRBY", 12_000, "-r 100000 ZINCRBY zset __rand_int__ m:__rand_int__", ""},
	{"ZPOPMIN", 12_000, "ZPOPMIN zset", "-n 20000 " + addToSortedSet},
	{"XADD", 20_000, "-t xadd", ""},
	{"script on two keys", 8_000, "-r 100000 EVAL redis.call('INCR',KEYS[1]);redis.call('INCR',KEYS[2]) 2 a:__rand_int__ b:__rand_int__", ""},
}

// sample is one measurement of one server.
type sample struct{ perSecond, cpuMicros float64 }

// TestCommandBenchmark is `make bench-commands`. The servers take turns in each round, so that a drift of the machine
// affects them alike. It fails on error replies; throughput is only reported.
func TestCommandBenchmark(t *testing.T) {
	if !*benchCommands {
		t.Skip("needs -bench-commands")
	}
	names, selected := strings.Split(*benchServers, ","), regexp.MustCompile(*benchRows)
	servers := make([]target, len(names))
	for i, name := range names {
		servers[i] = startBenchServer(t, name)
	}
	fmt.Printf("Throughput relative to the first server: median (min to max); CPU time per operation.\n\n")
	fmt.Printf("| command | %s |\n|%s\n", strings.Join(names, " | "), strings.Repeat(" --- |", len(names)+1))
	table := ratioTable{logSums: make([]float64, len(servers))}
	for _, row := range commandRows {
		if selected.MatchString(row.name) {
			table.addRow(row.name, func(server int) sample { return row.measure(t, servers[server]) })
		}
	}
	if name := "BullMQ, 4 workers"; selected.MatchString(name) {
		table.addRow(name, startBullMQ(t, servers))
	}
	if table.rows > 0 {
		fmt.Print("| geometric mean | |")
		for _, sum := range table.logSums[1:] {
			fmt.Printf(" %.2fx |", math.Exp(sum/float64(table.rows)))
		}
		fmt.Println()
	}
	for _, row := range latencyRows {
		if selected.MatchString(row.name) {
			table.addRow(row.name, func(server int) sample { return row.measure(t, servers[server]) })
		}
	}
}

// latencyRows have one write under way at a time, so they measure latency. The geometric mean leaves them out.
var latencyRows = []struct {
	name    string
	measure func(*testing.T, target) sample
}{
	{"serial BullMQ add", func(t *testing.T, to target) sample { return addSerially(t, to, "serial") }},
	{"serial BullMQ add, hash tag", func(t *testing.T, to target) sample { return addSerially(t, to, "{serial}") }},
	{"WATCH of one key by 10 clients", incrementWatched},
}

// addSerially adds jobs to a queue without workers, each after the reply to the previous one.
func addSerially(t *testing.T, to target, queue string) sample {
	const warmUp, jobs = 200, 400
	if err := installNode(); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("node", "queues/bullmq_add.mjs", "redis://"+to.plain[0], queue, fmt.Sprint(warmUp), fmt.Sprint(jobs))
	cmd.Stderr = t.Output()
	before := cpuTime(t, to.pids)
	out, err := cmd.Output()
	perSecond, malformed := strconv.ParseFloat(strings.TrimSpace(string(out)), 64)
	if err := errors.Join(err, malformed); err != nil {
		t.Fatal(err)
	}
	return sample{perSecond, float64((cpuTime(t, to.pids) - before).Microseconds()) / (warmUp + jobs)}
}

// incrementWatched increments a counter with WATCH, GET, MULTI and SET, and retries after each conflict.
func incrementWatched(t *testing.T, to target) sample {
	const clients, each, key = 10, 50, "watched"
	ctx, client := t.Context(), redis.NewClient(&redis.Options{Addr: to.plain[0], PoolSize: clients})
	defer func() { _ = client.Close() }()
	if err := client.Set(ctx, key, 0, 0).Err(); err != nil {
		t.Fatal(err)
	}
	increment := func(tx *redis.Tx) error {
		n, err := tx.Get(ctx, key).Int()
		if err == nil {
			_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, key, n+1, 0).Err() })
		}
		return err
	}
	var running sync.WaitGroup
	before, began := cpuTime(t, to.pids), time.Now()
	for range clients {
		running.Go(func() {
			for done := 0; done < each; {
				if err := client.Watch(ctx, increment, key); err == nil {
					done++
				} else if !errors.Is(err, redis.TxFailedErr) {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	elapsed, cpu := time.Since(began), cpuTime(t, to.pids)-before
	if n, err := client.Get(ctx, key).Int(); n != clients*each {
		t.Fatalf("the counter is %d, want %d: %v", n, clients*each, err)
	}
	return sample{clients * each / elapsed.Seconds(), float64(cpu.Microseconds()) / (clients * each)}
}

// startBenchServer starts one entry of -servers.
func startBenchServer(t *testing.T, name string) target {
	if name == "always" || name == "everysec" {
		address := require.LatestRedis(t, "--appendonly", "yes", "--appendfsync", name, "--auto-aof-rewrite-percentage", "0")
		client := redis.NewClient(&redis.Options{Addr: address})
		defer func() { _ = client.Close() }()
		pid, err := strconv.Atoi(client.InfoMap(t.Context(), "server").Item("Server", "process_id"))
		if err != nil {
			t.Fatal(err)
		}
		return target{redis: true, plain: []string{address}, pids: []int{pid}}
	}
	size, binary, _ := strings.Cut(name, "@")
	nodes, shards, hasShards := strings.Cut(size, "x")
	args := []string{"--nodes", nodes}
	if hasShards {
		args = append(args, "--shards", shards)
	}
	to, _ := startKatakvBinary(t, binary, args...)
	return to
}

func (r *commandRow) measure(t *testing.T, to target) sample {
	if r.fill != "" {
		runRedisBenchmark(t, to, "-P 64 "+r.fill)
	}
	before := cpuTime(t, to.pids)
	perSecond := runRedisBenchmark(t, to, fmt.Sprint("-n ", r.requests, " ", r.args))
	return sample{perSecond, float64((cpuTime(t, to.pids) - before).Microseconds()) / float64(r.requests)}
}

// runRedisBenchmark returns the requests per second. The program exits with an error at the first error reply.
func runRedisBenchmark(t *testing.T, to target, args string) float64 {
	cmd := exec.Command(redisBenchmark, strings.Fields("--csv -u redis://"+to.plain[0]+" "+args)...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("redis-benchmark %s: %v", args, err)
	}
	// The first column is the command, whose quotes are not escaped, so the second one is found from the end.
	header, row, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	fields, numbers := strings.Split(row, `","`), strings.Count(header, ",")
	if numbers == 0 || len(fields) <= numbers || strings.Contains(row, "\n") {
		t.Fatalf("redis-benchmark %s printed %q", args, out)
	}
	perSecond, err := strconv.ParseFloat(fields[len(fields)-numbers], 64)
	if err != nil {
		t.Fatal(err)
	}
	return perSecond
}

// startBullMQ starts a queue on each server. Its workers are suspended except while measure runs.
func startBullMQ(t *testing.T, servers []target) (measure func(server int) sample) {
	const inFlight, waiting = 4, 2000
	bullMQ := &libraries[slices.IndexFunc(libraries, func(l library) bool { return l.name == "BullMQ" })]
	if err := bullMQ.lacks(); err != nil {
		t.Fatal(err)
	}
	all := make([]*workers, len(servers))
	for i, to := range servers {
		w := newQueue(t, bullMQ, to.plain[0], 0, waiting).start(t, inFlight)
		w.await(waiting, callTimeout) // warms up Node's compiler
		suspend(t, -w.pid)
		t.Cleanup(func() { w.signal(syscall.SIGCONT) })
		all[i] = w
	}
	return func(server int) sample {
		c := contestant{workers: all[server], combination: combination{inFlight: inFlight}}
		c.takeTurn(t, servers[server])
		if problems := c.queue.takeProblems(); problems != "" || c.jobs == 0 {
			t.Fatalf("%d jobs done\n%s", c.jobs, problems)
		}
		return sample{c.rates[0], float64(c.cpu.Microseconds()) / float64(c.jobs)}
	}
}

// ratioTable prints rows with one column for each server.
type ratioTable struct {
	rows    int
	logSums []float64 // of each column's median ratios
}

func (r *ratioTable) addRow(name string, measure func(server int) sample) {
	rates, cpu := make([][]float64, len(r.logSums)), make([][]float64, len(r.logSums))
	for round := range *benchRounds {
		for i := range rates {
			s := measure(i)
			if i > 0 {
				s.perSecond /= rates[0][round]
			}
			rates[i], cpu[i] = append(rates[i], s.perSecond), append(cpu[i], s.cpuMicros)
		}
	}
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	fmt.Printf("| %s | %.0f ops/s; %.0f µs |", name, median(rates[0]), median(cpu[0]))
	for i := 1; i < len(rates); i++ {
		fmt.Printf(" %.2fx (%.2f to %.2f); %.0f µs |", median(rates[i]), slices.Min(rates[i]), slices.Max(rates[i]), median(cpu[i]))
		r.logSums[i] += math.Log(median(rates[i]))
	}
	fmt.Println()
	r.rows++
}
