package history

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// variant is a cluster, and whether its leaders are killed.
type variant struct {
	nodes int
	kills bool
}

// variants are selected by the seed, modulo their number. Seed 1 has the three nodes of `katakv up`.
var variants = []variant{{nodes: 3, kills: true}, {nodes: 3}, {nodes: 1}, {nodes: 5}}

// TestOneServerExplainsHistory runs each workload against twelve shards, while shards are split and leaders move.
func TestOneServerExplainsHistory(t *testing.T) {
	for _, seed := range require.Seeds(t, 1) {
		v := variants[seed%uint64(len(variants))]
		t.Logf("seed %d: %+v", seed, v)
		cluster := harness.Start(t, localcluster.Options{Nodes: v.nodes, Shards: 12})
		var nodes []endpoint
		for _, n := range cluster.Nodes {
			nodes = append(nodes, endpoint{plain: n.Plain, http: n.HTTP})
		}
		for i, w := range workloads {
			f := &faults{cluster: cluster, rng: rand.New(rand.NewPCG(uint64(i), seed)), kills: v.kills}
			t.Run(w.name, func(t *testing.T) { runWithFaults(t, newClients(t, nodes), w, seed, f) })
		}
		cluster.Stop()
	}
}

// TestModelExplainsRedis checks the model and the recording: they must accept everything that Redis does.
func TestModelExplainsRedis(t *testing.T) {
	c := newClients(t, []endpoint{{plain: require.LatestRedis(t)}})
	seed := require.Seed(t)
	for _, w := range workloads {
		for number := range w.rounds / 3 {
			if err := verify(c.run(t, w.draw(seed, number))); err != nil {
				t.Fatalf("%s, seed %d, round %d: %v", w.name, seed, number, err)
			}
		}
	}
}

// maxFailedShare is the share of operations that faults may fail. More would leave too little to check.
const maxFailedShare = 0.1

// runWithFaults runs and checks the workload's rounds, and further ones until each kind of fault has happened.
func runWithFaults(t *testing.T, c *clients, w workload, seed uint64, f *faults) {
	var rounds, operations, failed int
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- f.run(ctx) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("seed %d: a fault: %v", seed, err)
		}
		t.Logf("%d rounds, %d operations, %d of them failed, %d leader moves", rounds, operations, failed, f.moves)
	}()
	for ; rounds < w.rounds || !f.covered.Load(); rounds++ {
		history := c.run(t, w.draw(seed, rounds))
		operations += len(history)
		for _, op := range history {
			if op.err == nil {
				continue
			}
			failed++
			if !f.kills && !isTransient(op.err) {
				marks := map[*operation]string{op: "??"}
				t.Fatalf("seed %d, round %d: no fault explains the error ??:\n%s", seed, rounds, describe(history, marks))
			}
		}
		if err := verify(history); err != nil {
			t.Fatalf("seed %d, round %d: %v", seed, rounds, err)
		}
		if slices.ContainsFunc(history, func(op *operation) bool { return op.unknown() && op.writes() }) {
			time.Sleep(katakv.DefaultRequestTimeout) // real time: the write must not take effect in the next round
		}
	}
	if float64(failed) > maxFailedShare*float64(operations) {
		t.Errorf("seed %d: %d of %d operations failed", seed, failed, operations)
	}
}

// isTransient reports whether a split or a change of leader can cause the error.
func isTransient(err error) bool {
	if reply, ok := errors.AsType[*client.ReplyError](err); ok {
		return slices.Contains([]string{"TRYAGAIN", "CLUSTERDOWN", "UNKNOWN"}, reply.Prefix)
	}
	if response, ok := errors.AsType[*httpError](err); ok {
		return response.Status == http.StatusServiceUnavailable || response.Status == http.StatusGatewayTimeout
	}
	return false
}
