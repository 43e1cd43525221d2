package sim_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/sim"
)

const (
	year = 365 * 24 * time.Hour
	// correctionTime is how long expiry may take to follow a corrected clock.
	correctionTime = 5 * time.Second
)

// steppedCluster is a cluster whose wall clocks all step alike, and the deadlines that its keys must keep.
type steppedCluster struct {
	*sim.Cluster
	t         *testing.T
	nodes     int
	deadlines map[string]time.Duration // by true time
}

// withClockErrors runs a test on one, two and three nodes, with clock errors of an hour and of a year.
func withClockErrors(t *testing.T, test func(c *steppedCluster, off time.Duration)) {
	for _, nodes := range []int{1, 2, 3} {
		for _, off := range []time.Duration{time.Hour, year} {
			t.Run(fmt.Sprintf("%d nodes, %v", nodes, off), func(t *testing.T) {
				options := sim.Options{Seed: 1, Nodes: nodes, Replicas: 1 + nodes/3*2, Shards: 2}
				c := &steppedCluster{newCluster(t, options), t, nodes, map[string]time.Duration{}}
				c.run(5 * time.Second)
				test(c, off)
			})
		}
	}
}

func (c *steppedCluster) run(d time.Duration) {
	c.t.Helper()
	must(c.t, c.Run(d))
}

func (c *steppedCluster) do(name string, args ...string) command.Reply {
	c.t.Helper()
	encoded := make([][]byte, len(args))
	for i, arg := range args {
		encoded[i] = []byte(arg)
	}
	return execute(c.t, c.Cluster, c.nodes-1, command.New(name, encoded...))
}

func (c *steppedCluster) setWallClocks(off time.Duration) {
	for i := range c.nodes {
		c.Node(i).SetWall(off)
	}
}

// restartWith restarts all nodes with wall clocks that are wrong by off.
func (c *steppedCluster) restartWith(off time.Duration) {
	c.t.Helper()
	c.setWallClocks(off)
	for i := range c.nodes {
		c.Node(i).Kill()
	}
	for i := range c.nodes {
		c.Node(i).Start()
	}
	c.run(correctionTime)
}

// set writes a string and a hash field that last for ttl.
func (c *steppedCluster) set(key string, ttl time.Duration) {
	c.t.Helper()
	millis := strconv.FormatInt(ttl.Milliseconds(), 10)
	c.deadlines[key] = c.Now() + ttl
	c.do("set", key, "v", "px", millis)
	c.do("hset", "hash:"+key, "kept", "v")
	c.do("hsetex", "hash:"+key, "px", millis, "fields", "1", "f", "v")
}

// check compares the TTLs of all keys and fields with their deadlines, and the cluster's time with the true one.
func (c *steppedCluster) check(wallOff time.Duration) {
	c.t.Helper()
	const tolerance = 2500 * time.Millisecond // includes the downtime of a restart with a wrong clock
	for key, deadline := range c.deadlines {
		for _, millis := range []int64{c.do("pttl", key).Int, c.do("hpttl", "hash:"+key, "fields", "1", "f").Array[0].Int} {
			got, want := time.Duration(millis)*time.Millisecond, deadline-c.Now()
			if want <= 0 && millis != -2 || want > 0 && (got-want).Abs() > tolerance {
				c.t.Errorf("%s has a TTL of %v, want %v", key, got, want)
			}
		}
	}
	at := c.WallTime().Add(wallOff + 10*time.Minute)
	c.do("set", "absolute", "v", "exat", strconv.FormatInt(at.Unix(), 10))
	if got := c.do("ttl", "absolute").Int; got < 598 || got > 601 {
		c.t.Errorf("a key that expires in ten minutes by the wall clock has a TTL of %d s", got)
	}
}

func TestBriefClockLeapChangesNothing(t *testing.T) {
	withClockErrors(t, func(c *steppedCluster, off time.Duration) {
		c.set("before", time.Minute)
		for _, leap := range []time.Duration{off, -off} {
			c.setWallClocks(leap)
			c.run(time.Second)
			c.set(fmt.Sprint("during ", leap), time.Minute)
			c.check(0)
			c.run(time.Second)
			c.setWallClocks(0)
			c.check(0)
			c.set(fmt.Sprint("short ", leap), 2*time.Second)
			c.run(2100 * time.Millisecond)
			c.check(0)
		}
	})
}

