package node

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/standbynode"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Section is a named group of facts for operators, in order.
type Section struct {
	Name   string
	Fields []Field
}

// Field is one fact.
type Field struct {
	Key, Value string
}

// Metrics are measurements of one node.
type Metrics struct {
	Boot     katakv.BootID
	Leading  int
	Replicas int
	Applied  uint64 // the sum of the replicas' applied indexes
	Engine   engine.Metrics
	// WritePressure delays the writes of this node's clients, and WriteDelay is the sum of those delays.
	WritePressure engine.Pressure
	WriteDelay    time.Duration
	Logs          []raftlog.Stats
	// Writes has, for each log, how long batches took until they were written and synced.
	Writes []Latencies
	Times  []CoreTimes // by core
	Peers  []transport.PeerStats
	Copied uint64 // bytes of snapshots that were sent
	// Retained is the size of the log entries that are kept on disk for replicas which are behind.
	Retained int64
	Probes   uint64 // probes and answers to them that were sent, of the messages to peers
	// DiskNearlyFull is set while the free space is below the low-water mark.
	DiskNearlyFull bool
	// ArchiveAge is how long ago the archive last had everything of the shards that this node leads; zero: it has.
	ArchiveAge time.Duration
	// Refused counts the batches of clients that were refused because nodes had too much to do.
	Refused uint64
	// Transactions counts the transactions over several slots that this node has coordinated.
	Transactions coordinator.Stats
	// Measured has a row for each replica, some seconds old.
	Measured []usage.Replica
	Audits   AuditCounts
	// Databases has the sizes of the databases with a limit, by internal number, and Evicted how many keys the leaders
	// on this node have evicted.
	Databases [slot.Single + 1]DatabaseSize
	Evicted   uint64
	// Gaps has, for each other node, a histogram of how old its last sign of life became.
	Gaps []liveness.Gaps
	// Delay is the longest delay of this process in the last ten to twenty seconds.
	Delay time.Duration
}

// CoreTimes has the durations of the parts of a core's work.
type CoreTimes struct {
	// Queue is how long the first event of each pass waited for it, and Pass how long passes took.
	Queue, Pass Latencies
}

// Metrics returns the measurements of this node. Most are zero while it waits for a cluster.
func (n *Node) Metrics() Metrics {
	out := Metrics{DiskNearlyFull: n.disk.status().NearlyFull}
	m := n.backend.Load()
	if m == nil {
		return out
	}
	out.Boot = n.boot
	for _, r := range n.Replicas() {
		out.Replicas++
		out.Applied += uint64(r.Applied)
		out.Retained += r.RetainedBytes
		if r.Leads {
			out.Leading++
		}
	}
	if measured := n.survey.counted.Load(); measured != nil {
		out.Measured = *measured
	}
	out.Gaps, out.Delay = n.reactor.Gaps()
	out.Refused, out.Transactions = n.reactor.Refused(), n.reactor.Transactions()
	out.Databases, out.Evicted = n.limited.databases(), n.limited.evicted.Load()
	out.Engine, out.Copied = m.engine.Metrics(), n.sender.Sent()
	out.WritePressure, out.WriteDelay = n.writePressure(), time.Duration(n.writePacer.delayed.Load())
	out.Audits, out.ArchiveAge = n.auditor.counts(), n.Archive.Age()
	out.Peers, out.Probes = n.transport.Stats(), n.reactor.Probes()
	for _, w := range m.writers {
		out.Logs = append(out.Logs, *w.stats.Load())
		out.Writes = append(out.Writes, w.writes.report())
	}
	for _, l := range m.loops {
		out.Times = append(out.Times, CoreTimes{Queue: l.queued.report(), Pass: l.passes.report()})
	}
	return out
}

