package metrics

import (
	"github.com/katakv/katakv/internal/api/admin"
	"github.com/katakv/katakv/internal/node"
)

type number interface {
	~int | ~int64 | ~uint64 | ~float64
}

// gauge returns one series. labels are alternating names and values.
func gauge[N number](name, help string, value N, labels ...string) admin.Metric {
	return admin.Metric{Name: name, Help: help, Labels: labels, Value: float64(value)}
}

func counter[N number](name, help string, value N, labels ...string) admin.Metric {
	return admin.Metric{Name: name, Help: help, Labels: labels, Value: float64(value), Counter: true}
}

func histogram(name, help string, h *admin.Histogram, labels ...string) admin.Metric {
	return admin.Metric{Name: name, Help: help, Labels: labels, Histogram: h}
}

// histogramOf converts the node's latency counts, which are per bucket, into a Prometheus histogram, whose buckets are
// cumulative and in seconds.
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

// oneIf returns 1 if set, else 0.
func oneIf(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
