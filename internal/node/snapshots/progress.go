package snapshots

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

const (
	// progressInterval is how often the rest of a stream is measured.
	progressInterval = time.Second

	// minRateBytes is how much must have been sent before there is a rate. With less, most of the time is spent waiting
	// at both ends.
	minRateBytes = 16 << 20

	// rateMemory is the time of copying over which the rate is measured.
	rateMemory = time.Minute
)

// copyRate measures how fast copies of replicas are sent, over the time in which there are any.
type copyRate struct {
	streams int
	since   time.Duration // when the current period with streams began
	time    time.Duration // the length of earlier periods with streams
	bytes   uint64        // sent in all periods
}

func (r *copyRate) begin(now time.Duration) {
	if r.streams == 0 {
		r.since = now
		if r.time > rateMemory { // older periods count less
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

// perSecond returns the rate; zero: too little was sent to measure it.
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

// updateLeft measures again, from time to time, how many bytes of a stream are left to send. Only the stream's own
// goroutine may call it.
func (s *Sender) updateLeft(o *outgoing, reader *snapshot.Reader) {
	now := clock.Monotonic()
	if now < o.lookAt {
		return
	}
	o.lookAt = now + progressInterval
	left := int64(0)
	for _, span := range reader.Left() {
		bytes, err := s.host.Engine().DiskUsage(span)
		if err != nil {
			return // the snapshot's reader will report the error
		}
		left += bytes
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o.left = uint64(left)
}

// Progress fills in the sent and remaining bytes of copies, and returns the recent rate in bytes per second.
func (s *Sender) Progress(copies []wire.Copy) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.mu.streams {
		if at := slices.IndexFunc(copies, func(c wire.Copy) bool { return c.Shard == o.shard }); at >= 0 {
			copies[at].Sent, copies[at].Left = o.sent, o.left
		}
	}
	return s.mu.rate.perSecond(clock.Monotonic())
}
