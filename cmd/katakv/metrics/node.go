package metrics

import (
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/logqueue"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/node/queries"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/store/engine"
)

// Source has the components of a process that report metrics.
type Source struct {
	Node        *node.Node
	Redis       map[string]*server.Server // by the value of the label "port"
	Log         *logqueue.Writer
	MemoryBytes int64 // the setting
}

// Metrics returns the current value of every Prometheus series of the node and its Redis ports, for a scrape of
// /metrics.
func (s *Source) Metrics() []admin.Metric {
	m := s.Node.Metrics()
	lag := -1.0
	if age, _ := s.Node.Standby.FollowAge(); age >= 0 {
		lag = age.Seconds()
	}
	rows := []admin.Metric{
		gauge("katakv_follow_age_seconds", "Replication lag of a standby cluster; -1 during the base copy.", lag),
		counter("katakv_dropped_log_lines_total",
			"Log lines dropped because standard error was stalled or broken.", s.Log.Dropped()),
		gauge("katakv_memory_setting_bytes", "Configured memory limit.", s.MemoryBytes),
		gauge("katakv_spool_bytes",
			"Memory and temporary disk space of large replies that wait for clients.", s.Node.Spool.Bytes()),
		gauge("katakv_writes_refused",
			"1 while the disk is nearly full. Shards without space on most replicas only delete.",
			oneIf(m.DiskNearlyFull)),
		gauge("katakv_archive_age_seconds",
			"Archive lag of the shards that the node leads.", m.ArchiveAge.Seconds()),
		counter("katakv_archive_losses_total",
			"Times that archived objects were found missing.", s.Node.Archive.Losses()),
		counter("katakv_request_panics_total",
			"Requests that failed because of a bug. The log has the stack traces.", panics.Count()),
		counter("katakv_requests_refused_total",
			"Requests and pipelines rejected because of overload.", m.Refused),
		gauge("katakv_delay_seconds",
			"Maximum scheduling delay in the last 10 to 20 s. Above 0.1 s, leases are lost.", m.Delay.Seconds()),
		counter("katakv_copied_bytes_total", "Bytes of replicas that were sent to other nodes.", m.Copied),
		gauge("katakv_retained_log_bytes", "Log entries on disk for replicas that are behind.", m.Retained),
		counter("katakv_audited_states_total", "Replica checksums computed for audits.", m.Audits.States),
		counter("katakv_audit_differences_total",
			"Audits led by this node that found a diverged replica.", m.Audits.Differences),
		counter("katakv_audits_undecided_total",
			"Audits led by this node in which no majority agreed.", m.Audits.Undecided),
		gauge("katakv_write_pressure", "Back pressure from the state engines: 0 is none, and at 1 they would stall.",
			float64(m.WritePressure)/float64(engine.MaxPressure)),
		counter("katakv_write_delay_seconds_total",
			"Time for which back pressure has delayed writes, summed over all clients.", m.WriteDelay.Seconds()),
	}
	for command, count := range s.Node.Refusals.Counts() {
		rows = append(rows, counter("katakv_limit_refusals_total",
			"Requests refused and connections closed at a limit. The log has the remedy.", count, "command", command))
	}
	return slices.Concat(rows, transactionMetrics(&m.Transactions), engineMetrics(&m.Engine), databaseMetrics(&m),
		logMetrics(&m), coreMetrics(m.Times), trafficMetrics(s.Traffic()), portMetrics(s.Redis),
		replicaMetrics(m.Measured), peerMetrics(m), gapMetrics(m.Gaps), searchMetrics(s.Node.Search.Metrics()))
}

// searchMetrics returns the Prometheus series of the search indexes on this node.
func searchMetrics(m queries.Metrics) []admin.Metric {
	return []admin.Metric{
		gauge("katakv_search_indexes", "Search indexes that the node maintains.", m.Indexes),
		gauge("katakv_search_indexes_building", "Search indexes that the node is still building.", m.Building),
		gauge("katakv_search_documents", "Documents in the indexes of the node's replicas.", m.Documents),
		gauge("katakv_search_index_bytes", "Bytes of the indexes of the node's replicas.", m.Bytes),
		gauge("katakv_search_backlog", "Writes that wait to be indexed, in units of one small document.", m.Backlog),
		counter("katakv_search_index_copies_total",
			"Indexes of one replica that were copied from another node.", m.Copies),
		counter("katakv_search_index_rebuilds_total",
			"Existing indexes of one replica that were rebuilt because no node could provide a copy.", m.Rebuilds),
		counter("katakv_search_indexes_damaged_total", "Indexes of one replica that were found damaged.", m.Damaged),
	}
}

