package main

import (
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/store/engine"
)

// Metrics implements admin.Backend.
func (b *backend) Metrics() []admin.Metric {
	m := b.Node.Metrics()
	rows := []admin.Metric{
		followMetric(b.Node),
		{
			Name:    "katakv_dropped_log_lines_total",
			Help:    "Log lines dropped because standard error was stalled or broken.",
			Counter: true, Value: float64(b.output.stderr.Dropped()),
		},
		{
			Name: "katakv_memory_setting_bytes",
			Help: "Configured memory limit.", Value: float64(b.config.MemoryBytes),
		},
		{
			Name:  "katakv_writes_refused",
			Help:  "1 while the disk is nearly full. Shards with no space on any replica reject writes.",
			Value: gauge(m.DiskNearlyFull),
		},
		{
			Name:  "katakv_archive_age_seconds",
			Help:  "Archive lag of the shards that the node leads.",
			Value: m.ArchiveAge.Seconds(),
		},
		{
			Name:    "katakv_archive_losses_total",
			Help:    "Times that archived objects were found missing.",
			Counter: true, Value: float64(b.ArchiveLosses()),
		},
		{
			Name:    "katakv_request_panics_total",
			Help:    "Requests that failed because of a bug. The log has the stack traces.",
			Counter: true, Value: float64(panics.Count()),
		},
		{
			Name:    "katakv_requests_refused_total",
			Help:    "Requests and pipelines rejected because of overload.",
			Counter: true, Value: float64(m.Refused),
		},
		{
			Name:  "katakv_delay_seconds",
			Help:  "Maximum scheduling delay in the last 10 to 20 s. Above 0.1 s, leases are lost.",
			Value: m.Delay.Seconds(),
		},
		{
			Name: "katakv_copied_bytes_total",
			Help: "Bytes of replicas that were sent to other nodes.", Counter: true, Value: float64(m.Copied),
		},
		{
			Name:    "katakv_audited_states_total",
			Help:    "Replica checksums computed for audits.",
			Counter: true, Value: float64(m.Audits.States),
		},
		{
			Name:    "katakv_audit_differences_total",
			Help:    "Audits led by this node that found a diverged replica.",
			Counter: true, Value: float64(m.Audits.Differences),
		},
		{
			Name:    "katakv_audits_undecided_total",
			Help:    "Audits led by this node in which no majority agreed.",
			Counter: true, Value: float64(m.Audits.Undecided),
		},
	}
	return slices.Concat(rows, transactionMetrics(&m.Transactions), engineMetrics(&m.Engine), databaseMetrics(&m),
		logMetrics(&m), coreMetrics(m.Times), b.trafficMetrics(), b.portMetrics(), replicaMetrics(m.Measured),
		peerMetrics(m), gapMetrics(m.Gaps))
}

// transactionMetrics returns the metrics of transactions over several slots.
func transactionMetrics(f *coordinator.Figures) []admin.Metric {
	return []admin.Metric{
		{
			Name:    "katakv_transactions_committed_total",
			Help:    "Cross-slot transactions committed by this node.",
			Counter: true, Value: float64(f.Committed),
		},
		{
			Name:    "katakv_transactions_repeated_total",
			Help:    "Retries of cross-slot transactions after a conflict or a leader change.",
			Counter: true, Value: float64(f.Repeated),
		},
		{
			Name:    "katakv_transactions_waited_total",
			Help:    "Cross-slot transactions that queued on this node for a key.",
			Counter: true, Value: float64(f.Waited),
		},
		{
			Name:  "katakv_transactions_unfinished",
			Help:  "Cross-slot transactions that still hold locks.",
			Value: float64(f.Unfinished),
		},
	}
}

