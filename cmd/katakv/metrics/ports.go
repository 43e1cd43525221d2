package metrics

import (
	"maps"
	"slices"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/monitoring"
)

// portMetrics returns the connections, traffic and commands of each Redis port.
func portMetrics(redis map[string]*server.Server) []admin.Metric {
	var rows []admin.Metric
	for _, name := range slices.Sorted(maps.Keys(redis)) {
		f, port := redis[name].Metrics(), []string{"port", name}
		rows = append(rows,
			gauge("katakv_connections", "Open connections of Redis clients.", f.Connections, port...),
			counter("katakv_connections_accepted_total",
				"Redis connections accepted.", f.Accepted, port...),
			counter("katakv_connections_refused_total",
				"Redis connections rejected at the connection limit.", f.Refused, port...),
			counter("katakv_received_bytes_total", "Bytes that Redis clients have sent.", f.ReceivedBytes, port...),
			counter("katakv_sent_bytes_total", "Bytes that were sent to Redis clients.", f.SentBytes, port...),
			counter("katakv_key_hits_total", "Keys that GET and MGET have found.", f.Hits, port...),
			counter("katakv_key_misses_total", "Keys that GET and MGET have not found.", f.Misses, port...),
		)
		for i := range f.Commands {
			rows = append(rows, commandMetrics(name, &f.Commands[i])...)
		}
	}
	return rows
}

// commandMetrics returns the metrics of one command that clients of a port have sent.
func commandMetrics(port string, c *monitoring.CommandMetrics) []admin.Metric {
	labels := []string{"port", port, "command", c.Name}
	waits := &admin.Histogram{
		Count: c.Waits.Count, Sum: c.Waits.Sum.Seconds(),
		Buckets: make(map[float64]uint64, len(c.Waits.Within)),
	}
	for limit, count := range c.Waits.Within {
		waits.Buckets[limit.Seconds()] = count
	}
	rows := []admin.Metric{
		counter("katakv_command_calls_total", "Redis commands executed.", c.Calls, labels...),
		counter("katakv_command_failures_total", "Executed commands that returned an error.", c.Failed, labels...),
		counter("katakv_command_rejections_total",
			"Commands rejected before execution, or redirected (MOVED).", c.Rejected, labels...),
	}
	if len(waits.Buckets) == 0 { // latency-tracking was off, or nothing was executed
		return rows
	}
	return append(rows, histogram("katakv_command_seconds",
		"Command latency, if latency-tracking is on. Pipelined commands report that of their batch.",
		waits, labels...))
}
