package compat

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/katakv/katakv/internal/testbed/require"
)

var backlogJobs = flag.Int("backlog-jobs", 0, "replaces the full sizes of TestBacklogs")

// backlogServer is a system on which TestBacklogs runs.
type backlogServer struct {
	name string
	// up has the arguments of katakv up; empty: it is Redis.
	up string
	// divisor reduces the full size of the backlog.
	divisor int
}

var backlogServers = []backlogServer{
	{"redis", "", 1},
	{"single", "--nodes 1", 1},
	{"replicated", "--nodes 3 --shards 1", 1},
	{"sharded", "--nodes 3 --shards 12", 4},
}

// TestBacklogs runs the maintenance operations of queue libraries on large backlogs. Its subtests are named
// CASE/SERVER/OPERATION. Under make figures, it also requires that no election happens, and reports the CPU time of all
// nodes together.
//
// A program in the directory backlogs gets its setup as JSON in its first argument, runs one operation, and prints the
// result if that is a number.
func TestBacklogs(t *testing.T) {
	if testing.Short() {
		t.Skip("starts clusters")
	}
	for _, c := range backlogCases {
		t.Run(c.name, func(t *testing.T) {
			if err := c.driver.check(); err != nil {
				missing(t, err.Error())
			}
			redisCost := map[string]float64{}
			for _, server := range backlogServers {
				jobs := c.samples[server.name]
				if require.Full() {
					jobs = cmp.Or(*backlogJobs, c.jobs) / server.divisor
				}
				if jobs == 0 {
					continue
				}
				t.Run(server.name, func(t *testing.T) {
					b := newBacklog(t, c.driver, server.start(t), jobs)
					for _, op := range c.operations {
						t.Run(op.name, func(t *testing.T) { b.report(t, op.name, b.run(t, &op), redisCost) })
					}
				})
			}
		})
	}
}

func (s *backlogServer) start(t *testing.T) target {
	if s.up == "" {
		return startBenchRedis(t, "everysec", 0)
	}
	to, _ := startKatakv(t, append(strings.Fields(s.up), "--serve-args", "--memory 2GiB")...)
	// A leader that follows the client would look like an election.
	mustSucceed(t, works(to.nodes[0].binary, "set", "--addr", to.http[0], "leader-placement=even")())
	return to
}

// backlog is the only queue on a server.
type backlog struct {
	driver backlogDriver
	to     target
	client *redis.Client
	jobs   int

	queue, waiting string // the results of fill
}

func newBacklog(t *testing.T, driver backlogDriver, to target, jobs int) *backlog {
	client := redis.NewClient(&redis.Options{Addr: to.plain[0], ReadTimeout: 5 * time.Minute, MaxRetries: -1, DisableIdentity: true, Protocol: 2})
	t.Cleanup(func() { _ = client.Close() })
	return &backlog{driver: driver, to: to, client: client, jobs: jobs}
}

// run runs and checks one operation, and returns the CPU time of the servers.
func (b *backlog) run(t *testing.T, op *backlogOperation) time.Duration {
	source := b.prepare(t, op)
	terms, refused, before := b.terms(t), b.refusals(t)["limit_refusals"], cpuTime(t, b.to.pids)
	result, err := b.driver.operate(t, b, op.name)
	cpu := cpuTime(t, b.to.pids) - before
	// A single node may split its shard meanwhile, which adds terms.
	now := b.terms(t)
	if ended := slices.DeleteFunc(terms, func(term string) bool { return slices.Contains(now, term) }); len(ended) > 0 && require.Full() {
		t.Errorf("elections have ended these terms: %v", ended)
	}
	want := func(what string, got, want int) {
		if got != want {
			t.Errorf("%s: got %d, want %d", what, got, want)
		}
	}
	if report := b.refusals(t); report["limit_refusals"] != refused {
		if !op.mayExceed || !require.Full() || !strings.Contains(report["refusal0_error"], "changes more than 64 MiB") {
			t.Fatalf("refused at a limit: %v; the library says: %v", report, err)
		}
		want("jobs after the refusal", b.length(t, source), b.jobs)
		require.Figure(t, t.Name()+", refused at 64 MiB of changes", float64(b.jobs), "jobs")
		return cpu
	}
	mustSucceed(t, err)
	want("result", result, op.returns.of(b.jobs))
	want("waiting jobs", b.length(t, b.waiting), op.waiting.of(b.jobs))
	if op.from != "" {
		want("jobs in "+source, b.length(t, source), op.kept.of(b.jobs))
	}
	const queueKeys = 10 // such as its counter of ids
	keys, err := b.client.DBSize(t.Context()).Result()
	if most := op.waiting.of(b.jobs) + op.kept.of(b.jobs) + queueKeys; err != nil || int(keys) > most && !op.leavesKeys {
		t.Errorf("%d keys are left, want at most %d: %v", keys, most, err)
	}
	return cpu
}