// engineMetrics returns the metrics of the state engine.
func engineMetrics(m *engine.Metrics) []admin.Metric {
	return []admin.Metric{
		{
			Name: "katakv_state_disk_bytes",
			Help: "Bytes of the state engine's files.", Value: float64(m.DiskBytes),
		},
		{
			Name: "katakv_state_memtable_bytes",
			Help: "Bytes of the state engine's memtables.", Value: float64(m.MemTableBytes),
		},
		{
			Name: "katakv_state_cache_bytes",
			Help: "Bytes of the state engine's block cache.", Value: float64(m.CacheBytes),
		},
		{
			Name: "katakv_state_value_cache_bytes",
			Help: "Bytes of the state engine's cache of values.", Value: float64(m.ValueCacheBytes),
		},
		{
			Name: "katakv_state_table_map_bytes",
			Help: "Bytes that filters and indexes take from the cache of values.", Value: float64(m.TableMapBytes),
		},
		{
			Name:    "katakv_state_value_cache_hits_total",
			Help:    "Reads that found their value in the cache.",
			Counter: true, Value: float64(m.CacheHits),
		},
		{
			Name:    "katakv_state_value_cache_misses_total",
			Help:    "Reads that did not find their value in the cache.",
			Counter: true, Value: float64(m.CacheMisses),
		},
		{
			Name:    "katakv_state_direct_reads_total",
			Help:    "Blocks read with direct I/O, bypassing the page cache.",
			Counter: true, Value: float64(m.DirectReads),
		},
		{
			Name:    "katakv_state_flushes_total",
			Help:    "Memtables that the state engine has written to disk.",
			Counter: true, Value: float64(m.Flushes),
		},
		{
			Name: "katakv_state_compactions_total",
			Help: "Compactions of the state engine.", Counter: true, Value: float64(m.Compactions),
		},
		{
			Name:    "katakv_state_write_stalls_total",
			Help:    "Write stalls of the state engine.",
			Counter: true, Value: float64(m.WriteStalls),
		},
	}
}

// databaseMetrics returns the metrics of databases with a limit.
func databaseMetrics(m *node.Metrics) []admin.Metric {
	rows := []admin.Metric{{
		Name: "katakv_evicted_keys_total", Counter: true, Value: float64(m.Evicted),
		Help: "Keys that leaders here have evicted from databases with a limit.",
	}}
	for database, size := range m.Databases {
		if size.Keys == 0 && database > 0 {
			continue
		}
		labels := []string{"database", strconv.Itoa(database)}
		rows = append(rows,
			admin.Metric{
				Name: "katakv_database_bytes", Labels: labels, Value: float64(size.Bytes),
				Help: "Bytes of keys and values, in the shards led here, of databases with a limit.",
			},
			admin.Metric{
				Name: "katakv_database_keys", Labels: labels, Value: float64(size.Keys),
				Help: "Keys of databases with a limit, in the shards led here.",
			},
		)
	}
	return rows
}

// logMetrics returns the metrics of the Raft log. Nodes of earlier releases had one for each core, hence the label.
func logMetrics(m *node.Metrics) []admin.Metric {
	var rows []admin.Metric
	for i := range m.Logs {
		core, l := []string{"core", strconv.Itoa(i)}, &m.Logs[i]
		rows = append(rows,
			admin.Metric{
				Name: "katakv_log_disk_bytes",
				Help: "Bytes of the Raft log's segments.", Labels: core, Value: float64(l.DiskBytes),
			},
			admin.Metric{
				Name: "katakv_log_live_bytes",
				Help: "Bytes of the Raft log that are still needed.", Labels: core, Value: float64(l.LiveBytes),
			},
			admin.Metric{
				Name: "katakv_log_records_total",
				Help: "Updates written to the Raft log.", Counter: true, Labels: core, Value: float64(l.Records),
			},
			admin.Metric{
				Name: "katakv_log_batches_total",
				Help: "Batches written to the Raft log.", Counter: true, Labels: core, Value: float64(l.Batches),
			},
			admin.Metric{
				Name:    "katakv_log_syncs_total",
				Help:    "Syncs of the Raft log, each of which covers many updates.",
				Counter: true, Labels: core, Value: float64(l.Syncs),
			},
			admin.Metric{
				Name: "katakv_log_written_bytes_total",
				Help: "Bytes written to the Raft log.", Counter: true, Labels: core, Value: float64(l.WrittenBytes),
			},
			admin.Metric{
				Name:    "katakv_log_moved_bytes_total",
				Help:    "Bytes that the Raft log moved to free segments.",
				Counter: true, Labels: core, Value: float64(l.MovedBytes),
			},
			admin.Metric{
				Name: "katakv_log_write_seconds", Labels: core, Histogram: histogramOf(&m.Writes[i]),
				Help: "Raft log write latency, including fsync.",
			},
		)
	}
	return rows
}

// Traffic implements admin.Backend.
func (b *backend) Traffic() admin.Traffic {
	reads, writes := b.Node.Traffic()
	return admin.Traffic{Reads: *histogramOf(&reads), Writes: *histogramOf(&writes)}
}

func histogramOf(l *node.Latencies) *admin.Histogram {
	h := &admin.Histogram{Sum: l.Sum.Seconds(), Buckets: make(map[float64]uint64, len(l.Counts))}
	for class, count := range l.Counts {
		h.Count += count
		if class < len(l.Counts)-1 { // the last class has no upper limit
			h.Buckets[node.LatencyLimit(class).Seconds()] = h.Count
		}
	}
	return h
}