// Info returns this node's sections of the INFO command, with Redis's field names where they exist. Every node reports
// the role master, because each accepts writes. On a standby cluster it reports the role of a Redis replica instead.
func (n *Node) Info() []Section {
	t, x := n.Topology(), n.Metrics()
	replication := Section{Name: "Replication", Fields: []Field{
		// Clients that look for a writable node must find one.
		{"role", "master"},
		{"shards_led", strconv.Itoa(x.Leading)},
		{"replicas", strconv.Itoa(x.Replicas)},
		{"master_repl_offset", strconv.FormatUint(x.Applied, 10)},
	}}
	if f := n.Standby.Replicator().Status(); f != nil {
		// followInfo replaces the first field, the role.
		replication.Fields = append(followInfo(f), replication.Fields[1:]...)
	}
	storage := Section{Name: "Persistence", Fields: []Field{
		{"loading", strconv.Itoa(bit(t.Map == nil))},
		{"sync", string(n.SyncStatus().Mode)},
		{"writes_refused", strconv.Itoa(bit(x.DiskNearlyFull))},
		{"state_disk_bytes", strconv.FormatInt(x.Engine.DiskBytes, 10)},
		{"state_flushes", strconv.FormatInt(x.Engine.Flushes, 10)},
	}}
	for i := range x.Logs {
		storage.Fields = append(storage.Fields,
			Field{fmt.Sprintf("log%d_disk_bytes", i), strconv.FormatInt(x.Logs[i].DiskBytes, 10)},
			Field{fmt.Sprintf("log%d_syncs", i), strconv.FormatInt(x.Logs[i].Syncs, 10)})
	}
	cached := x.Engine.MemTableBytes + x.Engine.CacheBytes + x.Engine.ValueCacheBytes
	memory := Section{Name: "Memory", Fields: []Field{
		{"used_memory_dataset", strconv.FormatInt(cached, 10)},
		{"number_of_cached_scripts", strconv.Itoa(n.scripts.Len())},
	}}
	hz := strconv.Itoa(max(int(time.Second/n.cfg.TickInterval), 1))
	server := Section{Name: "Server", Fields: []Field{{"hz", hz}, {"configured_hz", hz}}}
	if t.Map != nil {
		server.Fields = append(server.Fields, Field{remote.ClusterIDField, t.Map.Cluster.String()})
		if self := t.Map.Node(t.Self); self != nil {
			if _, port, err := net.SplitHostPort(self.Addresses.HTTP); err == nil {
				server.Fields = append(server.Fields, Field{"http_port", port})
			}
		}
	}
	stats := Section{Name: "Stats", Fields: []Field{
		{"expired_keys", strconv.FormatInt(n.expired.Load(), 10)},
		{"evicted_keys", strconv.FormatUint(x.Evicted, 10)},
	}}
	return []Section{server, replication, storage, stats, memory, n.refusalInfo()}
}

// PeerStatus is what this node knows of its connection to another node.
type PeerStatus struct {
	Node katakv.NodeID
	// Suspected is set while the node does not answer this one.
	Suspected bool
	// Connected is set while this node has a connection to send on. QueuedBytes wait for it.
	Connected   bool
	QueuedBytes int
}

// PeerStatuses returns the status of all other nodes of the cluster.
func (n *Node) PeerStatuses() []PeerStatus {
	t := n.Topology()
	if t.Map == nil {
		return nil
	}
	var peers []PeerStatus
	suspects, _ := n.reactor.PeerStates()
	links := n.transport.Stats()
	for _, id := range t.Map.Others(t.Self) {
		s := PeerStatus{Node: id, Suspected: slices.Contains(suspects, id)}
		for i := range links {
			if links[i].Node == id {
				s.Connected = s.Connected || links[i].Connected
				s.QueuedBytes += links[i].QueuedBytes
			}
		}
		peers = append(peers, s)
	}
	return peers
}

func bit(set bool) int {
	if set {
		return 1
	}
	return 0
}

// Checksum is a hash and the size of a shard's contents at an applied index. It is the same on all replicas with the
// same index.
type Checksum struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	snapshot.Digest
}

// Checksums computes the checksum of every replica on this node, all from one engine snapshot.
func (n *Node) Checksums() ([]Checksum, error) {
	m := n.backend.Load()
	if m == nil {
		return nil, nil
	}
	view := m.engine.NewSnapshot()
	defer func() { _ = view.Close() }() // a view of memory: nothing is lost
	metas, err := inventory.ListMetas(view)
	if err != nil {
		return nil, fmt.Errorf("list replicas: %w", err)
	}
	rows := make([]Checksum, 0, len(metas))
	for i := range metas {
		digest, err := snapshot.NewDigest(view, metas[i].Shard)
		if err != nil {
			return nil, fmt.Errorf("checksum of %v: %w", metas[i].Shard, err)
		}
		rows = append(rows, Checksum{Shard: metas[i].Shard, Replica: metas[i].Replica, Digest: digest})
	}
	return rows, nil
}

// followInfo returns the INFO replication fields for a node of a standby cluster. It describes the primary cluster as a
// Redis replica describes its master, so that Redis tools can monitor the link. -1 seconds means that the lag is
// unknown.
func followInfo(f *link.Status) []Field {
	host, port, _ := net.SplitHostPort(f.Address())
	state := "up"
	if f.Problem != "" {
		state = "down"
	}
	seconds := int64(-1)
	if age := standbynode.Lag(f); age >= 0 {
		seconds = int64(age / time.Second)
	}
	return []Field{
		{"role", "slave"},
		{"master_host", host},
		{"master_port", port},
		{"master_link_status", state},
		{"master_last_io_seconds_ago", strconv.FormatInt(seconds, 10)},
		{"master_sync_in_progress", strconv.Itoa(bit(f.Until.IsZero()))},
		{"slave_read_only", "1"},
	}
}
