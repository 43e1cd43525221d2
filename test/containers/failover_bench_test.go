package containers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

const (
	benchmarkRounds = 3
	// faultDuration exceeds the usual failover time of every contender.
	faultDuration = 5 * time.Second
)

// contender is a replicated server with a running writer.
type contender struct {
	*deployment
	application *application
	victim      *node // is the leader or primary, and serves the writer
	// settle repairs the fault, and returns the address of a node that has the data which the servers agree on.
	settle func(repair func()) string
}

// TestFailoverBenchmark reports the outage and the lost writes of one client whose node fails.
func TestFailoverBenchmark(t *testing.T) {
	require.Measurement(t)
	for _, f := range []fault{killed, paused, partitioned} {
		for _, setup := range []struct {
			name  string
			start func(*testing.T) contender
		}{
			{"alias", func(t *testing.T) contender { return startKataKV(newOneHost(t), writer) }},
			{"HAProxy", func(t *testing.T) contender { return startKataKV(newThreeHosts(t), writer) }},
			{"Sentinel", func(t *testing.T) contender {
				d := newThreeHosts(t)
				return startKataKV(d, d.sentinelWriter(), manual(t, "Sentinel")[0])
			}},
			{"Redis", startRedisSentinel},
		} {
			t.Run(f.name+"/"+setup.name, func(t *testing.T) {
				var outages []time.Duration
				var losses []int
				for round := range benchmarkRounds {
					t.Run(fmt.Sprint(round+1), func(t *testing.T) {
						outage, lost := setup.start(t).measure(f)
						outages, losses = append(outages, outage), append(losses, lost)
					})
				}
				if outages != nil {
					t.Logf("%s, %s: outage %s, lost writes %s", f.name, setup.name, summary(outages), summary(losses))
				}
			})
		}
	}
}

// summary returns the median and the range.
func summary[T cmp.Ordered](values []T) string {
	slices.Sort(values)
	return fmt.Sprintf("%v (%v to %v)", values[len(values)/2], values[0], values[len(values)-1])
}

func (c contender) measure(f fault) (outage time.Duration, lost int) {
	p := c.application.processes[0]
	p.takeOutage()
	repair := f.inject(c.deployment, c.victim)
	time.Sleep(faultDuration) // real time: the fault lasts equally long for every contender
	server := c.settle(repair)
	c.application.awaitProgress()
	return p.takeOutage(), len(c.application.lost(p, server))
}

func (d *deployment) sentinelWriter() program {
	return sentinelWriter(d.nodes[0].ip(), d.nodes[1].ip(), d.nodes[2].ip())
}

// hurried returns a writer that pauses for only a millisecond between writes.
func hurried(p program) program {
	p.command = "env PAUSE_SECONDS=0.001 " + p.command
	return p
}

func startKataKV(d *deployment, client program, variables ...string) contender {
	d.grow(variables...)
	a := startApplication(d.client, hurried(client))
	victim := d.serving()
	harness.Eventually(d.t, func() error {
		// The leader follows busy clients. On a slow machine, the writer alone is not busy enough.
		a.ask(d.ip(victim), "-r 2000 GET key")
		view := victim.status()
		if leader := view.Shards[len(view.Shards)-1].Leader; leader != view.Self {
			return fmt.Errorf("got the leader %v, want %v", leader, view.Self)
		}
		return nil
	})
	return contender{d, a, victim, func(repair func()) string {
		repair()
		d.awaitHealthy()
		return d.ip(victim)
	}}
}

// startRedisSentinel starts a primary and two replicas that sync every write. The sentinels have KataKV's timeout.
func startRedisSentinel(t *testing.T) contender {
	d := newThreeHosts(t)
	primary := d.nodes[0]
	for _, n := range d.nodes {
		config := "requirepass secret\nmasterauth secret\nappendonly yes\nappendfsync always\n" +
			"repl-diskless-sync-delay 0\n"
		if n != primary {
			config += "replicaof " + primary.ip() + " 6379\n"
		}
		n.write("redis.conf", config)
		config = "protected-mode no\nsentinel monitor mymaster " + primary.ip() + " 6379 2\n" +
			"sentinel auth-pass mymaster secret\nsentinel down-after-milliseconds mymaster 900\n" +
			"sentinel failover-timeout mymaster 5000\n"
		for _, replica := range d.others(primary) {
			config += "sentinel known-replica mymaster " + replica.ip() + " 6379\n"
		}
		n.write("sentinel.conf", config)
		n.write("compose.yaml", readFile(t, "testdata/compose.sentinel.yaml"))
		n.up()
	}
	for _, n := range d.nodes {
		n.await("redis-cli -h " + n.ip() + " -p 26379 INFO | grep 'status=ok.*slaves=2,sentinels=3'")
	}
	primary.await(cli + "-h " + primary.ip() + " INFO | grep -c state=online | grep -x 2")
	d.client.sh("docker network create " + project + "_default")
	a := startApplication(d.client, hurried(d.sentinelWriter()))
	return contender{d, a, primary, func(repair func()) (promoted string) {
		harness.Eventually(t, func() error {
			out := harness.RedisCLI(t, d.nodes[1].address(26379), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
			if promoted, _, _ = strings.Cut(out, "\n"); promoted == primary.ip() {
				return fmt.Errorf("the master is still %s", promoted)
			}
			return nil
		})
		repair()
		primary.await(cli + "-h " + primary.ip() + " ROLE | grep -x slave")
		return promoted
	}}
}
