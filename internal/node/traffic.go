package node

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/node/router"
)

const (
	// firstLatency is the upper limit of the first class of latencies. The limit of each further class is twice as
	// high.
	firstLatency = 16 * time.Microsecond
	// latencyClasses is the number of classes with a limit. They reach to 16 s, more than any sensible request timeout.
	// One more class has all longer latencies.
	latencyClasses = 21
)

// LatencyLimit returns the upper limit of a class of [Latencies].
func LatencyLimit(class int) time.Duration { return firstLatency << class }

// Latencies is a histogram of how long operations took.
type Latencies struct {
	// Counts has the number of operations in each class. The last class has no upper limit.
	Counts [latencyClasses + 1]uint64
	Sum    time.Duration
}

// traffic measures the operations of this node's clients, on whichever node they were executed.
type traffic struct {
	reads, writes latencies
	// redirected counts those of clients that follow redirects.
	redirected atomic.Uint64
}

type latencies struct {
	counts [latencyClasses + 1]atomic.Uint64
	sum    atomic.Int64
}

// record adds a client's batch to the latency histograms of reads and writes. Each operation counts with the latency of
// the whole batch. Operations of cluster clients, which follow redirects, are also counted separately.
func (t *traffic) record(mode router.Mode, calls []router.Call, took time.Duration) {
	if mode == router.Redirect {
		t.redirected.Add(uint64(len(calls)))
	}
	writes := 0
	for i := range calls {
		if calls[i].Operation.Writes() {
			writes++
		}
	}
	t.reads.record(len(calls)-writes, took)
	t.writes.record(writes, took)
}

// record adds a number of operations with the same latency to the histogram. The buckets' limits double, so the bucket
// is the bit length of the latency in units of firstLatency.
func (l *latencies) record(operations int, took time.Duration) {
	if operations == 0 {
		return
	}
	class := min(bits.Len64(uint64(took/firstLatency)), latencyClasses)
	l.counts[class].Add(uint64(operations))
	l.sum.Add(int64(took) * int64(operations))
}

func (l *latencies) report() Latencies {
	out := Latencies{Sum: time.Duration(l.sum.Load())}
	for class := range l.counts {
		out.Counts[class] = l.counts[class].Load()
	}
	return out
}

// Traffic returns the latencies of the reads and writes of this node's clients since its start.
func (n *Node) Traffic() (reads, writes Latencies) {
	return n.traffic.reads.report(), n.traffic.writes.report()
}

// Operations returns the number of reads and writes of this node's clients since its start.
func (n *Node) Operations() (count uint64) {
	reads, writes := n.Traffic()
	for class := range reads.Counts {
		count += reads.Counts[class] + writes.Counts[class]
	}
	return count
}
