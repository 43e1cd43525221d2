package compat

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/testbed/redisproc"
	"github.com/katakv/katakv/internal/testbed/require"
)

var (
	benchCommands = flag.Bool("bench-commands", false, "run TestCommandBenchmark")
	benchServers  = flag.String("servers", "always,1,always+2,3x1,3",
		"what TestCommandBenchmark compares with the first: Redis's APPENDFSYNC[+REPLICAS], NODES[xSHARDS][@BINARY], "+
			"or redis-server[@BINARY] for katakv redis-server; KataKV's may be followed by :VARIABLE=VALUE, repeatedly")
	benchScale     = flag.Float64("scale", 1, "multiplies the number of requests of TestCommandBenchmark")
	benchSyncDelay = flag.Duration("sync-delay", 0, "simulate a slow disk: strace delays each sync of the servers")
	benchCPU       = flag.Bool("cpu", false, "show CPU time relative to the first server, instead of throughput")
	benchRows      = flag.String("rows", "", "a regular expression that selects the rows of TestCommandBenchmark")
	benchRounds    = flag.Int("rounds", 3, "how often TestCommandBenchmark measures each row")
)

// baselineDir has the programs of Redis 8.8, the baseline of all benchmarks.
const baselineDir = "../../.bin/servers/redis/bin/"

// commandRow is one run of redis-benchmark with 50 connections, unless args has -c.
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
	{"serial SET", 2_000, "-c 1 -r 100000 -t set", ""},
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
type sample struct {
	perSecond, cpuMicros float64
	// leaderMicros is the share of the busiest process; zero if that was not measured, or there is only one.
	leaderMicros float64
}

// cpuTime returns the CPU time that processes have used so far.
func cpuTime(t *testing.T, pids []int) (total time.Duration) {
	t.Helper()
	for _, pid := range pids {
		used, err := bench.ProcessorTime(os.DirFS("/proc"), pid)
		if err != nil {
			t.Fatal(err)
		}
		total += used
	}
	return total
}

// cpuTimes returns the CPU time of each process.
func cpuTimes(t *testing.T, pids []int) (times []time.Duration) {
	t.Helper()
	for i := range pids {
		times = append(times, cpuTime(t, pids[i:i+1]))
	}
	return times
}

// sampleSince returns the sample for operations that began when cpuTimes returned before.
func sampleSince(t *testing.T, to target, before []time.Duration, perSecond float64, operations int) sample {
	t.Helper()
	s := sample{perSecond: perSecond}
	for i, now := range cpuTimes(t, to.pids) {
		micros := float64((now - before[i]).Microseconds()) / float64(operations)
		if s.cpuMicros += micros; len(before) > 1 {
			s.leaderMicros = max(s.leaderMicros, micros)
		}
	}
	return s
}

// TestCommandBenchmark is `make bench-commands`.
// The servers take turns in each round, so that a drift of the machine affects them alike. It fails on error replies;
// throughput is only reported.
func TestCommandBenchmark(t *testing.T) {
	if !*benchCommands {
		t.Skip("needs -bench-commands")
	}
	names, selected := strings.Split(*benchServers, ","), regexp.MustCompile(*benchRows)
	servers := make([]target, len(names))
	for i, name := range names {
		servers[i] = startBenchServer(t, name)
	}
	columns := fmt.Sprintf("%s |\n|%s", strings.Join(names, " | "), strings.Repeat(" --- |", len(names)+1))
	compared := "Throughput"
	if *benchCPU {
		compared = "CPU time"
	}
	fmt.Printf("%s relative to the first server: median (min to max); CPU time per operation (of the leader).\n\n", compared)
	fmt.Println("| command |", columns)
	table := ratioTable{ratios: make([][]float64, len(servers))}
	for _, row := range commandRows {
		if selected.MatchString(row.name) {
			table.addRow(row.name, func(server int) sample { return row.measure(t, servers[server]) })
		}
	}
	if name := "BullMQ, 4 workers"; selected.MatchString(name) {
		table.addRow(name, startBullMQ(t, servers))
	}
	table.printMedians()
}

// scaled applies -scale to a number of requests.
func scaled(requests int) int { return max(int(float64(requests)**benchScale), 1) }

// startBenchServer starts one entry of -servers.
func startBenchServer(t *testing.T, name string) target {
	if policy, replicas, _ := strings.Cut(name, "+"); policy == "always" || policy == "everysec" {
		count, _ := strconv.Atoi(replicas) // none if it is empty
		return startBenchRedis(t, policy, count)
	}
	parts := strings.Split(name, ":")
	size, binary, _ := strings.Cut(parts[0], "@")
	command := append(parts[1:], katakvProgram(t, binary))
	if size == "redis-server" {
		server := startLaunched(t, append(command, size), benchDirectives("everysec"))
		waitFor(t, server.Addr, func(client *redis.Client) bool { return client.DBSize(t.Context()).Err() == nil })
		return target{plain: []string{server.Addr}, pids: []int{server.Process.Pid}}
	}
	nodes, shards, hasShards := strings.Cut(size, "x")
	args := []string{"--nodes", nodes}
	if hasShards {
		args = append(args, "--shards", shards)
	}
	to, _ := startKatakvBinary(t, launcher(t, command), args...)
	return to
}

