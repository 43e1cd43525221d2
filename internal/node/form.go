package node

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/raft/wire"
)

// formLogInterval is how often a node logs why it has no cluster yet.
const formLogInterval = 10 * time.Second

// form makes this node a member of the cluster of cfg.Formation.Peers, as [bootstrap.Former] decides.
func (n *Node) form() {
	former, err := bootstrap.NewFormer(n.cfg.Advertised.Peer, *n.cfg.Formation)
	if err != nil {
		n.fail(err)
		return
	}
	var nextLog time.Duration
	for {
		own := n.status()
		action, reason := former.Step(n.ctx, n.askPeers, own)
		switch action {
		case bootstrap.Done:
			return
		case bootstrap.Join:
			n.join() // also returns if the first peer has prepared this node in the meantime
		case bootstrap.Activate:
			reason = n.bootstrap(&wire.BootstrapRequest{Node: own.Node, Map: own.Map, Activate: true})
		}
		if now := clock.Monotonic(); reason != nil && now >= nextLog && n.ctx.Err() == nil {
			nextLog = now + formLogInterval
			n.cfg.Logger.Warn("waiting to form or join a cluster", "reason", reason)
		}
		if clock.Sleep(n.ctx, joinInterval) != nil {
			return
		}
	}
}

// askPeers is a [bootstrap.Ask] with a timeout for each round of requests.
func (n *Node) askPeers(ctx context.Context, peers []string, requests []wire.Message) ([]wire.Message, []error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	return n.cfg.Dial.AskAll(ctx, peers, requests)
}
