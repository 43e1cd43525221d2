package compat

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"
)

var (
	benchApps      = flag.Bool("bench-apps", false, "run TestQueueBenchmark")
	benchLibraries = flag.String("libraries", "", "the queue libraries to run, separated by commas (default all)")
	benchRedis     = flag.Bool("redis", true, "also measure one Redis 8.8 with appendfsync always")
	benchKill      = flag.Bool("kill", true, "finally kill a node of each cluster, and check that no job is lost")
	benchDuration  = flag.Duration("duration", 3*time.Second, "how long each combination is measured, in seven turns")
	benchProfiles  = flag.String("profiles", "", "a directory for the CPU and allocation profiles of each node and combination")
	benchNodes     = numbersFlag("nodes", "cluster sizes", 3, 5)
	benchDatabases = numbersFlag("databases", "databases", 1, 0)
	benchWaiting   = numbersFlag("waiting", "numbers of waiting jobs", 100, 200_000)
	benchInFlight  = numbersFlag("in-flight", "numbers of jobs that are processed at a time", 4, 32)
)

func numbersFlag(name, usage string, numbers ...int) *[]int {
	flag.Func(name, fmt.Sprint(usage, ", separated by commas (default ", numbers, ")"), func(list string) error {
		numbers = nil
		for word := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
			number, err := strconv.Atoi(word)
			if err != nil {
				return err
			}
			numbers = append(numbers, number)
		}
		return nil
	})
	return &numbers
}

// combination is what one measurement runs. nodes is 0 for Redis.
type combination struct {
	library                            string
	nodes, database, waiting, inFlight int
}

func (c combination) String() string {
	server := fmt.Sprintf("%dnodes-db%d", c.nodes, c.database)
	if c.nodes == 0 {
		server = "redis"
	}
	return fmt.Sprintf("%s-%s-%dwaiting-%dinflight", c.library, server, c.waiting, c.inFlight)
}

// queueBenchmark measures jobs per second.
type queueBenchmark struct {
	libraries  []*library
	throughput map[combination]float64
}

// TestQueueBenchmark is `make bench-apps`. It fails on errors and duplicate runs while all nodes are up, and on lost jobs. Throughput is only reported.
func TestQueueBenchmark(t *testing.T) {
	if !*benchApps {
		t.Skip("needs -bench-apps")
	}
	b := queueBenchmark{throughput: map[combination]float64{}}
	for i, l := range libraries {
		if *benchLibraries == "" || slices.Contains(strings.Split(strings.ToLower(*benchLibraries), ","), strings.ToLower(l.name)) {
			if err := l.lacks(); err != nil {
				t.Fatal(err)
			}
			b.libraries = append(b.libraries, &libraries[i])
		}
	}
	if len(b.libraries) == 0 {
		t.Fatalf("no library is named %q", *benchLibraries)
	}
	if *benchRedis {
		t.Run("Redis", func(t *testing.T) {
			b.run(t, target{redis: true, plain: startBenchRedis(t, "always", 0).plain}, []int{0})
		})
	}
	for _, nodes := range *benchNodes {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			to, _ := startKatakv(t, "--nodes", strconv.Itoa(nodes))
			queues := b.run(t, to, *benchDatabases)
			if *benchKill {
				checkKill(t, to, queues, 4, 100)
			}
		})
	}
	b.print(os.Stdout)
}

// run measures all libraries, and returns their queues in the last database.
func (b *queueBenchmark) run(t *testing.T, to target, databases []int) (last []*queue) {
	for _, l := range b.libraries {
		var queues []*queue
		for _, database := range databases {
			for _, waiting := range *benchWaiting {
				queues = append(queues, newQueue(t, l, to.plain[0], database, waiting))
			}
		}
		for _, inFlight := range *benchInFlight {
			b.compare(t, to, queues, inFlight)
		}
		last = append(last, queues[len(queues)-len(*benchWaiting):]...)
	}
	return last
}

// forgetShutdown forgets the errors of workers that have stopped, and the jobs that they have run. Celery's shutdown can return such jobs to the queue, also
// with Redis, and the next workers would report them as duplicates.
func (q *queue) forgetShutdown() {
	q.mu.Lock()
	defer q.mu.Unlock()
	clear(q.mu.problems)
	maps.DeleteFunc(q.mu.runs, func(_ string, runs int) bool { return runs > 0 })
}

// turns is how often each combination is measured.
const turns = 7

// contestant is the workers of one combination, with their results so far.
type contestant struct {
	*workers
	combination combination
	rates       []float64
	jobs        int
	cpu         time.Duration
}