// transactionMetrics returns the Prometheus series of the cross-slot transactions that this node coordinates.
func transactionMetrics(f *coordinator.Stats) []admin.Metric {
	return []admin.Metric{
		counter("katakv_transactions_committed_total",
			"Cross-slot transactions committed by this node.", f.Committed),
		counter("katakv_transactions_repeated_total",
			"Retries of cross-slot transactions after a conflict or a leader change.", f.Repeated),
		counter("katakv_transactions_waited_total",
			"Cross-slot transactions that queued on this node for a key.", f.Waited),
		gauge("katakv_transactions_unfinished", "Cross-slot transactions that still hold locks.", f.Unfinished),
	}
}

// engineMetrics returns the metrics of the state engine.
func engineMetrics(m *engine.Metrics) []admin.Metric {
	return []admin.Metric{
		gauge("katakv_state_disk_bytes", "Bytes of the state engine's files.", m.DiskBytes),
		gauge("katakv_state_memtable_bytes", "Bytes of the state engine's memtables.", m.MemTableBytes),
		gauge("katakv_state_cache_bytes", "Bytes of the state engine's block cache.", m.CacheBytes),
		gauge("katakv_state_value_cache_bytes", "Bytes of the state engine's cache of values.", m.ValueCacheBytes),
		gauge("katakv_state_table_map_bytes",
			"Bytes that filters and indexes take from the cache of values.", m.TableMapBytes),
		counter("katakv_state_value_cache_hits_total", "Reads that found their value in the cache.", m.CacheHits),
		counter("katakv_state_value_cache_misses_total",
			"Reads that did not find their value in the cache.", m.CacheMisses),
		counter("katakv_state_direct_reads_total",
			"Blocks read with direct I/O, bypassing the page cache.", m.DirectReads),
		counter("katakv_state_compaction_read_bytes_total",
			"Bytes that compactions have read from tables.", m.CompactionReadBytes),
		counter("katakv_state_disk_reads_total", "Reads of blocks that have waited for the disk.", m.DiskWaits),
		counter("katakv_state_core_disk_reads_total",
			"Reads that have held up a core, and all its clients, for the disk. An upper bound.", m.UrgentWaits),
		gauge("katakv_state_level0_layers",
			"Overlapping layers of files that wait for a compaction. A scan reads each of them.", m.Layers),
		counter("katakv_state_flushes_total", "Memtables that the state engine has written to disk.", m.Flushes),
		counter("katakv_state_compactions_total", "Compactions of the state engine.", m.Compactions),
		counter("katakv_state_write_stalls_total", "Write stalls of the state engine.", m.WriteStalls),
	}
}

// databaseMetrics returns the Prometheus series for evictions, and for the sizes of databases, which leaders count only
// under a size limit. Empty databases other than database 0 get no series.
func databaseMetrics(m *node.Metrics) []admin.Metric {
	rows := []admin.Metric{counter("katakv_evicted_keys_total",
		"Keys that leaders here have evicted from databases with a limit.", m.Evicted)}
	for database, size := range m.Databases {
		if size.Keys == 0 && database > 0 {
			continue
		}
		labels := []string{"database", strconv.Itoa(database)}
		rows = append(rows,
			gauge("katakv_database_bytes",
				"Bytes of keys and values, in the shards led here, of databases with a limit.", size.Bytes, labels...),
			gauge("katakv_database_keys",
				"Keys of databases with a limit, in the shards led here.", size.Keys, labels...),
		)
	}
	return rows
}

// logMetrics returns the Prometheus series of the Raft log. A node has one log, but earlier releases had one for each
// core, so the series keep the label "core".
func logMetrics(m *node.Metrics) []admin.Metric {
	var rows []admin.Metric
	for i := range m.Logs {
		core, l := []string{"core", strconv.Itoa(i)}, &m.Logs[i]
		rows = append(rows,
			gauge("katakv_log_disk_bytes", "Bytes of the Raft log's segments.", l.DiskBytes, core...),
			gauge("katakv_log_live_bytes", "Bytes of the Raft log that are still needed.", l.LiveBytes, core...),
			counter("katakv_log_records_total", "Updates written to the Raft log.", l.Records, core...),
			counter("katakv_log_batches_total", "Batches written to the Raft log.", l.Batches, core...),
			counter("katakv_log_syncs_total",
				"Syncs of the Raft log, each of which covers many updates.", l.Syncs, core...),
			counter("katakv_log_written_bytes_total", "Bytes written to the Raft log.", l.WrittenBytes, core...),
			counter("katakv_log_moved_bytes_total",
				"Bytes that the Raft log moved to free segments.", l.MovedBytes, core...),
			histogram("katakv_log_write_seconds",
				"Raft log write latency, including fsync.", histogramOf(&m.Writes[i]), core...),
		)
	}
	return rows
}

