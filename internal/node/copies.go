package node

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

const (
	// copyInterval is how often the progress of copies is sent to the other nodes.
	copyInterval = time.Second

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
func (s *senders) updateLeft(o *outgoing, reader *snapshot.Reader) {
	now := clock.Monotonic()
	if now < o.lookAt {
		return
	}
	o.lookAt = now + copyInterval
	left := int64(0)
	for _, span := range reader.Left() {
		bytes, err := s.node.backend.Load().engine.DiskUsage(span)
		if err != nil {
			return // the snapshot's reader will report the error
		}
		left += bytes
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	o.left = uint64(left)
}

// copies returns the progress of the copies that are made of shards which this node leads, and the recent rate.
func (n *Node) copies() (copies []wire.Copy, rate uint64) {
	copies = n.copyLags()
	s := n.senders
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.mu.streams {
		if at := slices.IndexFunc(copies, func(c wire.Copy) bool { return c.Shard == o.shard }); at >= 0 {
			copies[at].Sent, copies[at].Left = o.sent, o.left
		}
	}
	return copies, s.mu.rate.perSecond(clock.Monotonic())
}

// copyLags returns a row for each shard that this node leads and that is being copied to a new replica, with how many
// entries that replica lacks.
func (n *Node) copyLags() []wire.Copy {
	t := n.Topology()
	moves := func(s *placement.Shard) bool { return s.MoveStage() == placement.MoveCopying }
	if !slices.ContainsFunc(t.Map.Shards, func(s placement.Shard) bool { return moves(&s) }) {
		return nil
	}
	var copies []wire.Copy
	for _, row := range n.Replicas() {
		if s := t.Map.Shard(row.Shard); row.Leads && s != nil && moves(s) {
			copies = append(copies, wire.Copy{Shard: row.Shard, Behind: row.Behind})
		}
	}
	slices.SortFunc(copies, func(a, b wire.Copy) int { return int(a.Shard) - int(b.Shard) })
	return copies
}