func (b *backend) trafficMetrics() []admin.Metric {
	t := b.Traffic()
	row := func(kind string, h *admin.Histogram) admin.Metric {
		return admin.Metric{
			Name: "katakv_operation_seconds", Labels: []string{"kind", kind}, Histogram: h,
			Help: "Latency of key operations of this node's clients, including forwarding.",
		}
	}
	return []admin.Metric{row("read", &t.Reads), row("write", &t.Writes)}
}

// replicaMetrics returns three series for each replica on this node. They end when the replica leaves the node.
func replicaMetrics(replicas []usage.Replica) []admin.Metric {
	rows := make([]admin.Metric, 0, 3*len(replicas))
	for i := range replicas {
		r := &replicas[i]
		shard := strconv.FormatUint(uint64(r.Shard), 10)
		answered := func(kind string, count uint64) admin.Metric {
			return admin.Metric{
				Name: "katakv_replica_operations_total",
				Help: "Operations that the node's replica has answered.", Counter: true,
				Labels: []string{"shard", shard, "kind", kind}, Value: float64(count),
			}
		}
		rows = append(rows, answered("read", r.Reads), answered("write", r.Writes), admin.Metric{
			Name: "katakv_replica_bytes", Help: "Bytes on disk of the node's replica, estimated.",
			Labels: []string{"shard", shard}, Value: float64(r.Bytes),
		})
	}
	return rows
}

// peerMetrics returns the traffic between this node and the others.
func peerMetrics(m node.Metrics) []admin.Metric {
	rows := []admin.Metric{{
		Name: "katakv_probes_sent_total",
		Help: "Liveness probes and probe replies sent.", Counter: true, Value: float64(m.Probes),
	}}
	for i := range m.Peers {
		p := &m.Peers[i]
		labels := []string{"peer", p.Node.String(), "class", p.Class.String()}
		rows = append(rows,
			admin.Metric{
				Name: "katakv_peer_connected",
				Help: "Whether a connection for sending to the peer is up.", Labels: labels, Value: gauge(p.Connected),
			},
			admin.Metric{
				Name: "katakv_peer_messages_sent_total",
				Help: "Messages written to the peer.", Counter: true, Labels: labels, Value: float64(p.Sent),
			},
			admin.Metric{
				Name: "katakv_peer_bytes_sent_total",
				Help: "Bytes written to the peer.", Counter: true, Labels: labels, Value: float64(p.SentBytes),
			},
			admin.Metric{
				Name:    "katakv_peer_messages_dropped_total",
				Help:    "Messages to the peer that were refused or lost; they are sent again.",
				Counter: true, Labels: labels, Value: float64(p.Dropped),
			},
			admin.Metric{
				Name: "katakv_peer_messages_received_total",
				Help: "Messages from the peer.", Counter: true, Labels: labels, Value: float64(p.Received),
			},
		)
	}
	return rows
}

// gapMetrics returns the times between answered probes of the other nodes.
func gapMetrics(peers []liveness.Gaps) []admin.Metric {
	var rows []admin.Metric
	for i := range peers {
		g := &peers[i]
		h := &admin.Histogram{Sum: g.Sum.Seconds(), Buckets: make(map[float64]uint64, len(liveness.GapLimits))}
		for class, limit := range liveness.GapLimits {
			h.Count += g.Counts[class]
			h.Buckets[limit.Seconds()] = h.Count
		}
		h.Count += g.Counts[len(liveness.GapLimits)]
		peer := []string{"peer", strconv.FormatUint(uint64(g.Node), 10)}
		rows = append(rows,
			admin.Metric{
				Name: "katakv_probe_gap_seconds", Labels: peer, Histogram: h,
				Help: "Time between acknowledged liveness probes. Usually under 0.05 s; above 0.14 s, leases are lost.",
			},
			admin.Metric{
				Name: "katakv_probe_gap_longest_seconds", Labels: peer, Value: g.Longest.Seconds(),
				Help: "The longest time of katakv_probe_gap_seconds since the start.",
			})
	}
	return rows
}

// gauge returns 1 if set, else 0.
func gauge(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

// followMetric says how far the cluster follows another one.
func followMetric(n *node.Node) admin.Metric {
	row := admin.Metric{
		Name: "katakv_follow_age_seconds", Value: -1,
		Help: "Replication lag of a standby cluster; -1 during the base copy.",
	}
	if age, _ := n.FollowAge(); age >= 0 {
		row.Value = age.Seconds()
	}
	return row
}
