package statetransfer

import (
	"cmp"
	"maps"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

const (
	// progressInterval is how often the remaining size of a stream is estimated.
	progressInterval = time.Second

	// minRateBytes is how much must have been sent before there is a rate. With less, most of the time is spent waiting
	// at both ends.
	minRateBytes = 16 << 20

	// rateMemory is roughly how much time of sending the rate is averaged over.
	rateMemory = time.Minute
)

// copyRate measures the throughput of outgoing snapshots. Only time in which at least one stream is open counts.
type copyRate struct {
	streams int
	since   time.Duration // when the current period with streams began
	time    time.Duration // the length of earlier periods with streams
	bytes   uint64        // sent in all periods
}

// begin records that a snapshot stream has started. The first one after a pause starts a new busy period.
func (r *copyRate) begin(now time.Duration) {
	if r.streams == 0 {
		r.since = now
		if r.time > rateMemory { // exponential decay: halving both keeps the rate, but gives older periods less weight
			r.time, r.bytes = r.time/2, r.bytes/2
		}
	}
	r.streams++
}

func (r *copyRate) end(now time.Duration) {
	r.streams--
	if r.streams == 0 {
		r.time += now - r.since
	}
}

// perSecond returns the bytes sent per second of busy time, or zero if too little was sent to measure that.
func (r *copyRate) perSecond(now time.Duration) uint64 {
	busy := r.time
	if r.streams > 0 {
		busy += now - r.since
	}
	if r.bytes < minRateBytes || busy <= 0 {
		return 0
	}
	return uint64(float64(r.bytes) / busy.Seconds())
}

// updateLeft estimates, for progress reports, how many bytes of a snapshot remain to be sent, from the disk usage of
// the key spans that the reader has not reached. all are the spans of the whole snapshot. It does so at most once per
// progressInterval. Only the stream's own goroutine may call it.
func (s *Sender) updateLeft(o *outgoing, all []engine.Span, reader *snapshot.Reader) {
	now := clock.Monotonic()
	if now < o.estimateAt {
		return
	}
	o.estimateAt = now + progressInterval
	total, totalErr := inventory.SpansUsage(s.host.Engine(), all)
	left, leftErr := inventory.SpansUsage(s.host.Engine(), reader.Left())
	if totalErr != nil || leftErr != nil {
		return // the snapshot's reader will report the error
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o.left = uint64(left)
	// The disk has compressed and overwritten records, so the part that was sent gives the scale.
	if o.sent >= minRateBytes && total > left {
		o.left = uint64(float64(left) * float64(o.sent) / float64(total-left))
	}
}

// Progress fills in the sent and remaining bytes of each of the replica copies for whose shard this node is sending a
// snapshot, and marks those that are stalled. Of several snapshots of a shard it reports the least advanced. It returns
// the recent throughput of all snapshots, in bytes per second.
func (s *Sender) Progress(copies []wire.Copy) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := clock.Monotonic()
	slowest := make(map[katakv.ShardID]*outgoing, len(s.mu.streams))
	isStreaming := make(map[target]bool, len(s.mu.streams))
	for _, o := range s.mu.streams {
		isStreaming[o.target] = true
		other := slowest[o.shard]
		if other == nil || cmp.Or(cmp.Compare(o.sent, other.sent), cmp.Compare(o.to, other.to)) < 0 {
			slowest[o.shard] = o
		}
	}
	maps.DeleteFunc(s.mu.attempts, func(t target, a *attempts) bool { return !isStreaming[t] && a.isForgotten(now) })
	for i := range copies {
		c := &copies[i]
		if o := slowest[c.Shard]; o != nil {
			c.Node, c.Sent, c.Left = o.to, o.sent, o.left
		}
		t := target{c.Node, c.Shard}
		a := s.mu.attempts[t]
		c.Stalled = a != nil && a.isStalled(now, isStreaming[t])
	}
	return s.mu.rate.perSecond(now)
}
