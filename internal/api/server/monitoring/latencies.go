package monitoring

import (
	"math/bits"
	"sync/atomic"
	"time"
)

const (
	// latencySteps is how many buckets each power of two is divided into. It makes percentiles exact to one eighth.
	latencySteps    = 8
	latencyStepBits = 3

	// latencyBuckets is the number of buckets. They reach up to 2^27 microseconds, over two minutes: no request takes
	// longer.
	latencyBuckets = (27 - latencyStepBits + 1) * latencySteps
)

// latencies is a log-linear histogram of durations. Below latencySteps microseconds there is a bucket for each
// microsecond. Above that there are latencySteps buckets for each power of two.
type latencies struct {
	counts [latencyBuckets]atomic.Uint64
	sum    atomic.Int64 // nanoseconds
}

func (l *latencies) add(times int, took time.Duration) {
	l.counts[latencyBucket(took)].Add(uint64(times))
	l.sum.Add(int64(took) * int64(times))
}

// latencyBucket returns the bucket of the log-linear latency histogram that counts a duration. The last bucket also
// counts all longer durations.
func latencyBucket(took time.Duration) int {
	us := uint64(max(took, 0) / time.Microsecond)
	if us < latencySteps {
		return int(us)
	}
	// The position of the highest set bit selects the power of two, and the next latencyStepBits bits select the bucket
	// within it.
	shift := bits.Len64(us) - latencyStepBits - 1
	return min((shift+1)*latencySteps+int(us>>shift)-latencySteps, latencyBuckets-1)
}

// bucketLimit returns the exclusive upper bound of a histogram bucket, in microseconds.
func bucketLimit(class int) uint64 {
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

// percentile estimates a latency percentile for INFO, in microseconds. It returns the upper bound of the histogram
// bucket that contains the percentile, or 0 if the histogram is empty. percent is from 0 to 100.
func (l *latencies) percentile(percent float64) uint64 {
	wanted, seen := percent/100*float64(l.total()), uint64(0)
	for i := range l.counts {
		if n := l.counts[i].Load(); n > 0 {
			if seen += n; float64(seen) >= wanted {
				return bucketLimit(i)
			}
		}
	}
	return 0
}

// histogramRow is a row of LATENCY HISTOGRAM: count durations were less than limit microseconds.
type histogramRow struct{ limit, count uint64 }

// histogramRows returns the cumulative rows of LATENCY HISTOGRAM. As in Redis, the bounds are powers of two, so the
// finer buckets between them are summed up. A row that adds nothing to the previous count is omitted.
func (l *latencies) histogramRows() []histogramRow {
	var rows []histogramRow
	seen, listed := uint64(0), uint64(0)
	for i := range l.counts {
		seen += l.counts[i].Load()
		if limit := bucketLimit(i); limit&(limit-1) == 0 && seen > listed {
			rows = append(rows, histogramRow{limit, seen})
			listed = seen
		}
	}
	return rows
}
