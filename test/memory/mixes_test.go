package memory

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// scripts are the [load.script] of mixes. Those that read write their data first.
var scripts = []string{
	"SET s:# VALUE",
	"SET s:# VALUE; GET s:#; GET s:#",
	"SET e:# VALUE PX 200; APPEND a:# VALUE; GETDEL a:#",
	"MSET <m:@ VALUE>; MGET <m:@>; DEL <m:@>",
	"RPUSH l:# VALUE; LPOP l:#",
	"RPUSH b:# VALUE; BLPOP b:# 1",
	"RPUSH r:# <VALUE@>; LRANGE r:# 0 -1; DEL r:#",
	"HSET h:# <f@ VALUE>; HGETALL h:#",
	"SADD t:# <member:@>; SMEMBERS t:#",
	"ZADD {z}# <@ member:@>; ZUNIONSTORE {z}union 1 {z}#; ZRANGE {z}# 0 -1 WITHSCORES",
	"XADD x:# MAXLEN 10 * <f@ VALUE>; XRANGE x:# - +",
	"PFADD p:# <member:@>; BF.MADD f:# <member:@>",
	"MULTI; SET k:@ VALUE; EXEC",
	"EVAL return(redis.call('SET',KEYS[1],ARGV[1])) 1 v:# VALUE",
	`JSON.SET j:# $ {"text":"VALUE"}; JSON.GET j:#`,
	"PUBLISH channel VALUE; SCAN 0 COUNT 1000",
	"PUT /v1/kv/w:# VALUE; GET /v1/kv/w:#",
}

const (
	// mixDuration is how long a mix goes on once each of its loads has had a reply.
	mixDuration = 3 * time.Second
	// maxFirstBytes bounds the first commands of all connections of a load together, which may all arrive before the
	// first reply.
	maxFirstBytes = 4 << 30
	// maxConnections is for all loads of a mix together. The test and each node need a file for each.
	maxConnections = 10_000
)

// logUniform returns a number from 1 to most, with equal chances for each order of magnitude.
func logUniform(rng *rand.Rand, most int) int {
	return int(math.Exp(rng.Float64() * math.Log(float64(max(most, 1)))))
}

// drawLoad returns a load that runs until it is stopped.
func drawLoad(rng *rand.Rand, connections int) load {
	l := load{
		script: scripts[rng.IntN(len(scripts))], connections: logUniform(rng, connections), rounds: math.MaxInt,
		keys: logUniform(rng, 1000), lazy: rng.IntN(4) == 0, elements: 1, valueBytes: 1,
	}
	const argumentBytes = 64
	commandBytes := min(maxPipelineBytes, maxFirstBytes/l.connections)
	if strings.Contains(l.script, "@") {
		l.elements = logUniform(rng, commandBytes/argumentBytes)
	}
	if strings.Contains(l.script, "VALUE") {
		l.valueBytes = logUniform(rng, commandBytes/l.elements)
	}
	l.depth = logUniform(rng, min(1000, maxPipelineBytes/l.elements/(l.valueBytes+argumentBytes)))
	return l
}

// TestMixes runs random loads at the same time, and then kills and restarts the nodes. Requests may be refused.
func TestMixes(t *testing.T) {
	for _, seed := range require.Seeds(t, 4) {
		rng := rand.New(rand.NewPCG(seed, 0))
		nodes, mib := []int{1, 3}[rng.IntN(2)], 128<<rng.IntN(3)
		loads, archives := make([]load, 1+rng.IntN(3)), rng.IntN(4) == 0
		for i := range loads {
			loads[i] = drawLoad(rng, maxConnections/len(loads))
		}
		t.Run(fmt.Sprintf("seed %d on %d of %d MiB", seed, nodes, mib), func(t *testing.T) {
			c := start(t, nodes, mib)
			if archives {
				harness.Change(t, c.Cluster, "set", "archive="+t.TempDir())
			}
			c.runUntil(t, func(results []*result) { awaitProgress(t, results) }, loads...)
			c.crash(t)
		})
	}
}

// awaitProgress returns mixDuration after each load has had a reply or has lost a connection, and reports a deadlock.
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
	<-time.After(mixDuration)
}
