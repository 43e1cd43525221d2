package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// lastingLoss is the share of packets that a lossy node loses, in each direction.
	lastingLoss = 0.1
	// A failing link is down for linkDownTime, then up for linkUpTime: long enough for leaders to return.
	linkDownTime, linkUpTime = 2 * time.Second, 10 * time.Second
	// maxOutages is after how many failures of its link a node must be avoided: twice the documented number, because
	// nodes on a busy machine extend their timeouts, and miss some.
	maxOutages = 6
)

func losePackets(h *injector, node int) (repair func() error, err error) {
	end := h.faults.begin(FaultDegrade, node, "node %d: %.0f %% of the packets are lost", node, 100*lastingLoss)
	return func() error { end(); return h.network.Heal() }, h.setLinksOf(node, faultnet.Link{Loss: lastingLoss})
}

// failLinkRepeatedly is the nemesis of the scenario "failing-link". It interrupts the link of the meta shard's leader
// until the cluster avoids that node, even if that outlasts the scenario's time. From then on, the node must not get a
// leader back between two failures.
func failLinkRepeatedly(ctx context.Context, h *injector) error {
	n := h.leaderOf(ctx, katakv.MetaShard)
	if n == nil {
		return errors.New("no node is running")
	}
	unlimited, avoided := context.WithoutCancel(ctx), false
	for outages := 1; !errors.Is(ctx.Err(), context.Canceled); outages++ {
		if err := h.failLink(n); err != nil {
			return err
		}
		err := h.checkAvoided(unlimited, n)
		switch {
		case err == nil && !avoided:
			h.faults.logf("node %d stays a follower after %d failures of its link", n.ID, outages)
			avoided = true
		case err != nil && (avoided || outages == maxOutages):
			h.tally.violate("after %d failures of the link of node %d, %v", outages, n.ID, err)
			return nil
		}
		if avoided && ctx.Err() != nil {
			break
		}
	}
	return nil
}

// failLink cuts a node off from the others for linkDownTime, and returns linkUpTime later.
func (h *injector) failLink(n *localcluster.Node) error {
	end := h.faults.begin(FaultIsolate, n.ID, "node %d from the other nodes", n.ID)
	err := h.network.Isolate(n.ID)
	<-clock.After(linkDownTime)
	err = errors.Join(err, h.network.Heal())
	end()
	<-clock.After(linkUpTime)
	return err
}
