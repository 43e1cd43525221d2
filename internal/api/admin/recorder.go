package admin

import (
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// A node keeps an hour of points in memory, about 50 KB.
const (
	historyLength = time.Hour
	historyStep   = 5 * time.Second
	maxPoints     = int(historyLength / historyStep)
)

// Vitals are a node's resource usage and error count.
type Vitals struct {
	// CPU and Errors, the error replies of the Redis ports, are totals. CONFIG RESETSTAT resets Errors.
	CPU    time.Duration
	Errors int64

	MemoryBytes, DiskBytes int64
}

// Point has a node's metrics for the historyStep that ends at Time.
type Point struct {
	Time            int64   `json:"time"` // seconds since 1970
	OpsPerSecond    float64 `json:"opsPerSecond"`
	ReadP99Ms       float64 `json:"readP99Ms,omitempty"` // missing without reads
	WriteP99Ms      float64 `json:"writeP99Ms,omitempty"`
	ErrorsPerSecond float64 `json:"errorsPerSecond"`
	CPUCores        float64 `json:"cpuCores"`
	MemoryBytes     int64   `json:"memoryBytes"`
	DiskBytes       int64   `json:"diskBytes"`
}

// reading has a node's counters at one time.
type reading struct {
	Vitals
	at            time.Time
	reads, writes Latencies
}

// recorder keeps the recent points of this node.
type recorder struct {
	mu struct {
		sync.Mutex
		points []Point // oldest first
	}
}

// run records a point every historyStep until stopping closes.
func (r *recorder) run(read func() reading, stopping <-chan struct{}) {
	ticker := clock.NewTicker(historyStep)
	defer ticker.Stop()
	for before := read(); ; {
		select {
		case <-stopping:
			return
		case <-ticker.C:
		}
		now := read()
		r.add(&before, &now)
		before = now
	}
}

// add appends a point to the node's metrics history, with the rates between two readings of its counters. It drops the
// oldest point once the history is full, and skips readings that cannot be compared. The error rate is clamped at zero,
// because CONFIG RESETSTAT resets that counter.
func (r *recorder) add(before, now *reading) {
	passed := now.at.Sub(before.at)
	reads, writes := newRate(&now.reads, &before.reads, passed), newRate(&now.writes, &before.writes, passed)
	if reads == nil || writes == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.mu.points) == maxPoints {
		r.mu.points = slices.Delete(r.mu.points, 0, 1)
	}
	r.mu.points = append(r.mu.points, Point{
		Time: now.at.Unix(), OpsPerSecond: round(reads.PerSecond + writes.PerSecond),
		ReadP99Ms: reads.P99Ms, WriteP99Ms: writes.P99Ms,
		ErrorsPerSecond: round(float64(max(0, now.Errors-before.Errors)) / passed.Seconds()),
		CPUCores:        round((now.CPU - before.CPU).Seconds() / passed.Seconds()),
		MemoryBytes:     now.MemoryBytes, DiskBytes: now.DiskBytes,
	})
}

// last returns a copy of the points that cover a duration, never nil.
func (r *recorder) last(d time.Duration) []Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Point{}, r.mu.points[max(0, len(r.mu.points)-int(d/historyStep)):]...)
}
