package main

import (
	"maps"
	"slices"
	"strconv"

	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node"
)

// coreMetrics returns how long requests wait and take in the node's cores.
func coreMetrics(cores []node.CoreTimes) []admin.Metric {
	var rows []admin.Metric
	for i := range cores {
		core := []string{"core", strconv.Itoa(i)}
		rows = append(rows,
			admin.Metric{
				Name: "katakv_core_queue_seconds", Labels: core, Histogram: histogramOf(&cores[i].Queue),
				Help: "Queueing delay before an iteration of a core's event loop.",
			},
			admin.Metric{
				Name: "katakv_core_pass_seconds", Labels: core, Histogram: histogramOf(&cores[i].Pass),
				Help: "Duration of one iteration of a core's event loop.",
			})
	}
	return rows
}

// portMetrics returns the connections, traffic and commands of each Redis port.
func (b *backend) portMetrics() []admin.Metric {
	var rows []admin.Metric
	for _, name := range slices.Sorted(maps.Keys(b.redis)) {
		f, port := b.redis[name].Figures(), []string{"port", name}
		counter := func(name, help string, value int64) admin.Metric {
			return admin.Metric{Name: name, Help: help, Counter: true, Labels: port, Value: float64(value)}
		}
		rows = append(rows,
			admin.Metric{
				Name: "katakv_connections",
				Help: "Open connections of Redis clients.", Labels: port, Value: float64(f.Connections),
			},
			counter("katakv_connections_accepted_total",
				"Redis connections accepted.", f.Accepted),
			counter("katakv_connections_refused_total",
				"Redis connections rejected at the connection limit.", f.Refused),
			counter("katakv_received_bytes_total", "Bytes that Redis clients have sent.", f.ReceivedBytes),
			counter("katakv_sent_bytes_total", "Bytes that were sent to Redis clients.", f.SentBytes),
			counter("katakv_key_hits_total", "Keys that GET and MGET have found.", f.Hits),
			counter("katakv_key_misses_total", "Keys that GET and MGET have not found.", f.Misses),
		)
		for i := range f.Commands {
			rows = append(rows, commandMetrics(name, &f.Commands[i])...)
		}
	}
	return rows
}

// commandMetrics returns the metrics of one command that clients of a port have sent.
func commandMetrics(port string, c *server.CommandFigures) []admin.Metric {
	labels := []string{"port", port, "command", c.Name}
	counter := func(name, help string, value int64) admin.Metric {
		return admin.Metric{Name: name, Help: help, Counter: true, Labels: labels, Value: float64(value)}
	}
	waits := &admin.Histogram{
		Count: c.Waits.Count, Sum: c.Waits.Sum.Seconds(),
		Buckets: make(map[float64]uint64, len(c.Waits.Within)),
	}
	for limit, count := range c.Waits.Within {
		waits.Buckets[limit.Seconds()] = count
	}
	rows := []admin.Metric{
		counter("katakv_command_calls_total", "Redis commands executed.", c.Calls),
		counter("katakv_command_failures_total", "Executed commands that returned an error.", c.Failed),
		counter("katakv_command_rejections_total",
			"Commands rejected before execution, or redirected (MOVED).", c.Rejected),
	}
	if len(waits.Buckets) == 0 { // latency-tracking was off, or nothing was executed
		return rows
	}
	return append(rows, admin.Metric{
		Name: "katakv_command_seconds", Labels: labels, Histogram: waits,
		Help: "Command latency, if latency-tracking is on. Pipelined commands report that of their batch.",
	})
}