// Traffic returns the latencies of the operations of this node's clients.
func (s *Source) Traffic() admin.Traffic {
	reads, writes := s.Node.Traffic()
	return admin.Traffic{Reads: *histogramOf(&reads), Writes: *histogramOf(&writes)}
}

func trafficMetrics(t admin.Traffic) []admin.Metric {
	row := func(kind string, h *admin.Histogram) admin.Metric {
		return histogram("katakv_operation_seconds",
			"Latency of key operations of this node's clients, including forwarding.", h, "kind", kind)
	}
	return []admin.Metric{row("read", &t.Reads), row("write", &t.Writes)}
}

// replicaMetrics returns three Prometheus series for each replica on this node: reads, writes and size. A replica that
// has left the node is no longer reported.
func replicaMetrics(replicas []usage.Replica) []admin.Metric {
	rows := make([]admin.Metric, 0, 3*len(replicas))
	for i := range replicas {
		r := &replicas[i]
		shard := strconv.FormatUint(uint64(r.Shard), 10)
		answered := func(kind string, count uint64) admin.Metric {
			return counter("katakv_replica_operations_total",
				"Operations that the node's replica has answered.", count, "shard", shard, "kind", kind)
		}
		rows = append(rows, answered("read", r.Reads), answered("write", r.Writes),
			gauge("katakv_replica_bytes", "Bytes on disk of the node's replica, estimated.", r.Bytes, "shard", shard))
	}
	return rows
}

// peerMetrics returns the Prometheus series for the traffic between this node and the others, by peer and message
// class.
func peerMetrics(m node.Metrics) []admin.Metric {
	rows := []admin.Metric{counter("katakv_probes_sent_total", "Liveness probes and probe replies sent.", m.Probes)}
	for i := range m.Peers {
		p := &m.Peers[i]
		labels := []string{"peer", p.Node.String(), "class", p.Class.String()}
		rows = append(rows,
			gauge("katakv_peer_connected",
				"Whether a connection for sending to the peer is up.", oneIf(p.Connected), labels...),
			counter("katakv_peer_messages_sent_total", "Messages written to the peer.", p.Sent, labels...),
			counter("katakv_peer_bytes_sent_total", "Bytes written to the peer.", p.SentBytes, labels...),
			counter("katakv_peer_messages_dropped_total",
				"Messages to the peer that were refused or lost; they are sent again.", p.Dropped, labels...),
			counter("katakv_peer_messages_received_total", "Messages from the peer.", p.Received, labels...),
		)
	}
	return rows
}

// gapMetrics returns, for each peer, a Prometheus histogram of the time between its replies to liveness probes, and the
// longest such gap. Long gaps show why leaders lose their leases.
func gapMetrics(peers []liveness.Gaps) []admin.Metric {
	var rows []admin.Metric
	for i := range peers {
		g := &peers[i]
		h := &admin.Histogram{Sum: g.Sum.Seconds(), Buckets: make(map[float64]uint64, len(liveness.GapLimits))}
		// Prometheus buckets are cumulative. The last count is of gaps above all limits, and adds only to the total.
		for class, limit := range liveness.GapLimits {
			h.Count += g.Counts[class]
			h.Buckets[limit.Seconds()] = h.Count
		}
		h.Count += g.Counts[len(liveness.GapLimits)]
		peer := []string{"peer", strconv.FormatUint(uint64(g.Node), 10)}
		rows = append(rows,
			histogram("katakv_probe_gap_seconds",
				"Time between acknowledged liveness probes. Usually under 0.05 s; above 0.14 s, leases are lost.",
				h, peer...),
			gauge("katakv_probe_gap_longest_seconds",
				"The longest time of katakv_probe_gap_seconds since the start.", g.Longest.Seconds(), peer...))
	}
	return rows
}

// coreMetrics returns two Prometheus histograms for each core: how long requests queue before a pass of its event loop,
// and how long a pass takes.
func coreMetrics(cores []node.CoreTimes) []admin.Metric {
	var rows []admin.Metric
	for i := range cores {
		core := []string{"core", strconv.Itoa(i)}
		rows = append(rows,
			histogram("katakv_core_queue_seconds",
				"Queueing delay before an iteration of a core's event loop.", histogramOf(&cores[i].Queue), core...),
			histogram("katakv_core_pass_seconds",
				"Duration of one iteration of a core's event loop.", histogramOf(&cores[i].Pass), core...))
	}
	return rows
}