func TestExpiryFollowsACorrectedClock(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		withClockErrors(t, func(c *steppedCluster, off time.Duration) {
			c.set("old", 2*year)
			c.set("lost", time.Minute)
			c.restartWith(off) // like downtime
			c.deadlines["lost"] = 0
			c.set("expired", time.Second)
			c.set("during", time.Minute)
			first := string(c.do("xadd", "stream", "*", "f", "v").Bulk)
			c.run(time.Second)
			if restarts {
				c.restartWith(0)
			} else {
				c.setWallClocks(0)
				c.run(correctionTime)
			}
			c.check(0)
			if next := string(c.do("xadd", "stream", "*", "f", "v").Bulk); next <= first {
				c.t.Errorf("stream id %s follows %s", next, first)
			}
			c.restartWith(0)
			c.check(0)
		})
	}
}

// A clock that is behind for long is followed. Its correction must not look like time that has passed.
func TestStepBackIsUndone(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		withClockErrors(t, func(c *steppedCluster, off time.Duration) {
			c.set("before", time.Minute)
			c.setWallClocks(-off)
			c.run(correctionTime)
			c.check(-off)
			c.set("during", time.Minute)
			if restarts {
				c.restartWith(0)
			} else {
				c.setWallClocks(0)
				c.run(correctionTime)
			}
			c.check(0)
		})
	}
}

func TestSeveralStepsBackAreUndone(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		withClockErrors(t, func(c *steppedCluster, off time.Duration) {
			c.set("before", time.Minute)
			c.restartWith(-off)
			c.setWallClocks(-off - time.Hour)
			c.run(correctionTime)
			if restarts {
				c.restartWith(0)
			} else {
				c.setWallClocks(0)
				c.run(correctionTime)
			}
			c.check(0)
		})
	}
}

// A virtual machine that was suspended finds its wall clock ahead for good. Old keys expire as in Redis, and those
// that were written during the probation keep their TTLs.
func TestLastingLeapIsFollowed(t *testing.T) {
	withClockErrors(t, func(c *steppedCluster, off time.Duration) {
		c.set("before", 10*time.Minute)
		c.set("long", 2*year)
		c.setWallClocks(off)
		c.run(time.Second)
		c.set("during", 10*time.Minute)
		c.run(reactor.LeapProbation + time.Second)
		c.deadlines["before"] -= off
		c.deadlines["long"] -= off
		c.check(off)

		c.setWallClocks(0)
		c.run(correctionTime)
		c.deadlines["long"] += off
		c.check(0)
	})
}

func TestClockWithoutADateIsIgnored(t *testing.T) {
	withClockErrors(t, func(c *steppedCluster, _ time.Duration) {
		c.set("before", time.Hour)
		c.restartWith(-30 * year)
		if at := c.do("expiretime", "before").Int; at < c.WallTime().Unix() {
			c.t.Errorf("the key expires at %v", time.Unix(at, 0))
		}
	})
}

func TestClockStepsAfterOneOfTwoNodesIsLost(t *testing.T) {
	options := sim.Options{Seed: 1, Nodes: 2, Replicas: 1, Shards: 1}
	c := &steppedCluster{newCluster(t, options), t, options.Nodes, map[string]time.Duration{}}
	c.run(5 * time.Second)
	c.set("key", 10*time.Minute)
	c.Node(0).Kill() // it has the cluster map, and the other one the keys
	for _, off := range []time.Duration{-time.Hour, 0} {
		c.setWallClocks(off)
		c.run(time.Minute)
		c.check(off)
	}
}

// Without a battery clock, a machine boots with about the time at which it stopped, and NTP corrects that later.
func TestCorrectionOfAStaleClockExpiresKeys(t *testing.T) {
	for name, start := range map[string]func(n *sim.Node){
		"behind its last write":     func(n *sim.Node) { n.BootWithWall(-40 * time.Second) },
		"after its last write":      func(n *sim.Node) { n.BootWithWall(0) },
		"corrected long after boot": func(n *sim.Node) { n.SetWall(-40 * time.Second); n.Start() },
	} {
		t.Run(name, func(t *testing.T) {
			withClockErrors(t, func(c *steppedCluster, outage time.Duration) {
				c.set("token", 30*time.Minute)
				c.set("long", 2*year)
				for i := range c.nodes {
					c.Node(i).Crash()
					start(c.Node(i))
				}
				c.run(correctionTime)
				c.setWallClocks(outage)
				c.deadlines["token"] -= outage
				c.deadlines["long"] -= outage
				c.run(time.Second)
				c.set("after", time.Hour)
				c.check(outage)
				c.run(reactor.LeapProbation + time.Second)
				c.check(outage)
			})
		})
	}
}