// backlogBatch is how many jobs one command or pipeline of the test stores.
const backlogBatch = 500

// prepare refills the backlog if necessary, and returns the key in which the operation expects the jobs.
func (b *backlog) prepare(t *testing.T, op *backlogOperation) (source string) {
	ctx := t.Context()
	if b.length(t, b.waiting) != b.jobs {
		mustSucceed(t, b.client.FlushAll(ctx).Err())
		b.queue, b.waiting = b.driver.fill(t, b)
	}
	if op.from == "" {
		return b.waiting
	}
	source, score := strings.ReplaceAll(op.from, "QUEUE", b.queue), 0.0
	if op.future {
		score = math.MaxUint32
	}
	for moved := 0; moved < b.jobs; moved += backlogBatch {
		elements, err := b.client.RPopCount(ctx, b.waiting, backlogBatch).Result()
		mustSucceed(t, err)
		members := make([]redis.Z, len(elements))
		for i, element := range elements {
			if score++; op.rewrite != nil {
				element = op.rewrite(element)
			}
			members[i] = redis.Z{Score: score, Member: element}
		}
		mustSucceed(t, b.client.ZAdd(ctx, source, members...).Err())
	}
	return source
}

// report prints the CPU time of an operation. redisCost has Redis's seconds per job, by operation.
func (b *backlog) report(t *testing.T, operation string, cpu time.Duration, redisCost map[string]float64) {
	if !require.Full() {
		return
	}
	cost, unit := cpu.Seconds()/float64(b.jobs), "ms of CPU time"
	if b.to.redis {
		redisCost[operation] = cost
	} else if redisCost[operation] > 0 {
		unit += fmt.Sprintf(", %.1fx Redis per job", cost/redisCost[operation])
	}
	require.Figure(t, fmt.Sprintf("%s, %d jobs", t.Name(), b.jobs), float64(cpu.Milliseconds()), unit)
}

// pipeline sends the commands that add queues for each number below count.
func (b *backlog) pipeline(t *testing.T, count int, add func(p redis.Pipeliner, n int)) {
	p := b.client.Pipeline()
	for n := range count {
		if add(p, n); (n+1)%backlogBatch == 0 || n+1 == count {
			_, err := p.Exec(t.Context())
			mustSucceed(t, err)
		}
	}
}

// length returns the number of elements of a list, sorted set or stream.
func (b *backlog) length(t *testing.T, key string) int {
	kind, err := b.client.Type(t.Context(), key).Result()
	mustSucceed(t, err)
	n, err := b.client.Do(t.Context(), cmp.Or(map[string]string{"zset": "ZCARD", "stream": "XLEN"}[kind], "LLEN"), key).Int()
	mustSucceed(t, err)
	return n
}

// refusals returns the section Refusals of INFO, which Redis lacks.
func (b *backlog) refusals(t *testing.T) map[string]string {
	info, err := b.client.InfoMap(t.Context(), "refusals").Result()
	mustSucceed(t, err)
	return info["Refusals"]
}

var termSeries = regexp.MustCompile(`katakv_replica_term\{.*`)

// terms returns the Raft terms of the first node, which has a replica of every shard.
func (b *backlog) terms(t *testing.T) []string {
	if b.to.redis {
		return nil
	}
	response, err := http.Get("http://" + b.to.http[0] + "/metrics")
	mustSucceed(t, err)
	defer func() { _ = response.Body.Close() }()
	page, err := io.ReadAll(response.Body)
	terms := termSeries.FindAllString(string(page), -1)
	if len(terms) == 0 {
		t.Fatalf("the node reports no terms: %v", err)
	}
	return terms
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
