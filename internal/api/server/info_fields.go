package server

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/store/command"
)

// newRunID returns 40 hexadecimal digits, as Redis does.
func newRunID() string {
	id := make([]byte, 20)
	_, _ = rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

func field(name string, value int64) InfoField { return InfoField{name, strconv.FormatInt(value, 10)} }

// zeros returns fields that are always zero in KataKV.
func zeros(names ...string) []InfoField {
	fields := make([]InfoField, len(names))
	for i, name := range names {
		fields[i] = InfoField{name, "0"}
	}
	return fields
}

func (s *Server) serverInfo() []InfoField {
	now := s.config.Now()
	uptime := int64(now.Sub(s.started).Seconds())
	fields := []InfoField{
		{"redis_version", RedisVersion},
		{"katakv_version", s.config.Version},
		{"redis_mode", s.modeName()},
		field("arch_bits", strconv.IntSize),
		field("process_id", int64(unix.Getpid())),
		{"run_id", s.runID},
		field("tcp_port", int64(s.port())),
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

func (s *Server) clientsInfo() []InfoField {
	return append([]InfoField{
		field("connected_clients", int64(s.Connections())),
		field("maxclients", int64(s.config.MaxConnections)),
		field("blocked_clients", s.blocked.Load()),
		field("total_blocking_keys", int64(s.blockingKeys())),
		field("unfinished_input_bytes", int64(s.input.used())),
		field("large_reply_bytes", int64(s.unread.used())),
		field("tracking_clients", int64(s.config.Backend.Tracking().Clients())),
	}, zeros("clients_in_timeout_table")...)
}

func (s *Server) persistenceInfo() []InfoField {
	return []InfoField{
		{"loading", "0"},
		{"async_loading", "0"},
		{"rdb_changes_since_last_save", "0"}, // every acknowledged write is on disk
		{"rdb_bgsave_in_progress", "0"},
		field("rdb_last_save_time", s.config.Now().Unix()),
		{"aof_enabled", "1"},
		{"aof_rewrite_in_progress", "0"},
		{"aof_last_write_status", "ok"},  // a node whose log cannot be written stops
		{"rdb_last_bgsave_status", "ok"}, // nothing that could fail
		{"aof_last_bgrewrite_status", "ok"},
		{"aof_rewrite_scheduled", "0"},
	}
}

func (s *Server) statsInfo() []InfoField {
	stats := s.stats.Load()
	errors := int64(0)
	stats.errors.Lock()
	for _, n := range stats.errors.counts {
		errors += n
	}
	stats.errors.Unlock()
	commands := int64(0)
	stats.eachCommand(func(_ *command.Spec, of *commandStatistics) { commands += of.calls.Load() })
	tracked, hub := s.config.Backend.Tracking().Statistics(), s.config.Backend.Channels()
	return append([]InfoField{
		field("total_connections_received", stats.accepted.Load()),
		field("total_commands_processed", commands),
		field("instantaneous_ops_per_sec", stats.rate.lastSecond(s.config.Now())),
		field("total_net_input_bytes", stats.received.Load()),
		field("total_net_output_bytes", stats.sent.Load()),
		field("rejected_connections", stats.refused.Load()),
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

func (s *Server) clusterModeInfo() []InfoField {
	return []InfoField{field("cluster_enabled", int64(bit(s.clustered())))}
}

func bit(set bool) int {
	if set {
		return 1
	}
	return 0
}

// eachCommand calls f for every command that clients have sent since the statistics began, in the order of the table.
func (s *statistics) eachCommand(f func(*command.Spec, *commandStatistics)) {
	for _, spec := range command.All() {
		for _, spec := range append([]*command.Spec{spec}, spec.Subcommands...) {
			if of := s.commands[spec]; of.calls.Load()+of.rejected.Load() > 0 {
				f(spec, of)
			}
		}
	}
}

func (s *Server) commandStats() (fields []InfoField) {
	s.stats.Load().eachCommand(func(spec *command.Spec, of *commandStatistics) {
		calls, us := of.calls.Load(), of.time.Load()/int64(time.Microsecond)
		fields = append(fields, InfoField{"cmdstat_" + spec.FullName(), fmt.Sprintf(
			"calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			calls, us, float64(us)/float64(max(calls, 1)), of.rejected.Load(), of.failed.Load())})
	})
	return fields
}

func (s *Server) latencyStats() (fields []InfoField) {
	percentiles := *s.tuning.percentiles.Load()
	s.stats.Load().eachCommand(func(spec *command.Spec, of *commandStatistics) {
		l := of.latencies.Load()
		if l == nil || len(percentiles) == 0 {
			return
		}
		words := make([]string, len(percentiles))
		for i, p := range percentiles {
			words[i] = fmt.Sprintf("p%s=%d.000", formatPercent(p), l.percentile(p))
		}
		fields = append(fields, InfoField{"latency_percentiles_usec_" + spec.FullName(), strings.Join(words, ",")})
	})
	return fields
}

func (s *Server) errorStats() (fields []InfoField) {
	errors := &s.stats.Load().errors
	errors.Lock()
	defer errors.Unlock()
	for _, word := range slices.Sorted(maps.Keys(errors.counts)) {
		fields = append(fields, InfoField{"errorstat_" + word, fmt.Sprintf("count=%d", errors.counts[word])})
	}
	return fields
}

// processorInfo returns the CPU time that the node's process has used.
func processorInfo() (fields []InfoField) {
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

// allocator names the memory allocator: that of the Go runtime.
func allocator() string { return runtime.Version() }
