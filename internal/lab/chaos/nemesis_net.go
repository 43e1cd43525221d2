package chaos

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/lab/faultnet"
)

// cutPair is a fault that partitions one or two random pairs of nodes from each other for 0.5 to 6 seconds. The other
// links keep working.
func cutPair(ctx context.Context, h *injector) error {
	for range 1 + h.rng.IntN(2) {
		a, b := h.anyPair()
		end := h.faults.begin(FaultCut, 0, "nodes %d and %d", a, b)
		// Deferred in the loop on purpose: both faults last until the network is healed.
		defer end()
		if err := h.network.Cut(a, b); err != nil {
			return err
		}
	}
	h.sleep(ctx, 0.5, 6)
	return h.network.Heal()
}

// cutOneWay is a fault that creates an asymmetric partition for 0.5 to 8 seconds. It drops the packets from a random
// node to one other node, or in 30 % of the cases to all others. The opposite direction keeps working.
func cutOneWay(ctx context.Context, h *injector) error {
	from, to := h.anyPair()
	targets := []int{to}
	text := fmt.Sprintf("node %d receives nothing from node %d", to, from)
	if h.chance(30) {
		targets = nil
		for _, n := range h.cluster.Nodes {
			if n.ID != from {
				targets = append(targets, n.ID)
			}
		}
		text = fmt.Sprintf("no node receives packets from node %d", from)
	}
	end := h.faults.begin(FaultOneWay, 0, "%s", text)
	defer end()
	for _, to := range targets {
		if err := h.network.CutOneWay(from, to); err != nil {
			return err
		}
	}
	h.sleep(ctx, 0.5, 8)
	return h.network.Heal()
}

// isolateLeader is a fault that partitions the leader of a random shard from the other nodes for 0.5 to 8 seconds.
// Clients can usually still reach it, which tests that a deposed leader serves no stale reads. In 30 % of the cases
// they are cut off too.
func isolateLeader(ctx context.Context, h *injector) error {
	n := h.leaderOf(ctx, h.anyShard())
	if n == nil {
		return nil
	}
	isolate, from := h.network.Isolate, "the other nodes"
	if h.chance(30) {
		isolate, from = h.network.IsolateAll, "everyone"
	}
	end := h.faults.begin(FaultIsolate, n.ID, "node %d from %s", n.ID, from)
	defer end()
	if err := isolate(n.ID); err != nil {
		return err
	}
	h.sleep(ctx, 0.5, 8)
	return h.network.Heal()
}

// flap is a fault that cuts and restores the link between two random nodes 3 to 12 times, for 20 to 400 ms each. In 40
// % of the cases it resets TCP connections instead.
func flap(ctx context.Context, h *injector) error {
	if h.chance(40) {
		return resetConnections(ctx, h)
	}
	a, b := h.anyPair()
	end := h.faults.begin(FaultCut, 0, "the link of nodes %d and %d flaps", a, b)
	defer end()
	for range 3 + h.rng.IntN(10) {
		if err := h.network.Cut(a, b); err != nil {
			return err
		}
		h.sleep(ctx, 0.02, 0.4)
		if err := h.network.Mend(a, b); err != nil {
			return err
		}
		if !h.sleep(ctx, 0.02, 0.4) {
			return nil
		}
	}
	return nil
}

// resetConnections is a fault that makes a random node's firewall answer packets with TCP resets, for 50 to 800 ms. It
// affects the connections with one other node, or in 40 % of the cases all connections, including those of clients.
// Unlike a partition, it gives the peers an immediate error.
func resetConnections(ctx context.Context, h *injector) error {
	a, b := h.anyPair()
	ends, text := []int{b}, fmt.Sprintf("the connections of nodes %d and %d", a, b)
	if h.chance(40) {
		ends, text = nil, fmt.Sprintf("all connections of node %d", a)
	}
	end := h.faults.begin(FaultReset, 0, "%s", text)
	defer end()
	if err := h.network.Reject(a, ends...); err != nil {
		return err
	}
	h.sleep(ctx, 0.05, 0.8)
	return h.network.Heal()
}

// badLinks are the kinds of bad links. Each is worse than the networks for which a cluster is meant.
var badLinks = []struct {
	text string
	link faultnet.Link
}{
	{"15-45 ms each way", faultnet.Link{Delay: 15 * time.Millisecond, Jitter: 30 * time.Millisecond}},
	{"80-120 ms each way", faultnet.Link{Delay: 80 * time.Millisecond, Jitter: 40 * time.Millisecond}},
	{"2 % loss", faultnet.Link{Loss: 0.02}},
	{"10 % loss", faultnet.Link{Loss: 0.10}},
	{"20 % out of order, 10 % twice", faultnet.Link{Reorder: 0.2, Duplicate: 0.1, Jitter: 2 * time.Millisecond}},
	{"5-25 ms, 5 % loss, 5 % out of order", faultnet.Link{
		Delay: 5 * time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.05, Reorder: 0.05,
	}},
}

// degrade is a fault that applies one of badLinks (delay, loss, duplicates or reordering) for 2 to 10 seconds. It
// affects either the links of one node, or all links between nodes. In the latter case it sometimes includes the links
// to the host, where the clients run.
func degrade(ctx context.Context, h *injector) error {
	bad := badLinks[h.rng.IntN(len(badLinks))]
	host := h.chance(25)
	if h.chance(50) {
		end := h.faults.begin(FaultDegrade, 0, "all links: %s", bad.text)
		defer end()
		if err := h.network.SetLinks(bad.link, host); err != nil {
			return err
		}
	} else {
		node := 1 + h.rng.IntN(len(h.cluster.Nodes))
		end := h.faults.begin(FaultDegrade, node, "the links of node %d: %s", node, bad.text)
		defer end()
		if err := h.setLinksOf(node, bad.link); err != nil {
			return err
		}
	}
	h.sleep(ctx, 2, 10)
	return h.network.Heal()
}

// setLinksOf changes the links between a node and all others, in both directions.
func (h *injector) setLinksOf(node int, link faultnet.Link) (err error) {
	for _, n := range h.cluster.Nodes {
		if n.ID != node {
			err = errors.Join(err, h.network.SetLink(node, n.ID, link), h.network.SetLink(n.ID, node, link))
		}
	}
	return err
}
