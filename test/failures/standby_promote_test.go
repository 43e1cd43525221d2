package failures_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

var promotions = flag.Int("promotions", 2, "how often TestPromotionAfterTheLossOfThePrimary kills the primary")

// region is a cluster with the link by which its standby reaches it.
type region struct {
	*localcluster.Cluster
	link *harness.Link
}

func startRegion(t *testing.T, nodes, shards int, delay time.Duration) region {
	t.Helper()
	c := harness.StartFaulty(t, localcluster.Options{Nodes: nodes, Shards: shards})
	return region{c, harness.NewLink(t, c, delay)}
}

func (r region) plain() string { return r.Nodes[0].Plain }

// insist repeats a command, as an operator would while shards elect leaders, and returns its output.
func (r region) insist(t *testing.T, args ...string) (output string) {
	t.Helper()
	harness.Eventually(t, func() error {
		result := harness.RunKatakv(t, append(args, "--addr", r.Nodes[0].HTTP)...)
		if output = result.Stdout; result.Code != 0 {
			t.Logf("katakv %s is repeated: %s", args[0], result.Stderr)
			return errors.New(result.Stderr)
		}
		return nil
	})
	return output
}

// wantNoDivergence fails if the region has repaired its data by a base copy, which would hide a fault from other checks.
func (r region) wantNoDivergence(t *testing.T) {
	t.Helper()
	for _, n := range r.Nodes {
		if log, err := os.ReadFile(n.Log); err != nil || strings.Contains(string(log), "copied again") {
			t.Errorf("node %d has copied keys again: %v", n.ID, err)
		}
	}
}

// TestPromotionAfterTheLossOfThePrimary kills all nodes of the primary at a random instant of the shared workload, and
// promotes the standby. The old primary returns as the standby of the next run.
func TestPromotionAfterTheLossOfThePrimary(t *testing.T) {
	t.Parallel()
	const runsOfAPair, delay = 10, 100 * time.Millisecond
	for first := 0; first < *promotions; first += runsOfAPair {
		t.Run("pair", func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(require.Seed(t), uint64(first)))
			primary, other := startRegion(t, 3, 3+random.IntN(2), delay), startRegion(t, 3, 1+random.IntN(2), delay)
			harness.LoadWorkload(t, primary.plain())
			primary.insist(t, "set", "feed=true")
			other.insist(t, "set", "follow="+primary.link.URL)
			for run := first; run < min(first+runsOfAPair, *promotions) && !t.Failed(); run++ {
				if run > first {
					primary, other = other, primary
					startStopped(t, primary)
					startStopped(t, other)
					other.insist(t, "demote", primary.link.URL)
				}
				t.Run(fmt.Sprint("run ", run), func(t *testing.T) { loseAndPromote(t, primary, other, run, random) })
			}
		})
	}
}

func startStopped(t *testing.T, r region) {
	t.Helper()
	for _, n := range r.Nodes {
		if !n.Running() {
			if err := n.Start(); err != nil {
				t.Fatal(err)
			}
		}
	}
	harness.WaitReady(t, r.Cluster)
}

// loseAndPromote is one run. Of every three, one splits shards, one breaks the link, and two kill single nodes first.
func loseAndPromote(t *testing.T, primary, other region, run int, random *rand.Rand) {
	w := harness.StartWorkload(t, primary.plain())
	checkInstant := startTicks(t, primary.plain(), fmt.Sprint("ticks:", run))
	awaitFollowed(t, other.Cluster, time.Now())
	for _, r := range []region{primary, other} {
		if run%3 == 0 {
			shards := harness.View(t, r.Nodes[0]).Shards[1:]
			r.insist(t, "split", shards[random.IntN(len(shards))].ID.String())
		}
		if run%3 != 1 {
			if err := r.Nodes[1+random.IntN(2)].Kill(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if run%3 == 1 {
		extendTTLDuringPartition(t, primary, other)
	}
	acknowledged := w.Advance(t)
	awaitFollowed(t, other.Cluster, time.Now())
	time.Sleep(time.Duration(random.Int64N(int64(link.CutInterval)))) // real time: puts the fault at a random phase of a cut
	w.ExpectLost()
	for _, n := range primary.Nodes {
		_ = n.BeginKill() // one may be down already
	}
	var role standby.Role
	if err := json.Unmarshal([]byte(other.insist(t, "promote", "--json")), &role); err != nil {
		t.Fatal(err)
	}
	w.Stop()
	for _, n := range primary.Nodes {
		<-n.Done()
	}
	harness.CheckWorkload(t, other.plain(), acknowledged)
	checkInstant(other.plain(), role.Instant)
	if got := harness.Do(t, harness.Dial(t, other.plain()), "LLEN", "lease").Int; run%3 == 1 && got == 0 {
		t.Error("the key whose TTL was extended is missing")
	}
	other.wantNoDivergence(t)
}

// extendTTLDuringPartition lets a key's first TTL pass at the standby before that hears of a longer one.
func extendTTLDuringPartition(t *testing.T, primary, other region) {
	t.Helper()
	conn, extended := harness.Dial(t, primary.plain()), false
	for ttl := 3000; !extended; ttl *= 2 { // on a busy machine the key may expire before it is replicated
		primary.link.Broken.Store(false)
		harness.Do(t, conn, "RPUSH", "lease", strings.Repeat("with parts ", 1000), "b")
		harness.Do(t, conn, "PEXPIRE", "lease", ttl)
		awaitFollowed(t, other.Cluster, time.Now())
		primary.link.Broken.Store(true)
		extended = harness.Do(t, conn, "EXPIRE", "lease", 100_000).Int == 1
	}
	reader := harness.Dial(t, other.plain())
	harness.Eventually(t, func() error {
		if harness.Do(t, reader, "EXISTS", "lease").Int == 1 {
			return errors.New("the key has not expired at the standby")
		}
		return nil
	})
	primary.link.Broken.Store(false)
}

// startTicks adds numbers to a set. check ends that, and checks that a copy has exactly those of an instant.
func startTicks(t *testing.T, addr, key string) (check func(addr string, instant time.Time)) {
	t.Helper()
	type tick struct {
		sent, answered time.Time
		err            error
	}
	var ticks []tick
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	conn := harness.Dial(t, addr)
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) { // real time: paces the load
			sent := time.Now()
			_, err := conn.Do(ctx, "SADD", key, len(ticks))
			ticks = append(ticks, tick{sent, time.Now(), err})
		}
	})
	return func(addr string, instant time.Time) {
		cancel()
		running.Wait()
		has := map[string]bool{}
		for _, member := range harness.Do(t, harness.Dial(t, addr), "SMEMBERS", key).Elems {
			has[member.Text()] = true
		}
		for i, k := range ticks {
			if there := has[fmt.Sprint(i)]; there && k.sent.After(instant) || !there && k.err == nil && k.answered.Before(instant) {
				t.Fatalf("the copy as of %v has the write from %v to %v: %v", instant, k.sent, k.answered, there)
			}
		}
		if len(has) == 0 {
			t.Error("the copy has no tick")
		}
	}
}
