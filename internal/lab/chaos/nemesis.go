package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// nemesis injects faults, drawn by the injector's generator, until ctx ends. It may leave faults behind, which heal
// ends. An error means that the test harness failed, not the cluster.
type nemesis func(ctx context.Context, h *injector) error

// injector has the means by which a nemesis injects faults. It belongs to one goroutine.
type injector struct {
	*environment
	rng    *rand.Rand
	target katakv.ShardID // the shard that killLeader attacks
}

// newInjector returns an injector with its own random numbers. salt distinguishes several injectors of one run.
func (st *environment) newInjector(seed, salt uint64) *injector {
	h := &injector{environment: st, rng: rand.New(rand.NewPCG(seed, salt))}
	h.target = h.anyShard()
	return h
}

// repeat returns a nemesis (a fault injector) that runs step again and again until ctx ends or step fails. Before each
// step it pauses for a random time between least and most seconds.
func repeat(step nemesis, least, most float64) nemesis {
	return func(ctx context.Context, h *injector) error {
		for h.sleep(ctx, least, most) {
			if err := step(ctx, h); err != nil {
				return err
			}
		}
		return nil
	}
}

// oneOf runs a random one of the steps each time.
func oneOf(steps ...nemesis) nemesis {
	return func(ctx context.Context, h *injector) error { return steps[h.rng.IntN(len(steps))](ctx, h) }
}

// mixed is the nemesis of the scenario "mixed". Until ctx ends it injects two random series of faults in parallel, so
// that they overlap: process and disk faults, and network faults. The numbers are the shortest and longest pause
// between two faults, in seconds. A fault that is listed twice is twice as likely.
func mixed(ctx context.Context, h *injector) error {
	hard := repeat(oneOf(
		killOne, killLeader, pauseLeader, cutPowerOfOne, cutPowerOfOne, killAll, cutPowerOfAll, fillDisk,
		rollingRestart,
	), 0.5, 3)
	soft := repeat(oneOf(cutPair, cutOneWay, isolateLeader, flap, degrade), 0.5, 4)
	// An injector's random generator belongs to one goroutine, so the second series needs its own.
	other := h.newInjector(h.rng.Uint64(), 1)
	var group sync.WaitGroup
	var failed error
	group.Go(func() { failed = soft(ctx, other) })
	err := hard(ctx, h)
	group.Wait()
	return errors.Join(err, failed)
}

// sleep waits for a random time between least and most seconds. It returns false if ctx has ended.
func (h *injector) sleep(ctx context.Context, least, most float64) bool {
	d := time.Duration((least + h.rng.Float64()*(most-least)) * float64(time.Second))
	return clock.SleepUnless(ctx.Done(), d)
}

// chance returns true with a probability of percent.
func (h *injector) chance(percent int) bool { return h.rng.IntN(100) < percent }

// anyNode returns a random running node, nil if there is none.
func (h *injector) anyNode() *localcluster.Node {
	nodes := h.running()
	if len(nodes) == 0 {
		return nil
	}
	return nodes[h.rng.IntN(len(nodes))]
}

// anyPair returns the ids of two different random nodes.
func (h *injector) anyPair() (a, b int) {
	count := len(h.cluster.Nodes)
	a = h.rng.IntN(count)
	b = (a + 1 + h.rng.IntN(count-1)) % count
	return a + 1, b + 1
}

// anyShard returns a random shard that holds data. They are numbered from 1.
func (h *injector) anyShard() katakv.ShardID { return katakv.ShardID(1 + h.rng.IntN(chaosShards)) }

// leaderOf returns the leader of a shard, or any node if the leader is unknown.
func (h *injector) leaderOf(ctx context.Context, shard katakv.ShardID) *localcluster.Node {
	if n := h.leader(ctx, shard, 0); n != nil {
		return n
	}
	return h.anyNode()
}

// awaitReady waits until a node knows all leaders, but only for some seconds: whether it recovers is checked after the
// faults have ended.
func (h *injector) awaitReady(ctx context.Context, n *localcluster.Node) {
	const timeout = 8 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_ = n.WaitReady(ctx)
}
