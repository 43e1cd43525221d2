package clusterinfo

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
)

// Handlers has the subcommands of CLUSTER whose replies are the same for all clients.
var Handlers = control.Handlers[Cluster]{
	"cluster|myid":                  Cluster.myID,
	"cluster|myshardid":             Cluster.myShardID,
	"cluster|keyslot":               Cluster.keySlot,
	"cluster|nodes":                 Cluster.nodes,
	"cluster|shards":                Cluster.shards,
	"cluster|replicas":              Cluster.listReplicas,
	"cluster|slaves":                Cluster.listReplicas,
	"cluster|links":                 Cluster.links,
	"cluster|count-failure-reports": Cluster.failureReports,
}

func (c Cluster) myID(r *control.Request) {
	r.W.BulkString(redisID(r.Topology.Map.Cluster, r.Topology.Self))
}

func (c Cluster) keySlot(r *control.Request) { r.W.Int(int64(slot.Of(r.Args[2]))) }

// Info answers CLUSTER INFO, which clients and health checks use to see whether the cluster is available. A slot counts
// as ok while its shard accepts writes, and the state is ok only if all slots are. A node that has not joined a cluster
// reports "fail". The counters of Redis's cluster bus are always zero.
func (c Cluster) Info(r *control.Request) {
	state, nodes, size, assigned, ok := "fail", 0, 0, 0, 0
	epoch := katakv.Epoch(0)
	if r.Topology.Map != nil {
		v := c.view(r.Topology)
		nodes, epoch = len(v.nodes), r.Topology.Map.Epoch
		health := c.Backend.Health()
		assigned, ok = katakv.SlotCount, health.SlotsServed()
		for i := range v.nodes {
			if len(v.nodes[i].slots) > 0 {
				size++
			}
		}
	}
	if ok == katakv.SlotCount {
		state = "ok"
	}
	r.W.Verbatim("txt", fmt.Sprintf("cluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:%d\r\n"+
		"cluster_current_epoch:%d\r\ncluster_my_epoch:%[7]d\r\n"+
		"cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n",
		state, assigned, ok, assigned-ok, nodes, size, uint64(epoch)))
}

// nodes writes one line a node:
//
//	<id> <ip:port@cport[,hostname]> <flags> <master> <ping-sent> <pong-recv> <epoch> <link-state> <slot> ...
//
// Source: https://redis.io/docs/latest/commands/cluster-nodes/
func (c Cluster) nodes(r *control.Request) {
	v := c.view(r.Topology)
	var b strings.Builder
	for i := range v.nodes {
		n := &v.nodes[i]
		flags := "master"
		if n.node.ID == r.Topology.Self {
			flags = "myself,master"
		}
		b.WriteString(n.line(flags, "-", uint64(r.Topology.Map.Epoch)))
		for _, slots := range n.slots {
			b.WriteString(" " + slots.String())
		}
		b.WriteByte('\n')
	}
	r.W.Verbatim("txt", b.String())
}

// slotsEntry is an entry of CLUSTER SLOTS: a range and its nodes, the leader first.
type slotsEntry struct {
	slots slot.Range
	nodes []*viewNode
}

// Slots answers CLUSTER SLOTS, from which cluster clients learn where to send each key. library is the name of the
// client's Redis library. The reply has an entry for each shard. Adjacent ranges are not joined, because they may have
// different followers.
func (c Cluster) Slots(r *control.Request, library string) {
	entries := c.routingView(r.Topology).slotsEntries()
	// node-redis with useReplicas fails if a node is both master and replica: it closes its connection to the master
	// when it finds the same node as a replica, and then gives up. So its reply lists only leaders.
	oneRole := strings.HasPrefix(library, "node-redis")
	r.W.ArrayHeader(len(entries))
	for _, e := range entries {
		if oneRole {
			e.nodes = e.nodes[:1]
		}
		r.W.ArrayHeader(2 + len(e.nodes))
		r.W.Int(int64(e.slots.First))
		r.W.Int(int64(e.slots.Last))
		for _, n := range e.nodes {
			writeSlotsNode(r.W, n)
		}
	}
}

// slotsEntries returns the entries of CLUSTER SLOTS. Here a node leads some shards and follows in others, which never
// happens in Redis, so the entries are adapted to what clients expect:
//
//   - Some clients keep the role in which they first see a node. So the list begins with a one-slot entry for each
//     leader, which names no follower.
//   - redis-rb keeps sending to followers that do not answer. So unreachable followers are omitted, as in Redis.
//   - redis-py assumes that a master has equally many replicas for each slot, and some clients fetch the map again
//     when a replica is missing. So a leader's entries are padded to equal length by repeating the leader.
func (v *view) slotsEntries() []slotsEntry {
	var alone, entries []slotsEntry
	most := make(map[*viewNode]int) // largest number of nodes in an entry of the leader
	for _, r := range v.ranges {
		s, leader, slots := r.shard, r.master, r.slots
		if most[leader] == 0 {
			// The leader's first shard gives up its first slot for the one-slot entry. Every entry of the leader will
			// have at least two nodes: a master and one replica.
			most[leader] = 2
			alone = append(alone, slotsEntry{slot.Range{First: slots.First, Last: slots.First}, []*viewNode{leader}})
			if slots.First++; slots.First > slots.Last {
				continue
			}
		}
		nodes := append([]*viewNode{leader}, v.reachable(v.withoutAvoided(followers(s, leader.node.ID)))...)
		most[leader] = max(most[leader], len(nodes))
		entries = append(entries, slotsEntry{slots, nodes})
	}
	entries = append(alone, entries...)
	for i := range entries {
		e := &entries[i]
		for leader := e.nodes[0]; len(e.nodes) < most[leader]; {
			e.nodes = append(e.nodes, leader)
		}
	}
	return entries
}

