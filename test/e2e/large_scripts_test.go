package e2e

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// massDeletion is a script that deletes all keys that its setup creates, and returns their number.
type massDeletion struct {
	name string
	keys int
	// setup runs for each name of 40 bytes, which is in the variable key.
	setup, source string
}

var massDeletions = []massDeletion{
	{"flush of a prefix", 600_000, "redis.call('SET', key, 1)", `local cursor, n = '0', 0
		repeat
			local page = redis.call('SCAN', cursor, 'MATCH', 'wp:*')
			for _, key in ipairs(page[2]) do n = n + redis.call('DEL', key) end
			cursor = page[1]
		until cursor == '0'
		return n`},
	{"deletion by a set", 800_000, "redis.call('SET', key, 1) redis.call('SADD', 'tag', key)", `local n = 0
		for _, key in ipairs(redis.call('SMEMBERS', 'tag')) do n = n + redis.call('DEL', key) end
		redis.call('DEL', 'tag')
		return n`},
}

// TestLargeScripts runs scripts that delete very many keys. They cause no election and no error but BUSY, and are atomic
// if a leader is killed.
func TestLargeScripts(t *testing.T) {
	t.Setenv("KATAKV_MEMORY", "2GiB")
	for _, o := range []localcluster.Options{
		{Nodes: 1, Shards: 1}, {Nodes: 3, Shards: 1}, {Nodes: 1, Shards: 12}, {Nodes: 3, Shards: 12},
	} {
		setting := fmt.Sprintf("nodes=%d,shards=%d", o.Nodes, o.Shards)
		t.Run(setting, func(t *testing.T) {
			c, rng := harness.Start(t, o), rand.New(rand.NewPCG(require.Seed(t), uint64(o.Nodes+o.Shards)))
			harness.Settled(t, c.Nodes[0])
			var kills []func() // they come last, since leaders move for a while afterwards
			for _, d := range massDeletions {
				if o.Shards > 1 {
					d.keys /= 4
				}
				d.keys = harness.Sized(17_000, d.keys) // enough to reserve whole shards
				seconds := d.runUndisturbed(t, c)
				if require.Full() {
					name := fmt.Sprintf("%s, %d keys, %s: CPU time of the client's node", d.name, d.keys, setting)
					harness.Figure(t, name, seconds, "s")
					harness.Figure(t, name, seconds/d.redisSeconds(t), "x Redis")
				}
				kills = append(kills, func() { d.runUntilKilled(t, c, rng.Float64()*seconds) })
			}
			for _, kill := range kills[:harness.Sized(1, len(kills))] {
				kill()
			}
		})
	}
}

func (d massDeletion) load(t *testing.T, conn *client.Conn) {
	t.Helper()
	const atOnce = 1000
	harness.DoIdempotent(t, conn, "FLUSHALL")
	source := "for i = ARGV[1], ARGV[2] do local key = string.format('wp:%037d', i) " + d.setup + " end"
	for i := 0; i < d.keys; i += atOnce {
		harness.DoIdempotent(t, conn, "EVAL", source, 0, i+1, i+atOnce)
	}
}

// run returns the CPU time that the server spends on the script, in seconds.
func (d massDeletion) run(t *testing.T, conn *client.Conn) float64 {
	t.Helper()
	before := usedCPU(t, conn)
	if reply, err := conn.Do(t.Context(), "EVAL", d.source, 0); err != nil || int(reply.Int) != d.keys {
		t.Errorf("%s: got %d, %v, want %d", d.name, reply.Int, err, d.keys)
	}
	if left := harness.Do(t, conn, "DBSIZE").Int; left != 0 { // also waits until all shards have applied it
		t.Errorf("%s: %d keys are left", d.name, left)
	}
	return usedCPU(t, conn) - before
}

func (d massDeletion) redisSeconds(t *testing.T) float64 {
	t.Helper()
	conn := harness.Dial(t, require.LatestRedis(t))
	d.load(t, conn)
	return d.run(t, conn)
}

var usedCPUFields = regexp.MustCompile(`used_cpu_(?:sys|user):([0-9.]+)`)

func usedCPU(t *testing.T, conn *client.Conn) (seconds float64) {
	t.Helper()
	for _, field := range usedCPUFields.FindAllStringSubmatch(harness.Do(t, conn, "INFO", "cpu").Text(), -1) {
		n, _ := strconv.ParseFloat(field[1], 64)
		seconds += n
	}
	return seconds
}

// runUndisturbed runs the script through a leader, while a client of each node writes to another database.
func (d massDeletion) runUndisturbed(t *testing.T, c *localcluster.Cluster) (seconds float64) {
	t.Helper()
	conn := harness.Dial(t, c.Nodes[leaderOf(t, c.Nodes[0], "tag")-1].Plain)
	d.load(t, conn)
	running, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer stop()
	for _, n := range c.Nodes {
		other := harness.Dial(t, n.Plain)
		others.Go(func() {
			for running.Err() == nil {
				_, err := other.Do(t.Context(), "KATA", "IN", 1, "INCR", "counter")
				if err != nil && !strings.Contains(err.Error(), "BUSY") {
					t.Errorf("%s: another client got %v", d.name, err)
					return
				}
				<-time.After(50 * time.Millisecond) // real time: paced load
			}
		})
	}
	before := harness.Terms(t, c)
	seconds = d.run(t, conn)
	if after := harness.Terms(t, c); !maps.Equal(after, before) {
		t.Errorf("%s: there was an election: the terms were %v, and are %v", d.name, before, after)
	}
	return seconds
}

// runUntilKilled runs the script through a leader, and kills that node once it has spent some CPU time.
func (d massDeletion) runUntilKilled(t *testing.T, c *localcluster.Cluster, seconds float64) {
	t.Helper()
	leader := c.Nodes[leaderOf(t, c.Nodes[0], "tag")-1]
	conn, observer := harness.Dial(t, leader.Plain), harness.Dial(t, leader.Plain)
	d.load(t, conn)
	all, until, result := harness.Do(t, conn, "DBSIZE").Int, usedCPU(t, observer)+seconds, make(chan error, 1)
	go func() {
		_, err := conn.Do(t.Context(), "EVAL", d.source, 0)
		result <- err
	}()
	harness.Eventually(t, func() error {
		if left := until - usedCPU(t, observer); left > 0 && len(result) == 0 {
			return fmt.Errorf("the script has yet to run for %.2f s", left)
		}
		return nil
	})
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	lost := <-result
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
	left := harness.Do(t, harness.Dial(t, leader.Plain), "DBSIZE").Int
	if t.Logf("%s: %d of %d keys are left after %v", d.name, left, all, lost); left != 0 && (left != all || lost == nil) {
		t.Errorf("%s is not atomic and durable", d.name)
	}
}
