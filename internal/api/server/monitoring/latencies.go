package monitoring

import (
	"math/bits"
	"sync/atomic"
	"time"
)

const (
	// latencySteps is how many classes each power of two is divided into. It makes percentiles exact to one eighth.
	latencySteps    = 8
	latencyStepBits = 3

	// latencyClasses reach up to 2^27 microseconds, over two minutes: no request takes longer.
	latencyClasses = (27 - latencyStepBits + 1) * latencySteps
)

// latencies is a histogram of durations. Below latencySteps there is a class for each microsecond, above it
// latencySteps classes for each power of two.
type latencies struct {
	counts [latencyClasses]atomic.Uint64
	sum    atomic.Int64 // nanoseconds
}

func (l *latencies) add(times int, took time.Duration) {
	l.counts[latencyClass(took)].Add(uint64(times))
	l.sum.Add(int64(took) * int64(times))
}

func latencyClass(took time.Duration) int {
	us := uint64(max(took, 0) / time.Microsecond)
	if us < latencySteps {
		return int(us)
	}
	shift := bits.Len64(us) - latencyStepBits - 1
	return min((shift+1)*latencySteps+int(us>>shift)-latencySteps, latencyClasses-1)
}

// latencyLimit returns the upper bound of a class in microseconds, which is not part of it.
func latencyLimit(class int) uint64 {
	if class < latencySteps {
		return uint64(class) + 1
	}
	shift := class/latencySteps - 1
	return uint64(latencySteps+class%latencySteps+1) << shift
}

// total returns the number of durations.
func (l *latencies) total() uint64 {
	total := uint64(0)
	for i := range l.counts {
		total += l.counts[i].Load()
	}
	return total
}

// percentile returns an upper bound in microseconds for this percentage of the durations.
func (l *latencies) percentile(percent float64) uint64 {
	wanted, seen := percent/100*float64(l.total()), uint64(0)
	for i := range l.counts {
		if n := l.counts[i].Load(); n > 0 {
			if seen += n; float64(seen) >= wanted {
				return latencyLimit(i)
			}
		}
	}
	return 0
}

// doubling is a row of LATENCY HISTOGRAM: count durations were less than limit microseconds.
type doubling struct{ limit, count uint64 }

// doublings returns a row for each power of two at which the count is higher than in the row before.
func (l *latencies) doublings() []doubling {
	var rows []doubling
	seen, listed := uint64(0), uint64(0)
	for i := range l.counts {
		seen += l.counts[i].Load()
		if limit := latencyLimit(i); limit&(limit-1) == 0 && seen > listed {
			rows = append(rows, doubling{limit, seen})
			listed = seen
		}
	}
	return rows
}
