package monitoring

import (
	"encoding/hex"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

func field(name string, value int64) InfoField { return InfoField{name, strconv.FormatInt(value, 10)} }

// zeros returns fields that are always zero in KataKV.
func zeros(names ...string) []InfoField {
	fields := make([]InfoField, len(names))
	for i, name := range names {
		fields[i] = InfoField{name, "0"}
	}
	return fields
}

// serverInfo returns the section Server of INFO: versions, process and uptime, under Redis's field names. The field os
// is inserted after redis_mode, where Redis has it, and is omitted if uname fails.
func (s *Info) serverInfo() []InfoField {
	now := s.Recorder.now()
	uptime := int64(now.Sub(s.started).Seconds())
	fields := []InfoField{
		{"redis_version", s.RedisVersion},
		{"katakv_version", s.Version},
		{"redis_mode", s.Mode},
		field("arch_bits", strconv.IntSize),
		field("process_id", int64(unix.Getpid())),
		{"run_id", hex.EncodeToString(s.runID[:])},
		field("tcp_port", int64(s.TCPPort)),
		field("server_time_usec", now.UnixMicro()),
		field("uptime_in_seconds", uptime),
		field("uptime_in_days", uptime/int64((24*time.Hour).Seconds())),
	}
	var name unix.Utsname
	if unix.Uname(&name) == nil {
		system := unix.ByteSliceToString(name.Sysname[:]) + " " + unix.ByteSliceToString(name.Release[:]) + " " +
			unix.ByteSliceToString(name.Machine[:])
		fields = slices.Insert(fields, 3, InfoField{"os", system})
	}
	return fields
}

// clientsInfo returns the section Clients of INFO: the port's connections, the blocked ones, and their buffered bytes.
func (s *Info) clientsInfo() []InfoField {
	n := s.Port.ClientCounts()
	return append([]InfoField{
		field("connected_clients", int64(n.Connected)),
		field("maxclients", s.MaxConnections.Load()),
		field("blocked_clients", int64(n.Blocked)),
		field("total_blocking_keys", int64(n.BlockingKeys)),
		field("unfinished_input_bytes", int64(n.InputBytes)),
		field("large_reply_bytes", int64(n.ReplyBytes)),
		field("tracking_clients", int64(s.Backend.Tracking().Clients())),
	}, zeros("clients_in_timeout_table")...)
}

// persistenceInfo returns the section Persistence of INFO, for tools that monitor Redis. A node without snapshots syncs
// every write to the Raft log, so its values describe a healthy Redis with an AOF.
func (s *Info) persistenceInfo() []InfoField {
	if s.Savers != nil {
		return append(zeros("loading", "async_loading"), snapshotInfo(s.Savers)...)
	}
	return []InfoField{
		{"loading", "0"},
		{"async_loading", "0"},
		{"rdb_changes_since_last_save", "0"}, // every acknowledged write is on disk
		{"rdb_bgsave_in_progress", "0"},
		field("rdb_last_save_time", s.started.Unix()), // as in a Redis that has never saved
		{"aof_enabled", "1"},
		{"aof_rewrite_in_progress", "0"},
		{"aof_last_write_status", "ok"},  // a node whose log cannot be written stops
		{"rdb_last_bgsave_status", "ok"}, // nothing that could fail
		{"aof_last_bgrewrite_status", "ok"},
		{"aof_rewrite_scheduled", "0"},
	}
}

// statsInfo returns the section Stats of INFO: the port's counters since its start or CONFIG RESETSTAT, and the node's
// current pub/sub and tracking numbers. Fields of Redis that the port does not count are reported as zero, because
// monitoring tools expect them.
func (s *Info) statsInfo() []InfoField {
	stats := s.Recorder.stats.Load()
	errors := int64(0)
	for _, n := range stats.errors.snapshot() {
		errors += n
	}
	commands := int64(0)
	stats.eachCommand(func(_ *command.Spec, of *commandStatistics) { commands += of.calls.Load() })
	tracked, hub := s.Backend.Tracking().Statistics(), s.Backend.Channels()
	return append([]InfoField{
		field("total_connections_received", stats.accepted.Load()),
		field("total_commands_processed", commands),
		field("instantaneous_ops_per_sec", stats.rate.lastSecond(s.Recorder.now())),
		field("total_net_input_bytes", stats.received.Load()),
		field("total_net_output_bytes", stats.sent.Load()),
		field("total_reads_processed", stats.reads.Load()),
		field("total_writes_processed", stats.writes.Load()),
		field("rejected_connections", stats.refused.Load()),
		field("client_output_buffer_limit_disconnections", stats.overOutputLimit.Load()),
		field("pubsub_channels", int64(hub.Number(channels.Channel))),
		field("pubsub_patterns", int64(hub.Number(channels.Pattern))),
		field("pubsubshard_channels", int64(hub.Number(channels.ShardChannel))),
		field("keyspace_hits", stats.hits.Load()),
		field("keyspace_misses", stats.misses.Load()),
		field("total_error_replies", errors),
		field("acl_access_denied_auth", stats.deniedAuth.Load()),
		field("acl_access_denied_cmd", stats.deniedCommand.Load()),
		field("acl_access_denied_key", stats.deniedKey.Load()),
		field("acl_access_denied_channel", stats.deniedChannel.Load()),
		field("tracking_total_keys", int64(tracked.Keys)),
		field("tracking_total_items", int64(tracked.Items)),
		field("tracking_total_prefixes", int64(tracked.Prefixes)),
	}, zeros("evicted_keys", "evicted_clients", "latest_fork_usec", "total_forks", "expired_stale_perc",
		"expired_time_cap_reached_count", "migrate_cached_sockets", "sync_full", "sync_partial_ok", "sync_partial_err",
		"slave_expires_tracked_keys", "unexpected_error_replies")...)
}

// commandStats returns the section Commandstats of INFO, with a line for each command that clients have sent.
func (s *Info) commandStats() (fields []InfoField) {
	s.Recorder.stats.Load().eachCommand(func(spec *command.Spec, of *commandStatistics) {
		calls, us := of.calls.Load(), of.time.Load()/int64(time.Microsecond)
		fields = append(fields, InfoField{"cmdstat_" + spec.FullName(), fmt.Sprintf(
			"calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			calls, us, float64(us)/float64(max(calls, 1)), of.rejected.Load(), of.failed.Load())})
	})
	return fields
}

// latencyStats returns the section Latencystats of INFO: the configured latency percentiles of each command that has a
// histogram. The values are whole microseconds, with ".000" appended to match Redis's format.
func (s *Info) latencyStats() (fields []InfoField) {
	percentiles := *s.Recorder.Percentiles.Load()
	s.Recorder.stats.Load().eachCommand(func(spec *command.Spec, of *commandStatistics) {
		l := of.latencies.Load()
		if l == nil || len(percentiles) == 0 {
			return
		}
		words := make([]string, len(percentiles))
		for i, p := range percentiles {
			words[i] = fmt.Sprintf("p%s=%d.000", FormatPercent(p), l.percentile(p))
		}
		fields = append(fields, InfoField{"latency_percentiles_usec_" + spec.FullName(), strings.Join(words, ",")})
	})
	return fields
}

// errorStats returns the section Errorstats of INFO: the number of error replies for each prefix, such as WRONGTYPE.
func (s *Info) errorStats() (fields []InfoField) {
	counts := s.Recorder.stats.Load().errors.snapshot()
	for _, prefix := range slices.Sorted(maps.Keys(counts)) {
		fields = append(fields, InfoField{"errorstat_" + prefix, fmt.Sprintf("count=%d", counts[prefix])})
	}
	return fields
}

// cpuInfo returns the section CPU of INFO: the system and user CPU time of the node's process and of its child
// processes, in seconds.
func cpuInfo() (fields []InfoField) {
	for _, of := range []struct {
		who    int
		suffix string
	}{{unix.RUSAGE_SELF, ""}, {unix.RUSAGE_CHILDREN, "_children"}} {
		var usage unix.Rusage
		if unix.Getrusage(of.who, &usage) != nil {
			continue
		}
		seconds := func(t unix.Timeval) string { return fmt.Sprintf("%d.%06d", t.Sec, t.Usec) }
		fields = append(fields,
			InfoField{"used_cpu_sys" + of.suffix, seconds(usage.Stime)},
			InfoField{"used_cpu_user" + of.suffix, seconds(usage.Utime)})
	}
	return fields
}

// keyspaceInfo returns the section Keyspace of INFO, with a line for each database that has keys.
func keyspaceInfo(count activity.Count) (fields []InfoField) {
	for db, t := range count.Databases {
		if t.Keys > 0 {
			fields = append(fields, InfoField{fmt.Sprintf("db%d", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%.0f",
				t.Keys, t.Expires, max(t.TTL, 0)/float64(max(t.Expires, 1)))})
		}
	}
	return fields
}

// memoryInfo returns the section Memory of INFO, which maps the memory of the Go process to Redis's field names. Sizes
// that are unknown on this system are omitted. maxmemory and its policy are not about the process: they are the size
// limit of the port's default database.
func (s *Info) memoryInfo() []InfoField {
	m := s.Recorder.readMemory()
	used := s.usedMemory(m.used)
	var fields []InfoField
	for _, f := range []struct {
		name  string
		bytes int64
	}{
		{"used_memory", used},
		{"used_memory_rss", m.resident},
		{"used_memory_peak", max(m.peak, m.used, used)},
		{"total_system_memory", m.machine},
	} {
		if f.bytes > 0 {
			fields = append(fields, field(f.name, f.bytes), InfoField{f.name + "_human", human(f.bytes)})
		}
	}
	fields = append(fields, InfoField{
		"used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*float64(used)/float64(max(m.peak, m.used, used))),
	})
	limit := placement.DatabaseLimit{}
	if t := s.Backend.Topology(); t.Map != nil {
		limit = t.Map.Settings.Limits.Of(s.Port.DefaultDatabase(t.Map))
	}
	fields = append(fields, field("maxmemory", limit.MaxBytes), InfoField{"maxmemory_human", human(limit.MaxBytes)},
		InfoField{"maxmemory_policy", limit.Eviction.String()},
		field("mem_clients_normal", s.Port.ClientBytes()), InfoField{"mem_allocator", runtime.Version()})
	if m.resident > 0 {
		fields = append(fields,
			InfoField{"mem_fragmentation_ratio", fmt.Sprintf("%.2f", float64(m.resident)/float64(m.used))})
	}
	return append(fields, zeros("active_defrag_running", "lazyfree_pending_objects")...)
}

// usedMemory returns the value of used_memory in INFO, which is normally the memory of the process. Monitoring tools
// divide it by maxmemory to see how full a cache is. So if one size limit covers all databases, it returns the size of
// the data that counts toward that limit instead, once that size is known.
func (s *Info) usedMemory(process int64) int64 {
	m := s.Backend.Topology().Map
	if s.LimitedBytes == nil || m == nil || m.Settings.Limits[placement.AllDatabases].MaxBytes == 0 {
		return process
	}
	if bytes, counted := s.LimitedBytes(); counted {
		return max(bytes, 1) // a zero would omit the field
	}
	return process
}

func (s *Info) clusterModeInfo() []InfoField {
	if s.Clustered {
		return []InfoField{{"cluster_enabled", "1"}}
	}
	return zeros("cluster_enabled")
}

// FormatPercent formats a percentile as INFO and CONFIG GET show it.
func FormatPercent(p float64) string { return strconv.FormatFloat(p, 'f', -1, 64) }
