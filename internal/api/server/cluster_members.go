package server

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
)

// Peer is another node, as seen from this one.
type Peer struct {
	Node katakv.NodeID
	// Suspected says that this node receives no messages from it.
	Suspected bool
	// Connected says that this node has an open connection for sending to it. QueuedBytes wait to be sent.
	Connected   bool
	QueuedBytes int
}

// clusterMyShardID is CLUSTER MYSHARDID. In Redis's terms each node leads a shard of its own, so the id is made from
// that of the node.
func (r *request) clusterMyShardID() {
	sum := sha1.Sum(fmt.Appendf(nil, "katakv shards of node %d of cluster %d",
		uint64(r.Topology.Self), uint64(r.Topology.Map.Cluster)))
	r.W.BulkString(hex.EncodeToString(sum[:]))
}

// named returns the node with an id in Redis's form. If there is none, it writes an error and returns nil.
func (r *request) named(v *view, id []byte) *viewNode {
	for i := range v.nodes {
		if v.nodes[i].id == string(id) {
			return &v.nodes[i]
		}
	}
	r.Fail("Unknown node " + control.Printable(id))
	return nil
}

// clusterReplicas is CLUSTER REPLICAS node-id: one line, as in CLUSTER NODES, for each replica that CLUSTER SHARDS
// names for the node.
func (r *request) clusterReplicas() {
	v := r.server.view(r.Topology)
	master := r.named(v, r.Args[2])
	if master == nil {
		return
	}
	var lines []string
	for _, id := range master.followers {
		if n := v.find(id); n != nil {
			role := "slave"
			if id == r.Topology.Self {
				role = "myself,slave"
			}
			lines = append(lines, n.line(role, master.id, uint64(r.Topology.Map.Epoch)))
		}
	}
	r.W.StringArray(lines...)
}

// line returns the line of CLUSTER NODES for a node, without its slots. An unreachable node has the flag "fail?": only
// this node suspects it.
func (n *viewNode) line(flags, master string, epoch uint64) string {
	var b strings.Builder
	_, peerPort := control.HostPort(n.node.Addresses.Peer)
	fmt.Fprintf(&b, "%s %s:%d@%d", n.id, n.host, n.port, peerPort)
	if name := n.hostname(); name != "" {
		b.WriteString("," + name)
	}
	link := "connected"
	if n.unreachable {
		flags, link = flags+",fail?", "disconnected"
	}
	fmt.Fprintf(&b, " %s %s 0 0 %d %s", flags, master, epoch, link)
	return b.String()
}

// clusterLinks is CLUSTER LINKS, with the fields that are known here.
func (r *request) clusterLinks() {
	v := r.server.view(r.Topology)
	var links []Peer
	for _, p := range r.server.config.Backend.Peers() {
		if p.Connected && v.find(p.Node) != nil {
			links = append(links, p)
		}
	}
	r.W.ArrayHeader(len(links))
	for _, p := range links {
		r.W.MapHeader(3)
		r.W.Strings("direction", "to")
		r.W.Strings("node", v.find(p.Node).id)
		r.W.IntField("send-buffer-used", int64(p.QueuedBytes))
	}
}

// clusterFailureReports is CLUSTER COUNT-FAILURE-REPORTS node-id. Nodes do not exchange such reports, so only this
// node's own counts.
func (r *request) clusterFailureReports() {
	n := r.named(r.server.view(r.Topology), r.Args[2])
	if n == nil {
		return
	}
	reports := int64(0)
	if n.unreachable {
		reports = 1
	}
	r.W.Int(reports)
}