// writeSlotsNode writes a node of CLUSTER SLOTS: preferred endpoint, port, id, metadata.
func writeSlotsNode(w *resp.Writer, n *viewNode) {
	w.ArrayHeader(4)
	w.BulkString(n.host)
	w.Int(int64(n.port))
	w.BulkString(n.id)
	if name := n.hostname(); name != "" {
		w.MapHeader(1)
		w.Strings("hostname", name)
		return
	}
	w.MapHeader(0)
}

// shards answers CLUSTER SHARDS. It writes one entry for each node: the slot ranges that the node leads, the node
// itself as master, and its followers in any of those ranges as replicas. An entry for each shard of the cluster map
// would be more exact, but clients identify a shard by its master.
func (c Cluster) shards(r *control.Request) {
	v := c.routingView(r.Topology)
	r.W.ArrayHeader(len(v.nodes))
	for i := range v.nodes {
		n := &v.nodes[i]
		r.W.MapHeader(2)
		r.W.BulkString("slots")
		r.W.ArrayHeader(2 * len(n.slots))
		for _, slots := range n.slots {
			r.W.Int(int64(slots.First))
			r.W.Int(int64(slots.Last))
		}
		nodes := []*viewNode{n}
		for _, id := range n.followers {
			if follower := v.find(id); follower != nil {
				nodes = append(nodes, follower)
			}
		}
		r.W.BulkString("nodes")
		r.W.ArrayHeader(len(nodes))
		for j, member := range nodes {
			role := "replica"
			if j == 0 {
				role = "master"
			}
			writeShardNode(r.W, member, role)
		}
	}
}

// writeShardNode writes the map that describes one node in the reply of CLUSTER SHARDS. The field hostname is present
// only if the node advertises a name instead of an IP address. The replication offset is always zero.
func writeShardNode(w *resp.Writer, n *viewNode, role string) {
	name := n.hostname()
	fields := 7
	if name != "" {
		fields++
	}
	w.MapHeader(fields)
	w.Strings("id", n.id)
	w.IntField("port", int64(n.port))
	w.Strings("ip", n.host, "endpoint", n.host)
	if name != "" {
		w.Strings("hostname", name)
	}
	w.Strings("role", role)
	w.IntField("replication-offset", 0)
	health := "online"
	if n.unreachable {
		health = "fail"
	}
	w.Strings("health", health)
}

// myShardID is CLUSTER MYSHARDID. In Redis's terms each node leads a shard of its own, so the id is made from
// that of the node.
func (c Cluster) myShardID(r *control.Request) {
	sum := sha1.Sum(fmt.Appendf(nil, "katakv shards of node %d of cluster %d",
		uint64(r.Topology.Self), uint64(r.Topology.Map.Cluster)))
	r.W.BulkString(hex.EncodeToString(sum[:]))
}

// named returns the node with an id in Redis's form. If there is none, it writes an error and returns nil.
func (v *view) named(r *control.Request, id []byte) *viewNode {
	for i := range v.nodes {
		if v.nodes[i].id == string(id) {
			return &v.nodes[i]
		}
	}
	r.Fail("Unknown node " + control.Printable(id))
	return nil
}

// listReplicas is CLUSTER REPLICAS node-id: one line, as in CLUSTER NODES, for each replica that CLUSTER SHARDS
// names for the node.
func (c Cluster) listReplicas(r *control.Request) {
	v := c.routingView(r.Topology)
	master := v.named(r, r.Args[2])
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

// links answers CLUSTER LINKS. It lists this node's open outgoing connections to other members, with the bytes queued
// on each. Redis's other fields are not tracked, and are omitted.
func (c Cluster) links(r *control.Request) {
	v := c.view(r.Topology)
	links := slices.DeleteFunc(slices.Clone(c.Backend.Peers()),
		func(p Peer) bool { return !p.Connected || v.find(p.Node) == nil })
	r.W.ArrayHeader(len(links))
	for _, p := range links {
		r.W.MapHeader(3)
		r.W.Strings("direction", "to")
		r.W.Strings("node", v.find(p.Node).id)
		r.W.IntField("send-buffer-used", int64(p.QueuedBytes))
	}
}

// failureReports answers CLUSTER COUNT-FAILURE-REPORTS node-id. Unlike in Redis, nodes do not exchange failure reports.
// So the reply is 1 if this node's own failure detector suspects the named node, and otherwise 0.
func (c Cluster) failureReports(r *control.Request) {
	n := c.view(r.Topology).named(r, r.Args[2])
	if n == nil {
		return
	}
	reports := int64(0)
	if n.unreachable {
		reports = 1
	}
	r.W.Int(reports)
}