// launcher returns a script that executes a command, which may begin with variables, on the disk of -sync-delay. The
// command keeps the script's process id.
func launcher(t *testing.T, command []string) (path string) {
	script := "#!/bin/sh\nexec"
	if *benchSyncDelay > 0 {
		// Asynchronous writes cannot be delayed. Without them, KataKV calls fdatasync.
		script += fmt.Sprintf(" %s -D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync,io_submit"+
			" -e inject=io_submit:error=ENOSYS -e inject=fsync,fdatasync:delay_exit=%d",
			require.Tool(t, "strace"), benchSyncDelay.Microseconds())
	}
	script += " env"
	for _, word := range command {
		script += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	path = filepath.Join(t.TempDir(), "server")
	if err := os.WriteFile(path, []byte(script+` "$@"`), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// startLaunched runs a command with the options of redis-server through a launcher, until the test ends.
func startLaunched(t *testing.T, command, args []string) *redisproc.Server {
	server, err := redisproc.Start(t.Context(), launcher(t, command), t.TempDir(), require.FreePort(t), args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Stop(callTimeout) })
	return server
}

// benchDirectives returns the options of a redis-server.
func benchDirectives(policy string) []string {
	return []string{"--appendonly", "yes", "--appendfsync", policy, "--hz", "500", "--auto-aof-rewrite-percentage", "0"}
}

// startBenchRedis starts a primary and its replicas, all with an AOF. The primary does not wait for its replicas.
func startBenchRedis(t *testing.T, policy string, replicas int) target {
	t.Helper()
	to := target{redis: true}
	args := append(benchDirectives(policy), "--repl-diskless-sync-delay", "0")
	for i := range 1 + replicas {
		var address string
		if *benchCommands {
			address = startLaunched(t, []string{baselineDir + "redis-server"}, args).Addr
		} else {
			address = require.LatestRedis(t, args...)
		}
		waitFor(t, address, func(client *redis.Client) bool {
			info := client.InfoMap(t.Context())
			pid, err := strconv.Atoi(info.Item("Server", "process_id"))
			ready := err == nil && (i == 0 || info.Item("Replication", "master_link_status") == "up")
			if ready {
				to.pids = append(to.pids, pid)
			}
			return ready
		})
		if i == 0 {
			to.plain = []string{address}
			args = append(args, "--replicaof", "127.0.0.1", strconv.Itoa(int(split(t, address).Port)))
		}
	}
	return to
}

func (r *commandRow) measure(t *testing.T, to target) sample {
	if r.fill != "" {
		runRedisBenchmark(t, to, "-P 64 "+r.fill)
	}
	before := cpuTimes(t, to.pids)
	perSecond := runRedisBenchmark(t, to, fmt.Sprint("-n ", scaled(r.requests), " ", r.args))
	return sampleSince(t, to, before, perSecond, scaled(r.requests))
}

// runRedisBenchmark returns the requests per second. The program exits with an error at the first error reply.
func runRedisBenchmark(t *testing.T, to target, args string) float64 {
	cmd := exec.Command(baselineDir+"redis-benchmark", strings.Fields("--csv -u redis://"+to.plain[0]+" "+args)...)
	var warnings strings.Builder // they would break up the table
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("redis-benchmark %.200s: %v\n%s", args, err, &warnings)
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
	const inFlight, waiting, turn = 4, 2000, 3 * time.Second / 7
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
		for _, earlier := range all[:i] { // their jobs' locks would expire during several warm-ups
			earlier.signal(syscall.SIGCONT)
			earlier.await(4*inFlight, callTimeout)
			suspend(t, -earlier.pid)
		}
	}
	return func(server int) sample {
		w, to := all[server], servers[server]
		checkReplies := watchErrorReplies(t, to)
		defer checkReplies()
		w.signal(syscall.SIGCONT)
		defer suspend(t, -w.pid)
		w.await(inFlight, time.Second) // replies that arrived during the pause must not count
		began, jobsBefore, cpuBefore := time.Now(), w.queue.done(), cpuTimes(t, to.pids)
		time.Sleep(turn) // real time: the benchmark's duration
		jobs := w.queue.done() - jobsBefore
		perSecond := float64(jobs) / time.Since(began).Seconds()
		if problems := w.queue.takeProblems(); problems != "" || jobs == 0 {
			t.Fatalf("%d jobs done\n%s", jobs, problems)
		}
		return sampleSince(t, to, cpuBefore, perSecond, jobs)
	}
}

// ratioTable prints rows with one column for each server.
type ratioTable struct {
	ratios [][]float64 // for each column, the median ratio of each row
}

func (r *ratioTable) addRow(name string, measure func(server int) sample) {
	samples := make([][]sample, len(r.ratios))
	for range *benchRounds {
		for i := range samples {
			samples[i] = append(samples[i], measure(i))
		}
	}
	fmt.Printf("| %s |", name)
	for i := range samples {
		var rates, ratios, cpu, leader []float64
		for round, s := range samples[i] {
			first := samples[0][round]
			ratio := s.perSecond / first.perSecond
			if *benchCPU {
				ratio = s.cpuMicros / first.cpuMicros
			}
			rates, ratios = append(rates, s.perSecond), append(ratios, ratio)
			cpu, leader = append(cpu, s.cpuMicros), append(leader, s.leaderMicros)
		}
		r.ratios[i] = append(r.ratios[i], median(ratios))
		if i == 0 {
			fmt.Printf(" %.0f ops/s;", median(rates))
		} else {
			fmt.Printf(" %.2fx (%.2f to %.2f);", median(ratios), slices.Min(ratios), slices.Max(ratios))
		}
		if fmt.Printf(" %.0f µs", median(cpu)); median(leader) > 0 {
			fmt.Printf(" (%.0f)", median(leader))
		}
		fmt.Print(" |")
	}
	fmt.Println()
}

// printMedians prints the median of all rows.
func (r *ratioTable) printMedians() {
	if len(r.ratios[0]) == 0 {
		return
	}
	fmt.Print("| median | |")
	for _, ratios := range r.ratios[1:] {
		fmt.Printf(" %.2fx |", median(ratios))
	}
	fmt.Println()
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
