package monitoring

import (
	"time"

	"github.com/katakv/katakv/internal/store/command"
)

// Metrics are the counters of a port since it was opened, or since CONFIG RESETSTAT.
type Metrics struct {
	// Connections are those open now. Accepted and Refused count all so far.
	Connections       int
	Accepted, Refused int64
	// ReceivedBytes and SentBytes count the bytes from and to clients.
	ReceivedBytes, SentBytes int64
	// Hits and Misses count the keys that GET and MGET found, or did not find.
	Hits, Misses int64
	// Errors counts error replies other than MOVED and NOSCRIPT, which clients handle by themselves.
	Errors int64
	// Commands has an entry for each command that clients have sent.
	Commands []CommandMetrics
}

// CommandMetrics are the counters of one command, such as "get" or "config|set".
type CommandMetrics struct {
	Name string
	// Calls counts executed commands, Failed those of them that returned an error, and Rejected the ones that were not
	// executed.
	Calls, Failed, Rejected int64
	// Waits counts how long clients waited while latency-tracking was on.
	Waits Waits
}

// Waits is a histogram of durations.
type Waits struct {
	Count uint64
	Sum   time.Duration
	// Within holds how many durations were less than each key. Count may exceed the largest value.
	Within map[time.Duration]uint64
}

// Bounds of the keys of [Waits.Within], each twice the one before: from a duration that no client notices to more than
// any sensible request timeout.
const (
	leastWaitMicros = 1 << 6
	mostWaitMicros  = 1 << 23
)

// Metrics returns a copy of the port's counters, for the Prometheus metrics among others. connections is the number of
// open connections, which the Recorder does not track. It reads only atomics, so it never blocks.
func (m *Recorder) Metrics(connections int) Metrics {
	stats := m.stats.Load()
	f := Metrics{
		Connections: connections, Accepted: stats.accepted.Load(), Refused: stats.refused.Load(),
		ReceivedBytes: stats.received.Load(), SentBytes: stats.sent.Load(),
		Hits: stats.hits.Load(), Misses: stats.misses.Load(), Errors: stats.unexpectedErrors.Load(),
	}
	stats.eachCommand(func(spec *command.Spec, of *commandStatistics) {
		row := CommandMetrics{
			Name: spec.FullName(), Calls: of.calls.Load(), Failed: of.failed.Load(), Rejected: of.rejected.Load(),
		}
		if l := of.latencies.Load(); l != nil {
			row.Waits = l.waits()
		}
		f.Commands = append(f.Commands, row)
	})
	return f
}

// waits converts the latency histogram into a coarser, cumulative one for Prometheus. It keeps only the bucket bounds
// that are powers of two, from leastWaitMicros to mostWaitMicros.
func (l *latencies) waits() Waits {
	w := Waits{Sum: time.Duration(l.sum.Load()), Within: make(map[time.Duration]uint64)}
	for i := range l.counts {
		w.Count += l.counts[i].Load()
		if limit := bucketLimit(i); limit&(limit-1) == 0 && limit >= leastWaitMicros && limit <= mostWaitMicros {
			w.Within[time.Duration(limit)*time.Microsecond] = w.Count
		}
	}
	return w
}
