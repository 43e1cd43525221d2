package sim

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/placement"
)

const (
	// risingShare is the share of clusters with controllers that start at the previous release's feature level.
	risingShare = 0.25
	// reportInterval is how long a node waits before it reports its feature level again.
	reportInterval = time.Second
)

// firstLevel returns the feature level of the nodes in the first cluster map.
func (c *Cluster) firstLevel() katakv.FeatureLevel {
	mayRise := c.opts.Controlled && !c.grows() && !c.hasCapacity()
	if mayRise && chance(newRand(c.opts.Seed, "feature level"), risingShare) {
		return katakv.MinFeatureLevel
	}
	return katakv.MaxFeatureLevel
}

// reportFeatureLevel proposes the node's feature level for the cluster map, until the map has it.
func (n *Node) reportFeatureLevel() {
	self := n.savedMap.Node(n.id)
	if self == nil || self.FeatureLevel == katakv.MaxFeatureLevel {
		return
	}
	e := reactor.Propose(placement.Change{UpdateNode: &placement.UpdateNode{
		ID: n.id, Addresses: addresses(int(n.id), n.moves), FeatureLevel: katakv.MaxFeatureLevel,
	}})
	n.Execute(&e.Batch, func() { n.after(reportInterval, kindMove, n.reportFeatureLevel) })
}

// FeatureLevel returns the cluster's feature level by the newest map of any node.
func (c *Cluster) FeatureLevel() katakv.FeatureLevel { return c.newest().FeatureLevel }