// compare measures the queues of one library in turns, so that compactions and other load affect them alike. Workers are suspended between their turns.
func (b *queueBenchmark) compare(t *testing.T, to target, queues []*queue, inFlight int) {
	checkReplies := watchErrorReplies(t, to)
	var all []*contestant
	for i, q := range queues {
		c := combination{q.name, len(to.pids), q.place.Database, (*benchWaiting)[i%len(*benchWaiting)], inFlight}
		all = append(all, &contestant{workers: q.start(t, inFlight), combination: c})
	}
	for _, c := range all {
		if c.await(1, time.Minute) {
			c.await(max(20, 2*inFlight), 5*time.Second) // warm-up: all workers have connected
		}
	}
	for _, c := range all {
		suspend(t, -c.pid)
	}
	for range turns {
		for _, c := range all {
			c.takeTurn(t, to)
		}
	}
	checkReplies()
	for _, c := range all {
		c.signal(syscall.SIGCONT)
		c.saveProfiles(t, to)
		problems := c.queue.takeProblems()
		c.stop()
		c.queue.forgetShutdown()
		slices.Sort(c.rates)
		b.throughput[c.combination] = c.rates[turns/2]
		line := fmt.Sprintf("%-48v %6.0f jobs/s (%4.0f to %4.0f)", c.combination, c.rates[turns/2], c.rates[0], c.rates[turns-1])
		if !to.redis {
			line += fmt.Sprintf(" %7d µs of CPU time per job on all nodes", c.cpu.Microseconds()/int64(max(c.jobs, 1)))
		}
		fmt.Println(line)
		if problems != "" || c.jobs == 0 {
			t.Errorf("%v: %d jobs done\n%s", c.combination, c.jobs, problems)
		}
	}
}

func (c *contestant) takeTurn(t *testing.T, to target) {
	c.signal(syscall.SIGCONT)
	defer suspend(t, -c.pid)
	c.await(c.combination.inFlight, time.Second) // replies that arrived during the pause must not count
	began, jobs, cpu := time.Now(), c.queue.done(), cpuTime(t, to.pids)
	time.Sleep(*benchDuration / turns) // real time: the benchmark's duration
	jobs = c.queue.done() - jobs
	c.rates, c.jobs, c.cpu = append(c.rates, float64(jobs)/time.Since(began).Seconds()), c.jobs+jobs, c.cpu+cpuTime(t, to.pids)-cpu
}

func (c *contestant) saveProfiles(t *testing.T, to target) {
	if *benchProfiles == "" {
		return
	}
	var profiles sync.WaitGroup
	for i, address := range to.http {
		profiles.Go(func() { saveProfile(t, address, "profile", fmt.Sprintf("%v-n%d.pprof", c.combination, i+1)) })
		profiles.Go(func() { saveProfile(t, address, "allocs", fmt.Sprintf("%v-n%d.allocs", c.combination, i+1)) })
	}
	profiles.Wait()
}

// cpuTime returns the CPU time that processes have used so far.
func cpuTime(t *testing.T, pids []int) (total time.Duration) {
	const userTime, systemTime, tick = 11, 12, 10 * time.Millisecond // positions after the name of the command; see proc(5)
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			t.Fatal(err)
		}
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		for _, field := range fields[userTime : systemTime+1] {
			ticks, _ := strconv.Atoi(field)
			total += time.Duration(ticks) * tick
		}
	}
	return total
}

func saveProfile(t *testing.T, address, kind, name string) {
	response, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/%s?seconds=%d", address, kind, max(1, *benchDuration/time.Second)))
	if err != nil {
		t.Error(err)
		return
	}
	defer func() { _ = response.Body.Close() }()
	profile, err := io.ReadAll(response.Body)
	if err == nil {
		err = os.WriteFile(filepath.Join(*benchProfiles, name), profile, 0o644)
	}
	if err != nil {
		t.Error(err)
	}
}

// print prints a table for each cluster size.
func (b *queueBenchmark) print(out io.Writer) {
	rate := func(c combination) string {
		if value, measured := b.throughput[c]; measured {
			return fmt.Sprintf("%.0f", value)
		}
		return "-"
	}
	ratio := func(c, base combination) string {
		if value, measured := b.throughput[c]; measured && b.throughput[base] > 0 && c != base {
			return fmt.Sprintf("%.2fx", value/b.throughput[base])
		}
		return "-"
	}
	for _, nodes := range *benchNodes {
		fmt.Fprintf(out, "\nJobs per second on %d nodes\n", nodes)
		table := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
		fmt.Fprintln(table, "library\tin flight\twaiting\tRedis\tdatabase 1\tof Redis\tdatabase 0\tof database 1\tof the first backlog\t")
		for _, l := range b.libraries {
			for _, inFlight := range *benchInFlight {
				for _, waiting := range *benchWaiting {
					redis, single := combination{l.name, 0, 0, waiting, inFlight}, combination{l.name, nodes, 1, waiting, inFlight}
					sharded, first := combination{l.name, nodes, 0, waiting, inFlight}, combination{l.name, nodes, 0, (*benchWaiting)[0], inFlight}
					fmt.Fprintf(table, "%s\t%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t\n", l.name, inFlight, waiting,
						rate(redis), rate(single), ratio(single, redis), rate(sharded), ratio(sharded, single), ratio(sharded, first))
				}
			}
		}
		_ = table.Flush()
	}
}
