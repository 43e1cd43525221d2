package server

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/slot"
)

// onClusterPort wraps a handler so that it answers on the cluster port only. The plain port returns Redis's error for a
// server without cluster support: clients recognize a cluster by these commands, and must treat the plain port as a
// single server.
func onClusterPort(answer func(*request)) func(*request) {
	return func(r *request) {
		if r.server.clustered() {
			answer(r)
			return
		}
		message := "This instance has cluster support disabled"
		if self := r.Topology.Node(r.Topology.Self); self != nil {
			message += ": this is the plain port, the cluster port is " + self.Addresses.Cluster
		}
		r.Fail(message)
	}
}

func (r *request) clusterMyID() {
	r.W.BulkString(redisID(r.Topology.Map.Cluster, r.Topology.Self))
}

func (r *request) clusterKeySlot() { r.W.Int(int64(slot.Of(r.Args[2]))) }

// clusterCountKeysInSlot asks the leader of the slot, so every node returns the right number.
func (r *request) clusterCountKeysInSlot() {
	op, err := r.Spec.Operation(r.Args)
	if r.Failed(err) {
		return
	}
	r.Reply(&r.forward(op)[0].Reply)
}

// clusterInfoByClient is CLUSTER INFO. On the plain port only clients that use sessions get an answer: the Go client of
// earlier releases asks for both, and gives up if one is refused.
func (r *request) clusterInfoByClient() {
	if r.reads.usesSessions {
		r.clusterInfo()
		return
	}
	onClusterPort((*request).clusterInfo)(r)
}

// clusterInfo is CLUSTER INFO. A slot counts as ok while its shard takes writes.
func (r *request) clusterInfo() {
	state, nodes, size, assigned, ok := "fail", 0, 0, 0, 0
	epoch := katakv.Epoch(0)
	if r.Topology.Map != nil {
		v := r.server.view(r.Topology)
		nodes, epoch = len(v.nodes), r.Topology.Map.Epoch
		health := r.server.config.Backend.Health()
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

// clusterNodes writes one line a node:
//
//	<id> <ip:port@cport[,hostname]> <flags> <master> <ping-sent> <pong-recv> <epoch> <link-state> <slot> ...
//
// Source: https://redis.io/docs/latest/commands/cluster-nodes/
func (r *request) clusterNodes() {
	v := r.server.view(r.Topology)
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

// clusterSlots writes an entry for each shard. Adjacent ranges are not joined, because they may have different
// followers.
func (r *request) clusterSlots() {
	entries := r.server.view(r.Topology).slotsEntries()
	oneRole := r.knowsOneRole()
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

// knowsOneRole reports whether the client fails if a node is both master and replica. node-redis with useReplicas does:
// it closes its connection to a master when it finds the same node as a replica, and then gives up. Such clients are
// told of no followers.
func (r *request) knowsOneRole() bool {
	name := ""
	r.withInfo(func(s *connInfo) { name = s.libName })
	return strings.HasPrefix(name, "node-redis")
}

// slotsEntries returns the entries of CLUSTER SLOTS, adapted to what clients expect:
//
//   - Some keep the role in which they see a node first. So each leader has an entry of its own before any follower
//     is named, with one slot.
//   - redis-rb keeps asking followers that do not answer. So these are left out, as in Redis.
//   - redis-py assumes that a master has equally many replicas for each slot, and some clients fetch the map again
//     when a replica is missing. So the leader is repeated in place of missing ones.
func (v *view) slotsEntries() []slotsEntry {
	var alone, entries []slotsEntry
	most := make(map[*viewNode]int) // largest number of nodes in an entry of the leader
	for i := range v.topology.Map.Shards {
		s := &v.topology.Map.Shards[i]
		leader := v.find(v.topology.Leaders[i])
		if s.Slots == nil || leader == nil {
			continue
		}
		slots := *s.Slots
		if most[leader] == 0 {
			most[leader] = 2
			alone = append(alone, slotsEntry{slot.Range{First: slots.First, Last: slots.First}, []*viewNode{leader}})
			if slots.First++; slots.First > slots.Last {
				continue
			}
		}
		nodes := append([]*viewNode{leader}, v.reachable(followers(s, leader.node.ID))...)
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

// clusterShards writes one entry for each node that leads: all its ranges, the node itself, and its followers in any of
// them. An entry for each shard of the map would be more exact, but clients identify a shard by its master.
func (r *request) clusterShards() {
	v := r.server.view(r.Topology)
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

// writeShardNode writes a node of CLUSTER SHARDS.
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
