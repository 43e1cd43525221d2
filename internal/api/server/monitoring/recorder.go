package monitoring

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/server/control"
)

// Recorder collects the statistics and logs of one port. CONFIG SET changes its exported fields.
type Recorder struct {
	Logs         [logKinds]CommandLog
	SpikeMillis  atomic.Int64 // zero: latency spikes are not recorded
	TrackLatency atomic.Bool
	Percentiles  atomic.Pointer[[]float64]

	now           func() time.Time
	residentBytes func() int64
	stats         atomic.Pointer[statistics]
	spikes        spikes
	denials       denials
}

// Handlers has the commands that read or reset what was recorded.
var Handlers = control.Handlers[*Recorder]{
	"config|resetstat":  (*Recorder).configResetStat,
	"commandlog|get":    onNamedLog((*CommandLog).get),
	"commandlog|len":    onNamedLog((*CommandLog).length),
	"commandlog|reset":  onNamedLog((*CommandLog).reset),
	"slowlog|get":       onSlowLog((*CommandLog).get),
	"slowlog|len":       onSlowLog((*CommandLog).length),
	"slowlog|reset":     onSlowLog((*CommandLog).reset),
	"latency|histogram": (*Recorder).latencyHistogram,
	"latency|latest":    (*Recorder).latencyLatest,
	"latency|history":   (*Recorder).latencyHistory,
	"latency|reset":     (*Recorder).latencyReset,
	"latency|doctor":    (*Recorder).latencyDoctor,
	"memory|stats":      (*Recorder).memoryStats,
	"memory|doctor":     (*Recorder).memoryDoctor,
	"memory|purge":      (*Recorder).memoryPurge,
	"acl|log":           (*Recorder).aclLog,
}

// NewRecorder returns a Recorder with Redis's defaults: the command logs keep 128 entries each, of commands that take
// 10 ms or have a request or reply of 1 MiB. residentBytes returns the memory of the process; it may be nil.
func NewRecorder(now func() time.Time, residentBytes func() int64) *Recorder {
	m := &Recorder{now: now, residentBytes: residentBytes}
	for kind, threshold := range [logKinds]int64{SlowLog: 10_000, LargeRequestLog: 1 << 20, LargeReplyLog: 1 << 20} {
		m.Logs[kind].Threshold.Store(threshold)
		m.Logs[kind].MaxEntries.Store(128)
	}
	m.TrackLatency.Store(true)
	m.Percentiles.Store(&[]float64{50, 99, 99.9})
	m.stats.Store(newStatistics())
	return m
}

func (m *Recorder) configResetStat(r *control.Request) {
	m.stats.Store(newStatistics())
	r.OK()
}

// CountAccepted counts a new connection.
func (m *Recorder) CountAccepted() { m.stats.Load().accepted.Add(1) }

// CountRefused counts a connection beyond the limit.
func (m *Recorder) CountRefused() { m.stats.Load().refused.Add(1) }

// CountOverOutputLimit counts a connection that is closed because too many messages wait for it.
func (m *Recorder) CountOverOutputLimit() { m.stats.Load().overOutputLimit.Add(1) }

// CountReceived counts a read of bytes from a client.
func (m *Recorder) CountReceived(bytes int) {
	stats := m.stats.Load()
	stats.received.Add(int64(bytes))
	stats.reads.Add(1)
}

// CountSent counts a write of bytes to a client.
func (m *Recorder) CountSent(bytes int) {
	if stats := m.stats.Load(); bytes > 0 {
		stats.sent.Add(int64(bytes))
		stats.writes.Add(1)
	}
}
