package sim

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/raft/wire"
)

// clientLoad is the traffic of a node's clients in this life of the node.
type clientLoad struct {
	sample affinity.Sample
	meter  affinity.Meter
	gossip wire.Clients
}

// count records a batch. Those that may be forwarded stand for the plain port.
func (l *clientLoad) count(b *router.Batch) {
	l.sample.Operations += uint64(len(b.Calls))
	if b.Mode == router.Forward {
		l.sample.Plain += uint64(len(b.Calls))
	}
}

// reportClients gossips a Sentinel port and the load of the clients from now on, as a real node does.
func (n *Node) reportClients() {
	l := &n.clientLoad
	*l = clientLoad{gossip: wire.Clients{Sentinel: fmt.Sprintf("%v:7500", n.id)}}
	n.every(affinity.MeterInterval, kindMove, func() {
		l.sample.At = n.now()
		if load := l.meter.Step(l.sample); load != l.gossip.Load {
			l.gossip.Load = load
			n.reactor.GossipSoon()
		}
	})
}

// Master returns the node that this node's sentinel names.
func (n *Node) Master() katakv.NodeID { return n.router.Topology().Map.Master().ID }
