package admin

import (
	"math"
	"time"
)

// Rate has the number of operations per second, and how long clients waited for them.
type Rate struct {
	PerSecond float64 `json:"perSecond"`
	// P50Ms and P99Ms are estimates from latency classes, whose limits double. They are zero without operations.
	P50Ms float64 `json:"p50Ms"`
	P99Ms float64 `json:"p99Ms"`
}

// newRate returns the throughput and latency percentiles between two readings of one node's cumulative counters, which
// were taken passed apart. It returns nil if they cannot be compared, as after a restart has reset the counters.
func newRate(now, before *Latencies, passed time.Duration) *Rate {
	if now.Count < before.Count || passed <= 0 || len(now.Classes) != len(before.Classes) {
		return nil
	}
	between := Latencies{Count: now.Count - before.Count, Classes: make([]LatencyClass, len(now.Classes))}
	for i, c := range now.Classes {
		between.Classes[i] = LatencyClass{BelowMs: c.BelowMs, Count: c.Count - before.Classes[i].Count}
	}
	return &Rate{
		PerSecond: round(float64(between.Count) / passed.Seconds()),
		P50Ms:     round(between.quantile(.5)), P99Ms: round(between.quantile(.99)),
	}
}

// round rounds to three decimals.
func round(x float64) float64 { return math.Round(x*1000) / 1000 }

// quantile estimates a latency quantile in milliseconds, such as the p99 for a share of 0.99. It interpolates linearly
// within the histogram bucket that contains the quantile. Beyond the last bucket, it returns that bucket's limit.
func (l *Latencies) quantile(share float64) float64 {
	rank, above := share*float64(l.Count), 0.0
	if l.Count == 0 {
		return 0
	}
	for _, c := range l.Classes {
		if count := float64(c.Count); count > 0 && rank <= count {
			return above + (c.BelowMs-above)*rank/count
		}
		rank -= float64(c.Count)
		above = c.BelowMs
	}
	return above
}
