package memory

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// scripts are uses that take several commands, or that [drawCommand] does not make. Each is a [load.script], perhaps after
// a source.
var scripts = []string{
	"SET s:# VALUE; GET s:#; GET s:#",
	"SET e:# VALUE PX 200; APPEND a:# VALUE; GETDEL a:#",
	"MSET <m:@ VALUE>; MGET <m:@>; DEL <m:@>",
	"RPUSH b:# VALUE; BLPOP b:# 1",
	"LPUSH q:# VALUE; BLMOVE q:# p:# RIGHT LEFT 1; LPOP p:#",
	"RPUSH r:# <VALUE@>; LRANGE r:# 0 -1; DEL r:#",
	"HSET h:# <f@ VALUE>; HGETALL h:#",
	"XADD x:# MAXLEN 10 * <f@ VALUE>; XRANGE x:# - +",
	"MULTI; SET k:@ VALUE; EXEC",
	"MSET <m:@ VALUE> || MULTI; GET m:@; EXEC",
	"MSET <m:@ VALUE> || MGET <m:@>",
	"PUBLISH channel VALUE || SUBSCRIBE channel",
	"SET s:# VALUE || MONITOR",
	fills[command.GroupSearch] + " || FT.SEARCH index * SORTBY n LIMIT 0 10000",
	fills[command.GroupSearch] + " || FT.AGGREGATE index * LOAD *",
	fills[command.GroupSearch] + ` || POST /v1/search {"index":"index","query":"*","limit":1000}`,
	"PUT /v1/kv/w:# VALUE; GET /v1/kv/w:#",
	`PUT /v1/json/d:# [<"VALUE",>0]; GET /v1/json/d:#`,
	`POST /v1/kv {"do":[<{"append":{"key":"p:@","value":"VALUE"}},>{"get":{"key":"p:0"}}]}`,
	"MSET <m:@ VALUE> || GET /v1/kv?values=true&limit=1000",
	"HSET h:# <f@ VALUE> || GET /v1/kv/h:#?items=1000",
}

// sourceMark ends the source in a script: commands that a few other connections repeat, to provide the data.
const sourceMark, maxSources = " || ", 4

// jobs are arguments of the command-line tool. DIR is a new directory.
var jobs = []string{"backup DIR/backup", "export DIR/dump.rdb", "set archive=DIR"}

const (
	// mixDuration is how long a mix goes on once each of its loads has had a reply.
	mixDuration = 3 * time.Second
	// maxJobDuration ends a job that the loads slow down.
	maxJobDuration = 2 * mixDuration
	// maxFirstBytes bounds the first commands of all connections of a load together, which may all arrive before the
	// first reply.
	maxFirstBytes = 4 << 30
	// maxConnections is for all loads of a mix together. The test and each node need a file for each.
	maxConnections = 10_000
)

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// logUniform returns a number from 1 to most, with equal chances for each order of magnitude.
func logUniform(rng *rand.Rand, most int) int {
	return int(math.Exp(rng.Float64() * math.Log(float64(max(most, 1)))))
}

// drawLoads returns a load that runs until it is stopped, and its source if it has one.
func drawLoads(rng *rand.Rand, connections int) []load {
	l := load{
		script: pick(rng, scripts), connections: logUniform(rng, connections), rounds: math.MaxInt,
		keys: logUniform(rng, 1000), lazy: rng.IntN(4) == 0, elements: 1, valueBytes: 1,
	}
	if rng.IntN(2) == 0 {
		l.script = drawCommand(rng)
	}
	const argumentBytes = 64
	commandBytes := min(maxPipelineBytes, maxFirstBytes/l.connections)
	if strings.ContainsAny(l.script, "@<") {
		l.elements = logUniform(rng, commandBytes/argumentBytes)
	}
	if strings.Contains(l.script, "VALUE") {
		l.valueBytes = logUniform(rng, commandBytes/l.elements)
	}
	l.depth = logUniform(rng, min(1000, maxPipelineBytes/l.elements/(l.valueBytes+argumentBytes)))
	source := l
	var hasSource bool
	source.script, l.script, hasSource = strings.Cut(l.script, sourceMark)
	if !hasSource {
		return []load{source}
	}
	source.connections, source.lazy = logUniform(rng, maxSources), false
	source.keys, l.keys = source.connections, source.connections
	return []load{source, l}
}

// TestMixes runs random loads and perhaps a job at the same time, and then kills and restarts the nodes. Requests and jobs
// may be refused.
func TestMixes(t *testing.T) {
	for _, seed := range require.Seeds(t, 4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		nodes, mib, uses := pick(rng, []int{1, 3}), 128<<rng.IntN(3), 1+rng.IntN(3)
		var loads []load
		for range uses {
			loads = append(loads, drawLoads(rng, maxConnections/uses)...)
		}
		job, runsJob, losesNode := pick(rng, jobs), rng.IntN(2) == 0, nodes > 1 && rng.IntN(3) == 0
		t.Run(fmt.Sprintf("seed %d on %d of %d MiB", seed, nodes, mib), func(t *testing.T) {
			c := start(t, nodes, mib)
			c.runUntil(t, func(results []*result) {
				awaitProgress(t, results)
				ended := time.After(mixDuration)
				if losesNode {
					t.Log("the last node is killed, and catches up under load")
					c.restartLast(t)
				}
				if runsJob {
					c.runJob(t, job)
				}
				<-ended
			}, loads...)
			c.crash(t)
		})
	}
}

// runJob runs one of jobs, for maxJobDuration at most.
func (c *cluster) runJob(t *testing.T, job string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), maxJobDuration)
	defer cancel()
	args := append(strings.Fields(strings.ReplaceAll(job, "DIR", t.TempDir())), "--addr", c.Nodes[0].HTTP)
	err := exec.CommandContext(ctx, harness.Executable, args...).Run()
	t.Logf("%s: %v", job, err)
}

// awaitProgress returns once each load has had a reply or has lost a connection, and reports a deadlock.
func awaitProgress(t *testing.T, results []*result) {
	t.Helper()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	waits := func(r *result) bool { return r.replies.Load()+r.closed.Load() == 0 }
	for began := time.Now(); slices.ContainsFunc(results, waits); <-ticker.C {
		if time.Since(began) > harness.Patience {
			t.Error("a load gets no reply")
			return
		}
	}
}
