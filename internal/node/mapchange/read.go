package mapchange

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// receiveTimeout is how long this node may take to fetch and store a map, and pollInterval how often to check.
	receiveTimeout = 5 * time.Second
	pollInterval   = 2 * time.Millisecond
	// readTimeout bounds [Latest]. Clients read settings while they connect, and some give up after 2 s.
	readTimeout = time.Second
)

var errBehind = katakv.Errorf(katakv.CodeTryAgain, "this node has not received the current cluster map: "+
	"retry on another node, and check this node's log and disk")

// Node is the local node.
type Node interface {
	Topology() *router.Topology
	Run(ctx context.Context, batch router.Batch)
}

// Current is a linearizable read of the cluster map. It learns the current epoch by sending a no-op change to the meta
// shard's leader, and waits until this node's copy has reached that epoch. An error is a [*katakv.Error].
func Current(ctx context.Context, n Node) (*placement.Map, error) {
	if n.Topology().Map == nil {
		return nil, router.ErrNoCluster
	}
	barrier := placement.Barrier()
	reply := send(ctx, n, barrier)
	if unknown(reply) { // the leader was lost
		reply = send(ctx, n, barrier)
	}
	switch {
	case unknown(reply):
		return nil, katakv.Errorf(katakv.CodeTryAgain, "the leader of the cluster map did not answer: retry")
	case reply.Err != nil:
		return nil, reply.Err
	}
	return Await(ctx, n, katakv.Epoch(reply.Int))
}

// Latest is a best-effort [Current] for reads that must stay available. It gives this node's cluster map up to
// readTimeout to catch up with the meta shard, and does not wait if that shard has no leader. Then it returns the
// node's copy, which may be stale, and is nil outside a cluster.
func Latest(ctx context.Context, n Node, health reactor.Health) *placement.Map {
	if !slices.Contains(health.Leaderless, katakv.MetaShard) {
		ctx, cancel := context.WithTimeout(ctx, readTimeout)
		defer cancel()
		go func() { // Current may block beyond the timeout once it has sent its request
			defer cancel()
			_, _ = Current(ctx, n)
		}()
		<-ctx.Done()
	}
	return n.Topology().Map
}

// Await returns the node's map once it has reached an epoch. The node receives new maps in the background. After
// receiveTimeout, or when ctx ends, it returns a retryable [*katakv.Error].
func Await(ctx context.Context, n Node, epoch katakv.Epoch) (*placement.Map, error) {
	for deadline := clock.Monotonic() + receiveTimeout; ; <-clock.After(pollInterval) {
		if m := n.Topology().Map; m.Epoch >= epoch {
			return m, nil
		}
		if ctx.Err() != nil || clock.Monotonic() >= deadline {
			return nil, errBehind
		}
	}
}

func send(ctx context.Context, n Node, change placement.Change) command.Reply {
	batch := reactor.Propose(change).Batch
	n.Run(ctx, batch)
	return batch.Calls[0].Reply
}

func unknown(reply command.Reply) bool {
	return reply.Err != nil && reply.Err.Code == katakv.CodeUnknown
}
