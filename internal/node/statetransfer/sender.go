package statetransfer

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/base/ratelimit"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// snapshotChunkBytes is the size of a chunk: large enough to be efficient, and small enough that forwarded requests
	// on the same connection wait little.
	snapshotChunkBytes = 256 << 10
	// snapshotWindow is how many chunks may be sent without an acknowledgement.
	snapshotWindow = 8
	// snapshotTimeout is how long a sender waits for an acknowledgement before it gives up.
	snapshotTimeout = 30 * time.Second
	// snapshotRetry is how long a sender waits when the transport's queue is full.
	snapshotRetry = 20 * time.Millisecond
)

// Host is the local node.
type Host interface {
	Topology() *router.Topology
	Send(to katakv.NodeID, m wire.Message) bool
	Engine() engine.Engine
	// ExpectSnapshot is called when the state of a shard at an index begins to arrive.
	ExpectSnapshot(katakv.ShardID, katakv.Index)
}

// Sender sends snapshots to followers, each in its own goroutine.
type Sender struct {
	host  Host
	log   *slog.Logger
	group *group.Group

	mu struct {
		sync.Mutex
		next    uint64
		streams map[uint64]*outgoing
		limiter ratelimit.Limiter // of all streams together
		bytes   uint64
		rate    copyRate
	}
}

// outgoing is one stream to one follower.
type outgoing struct {
	to     katakv.NodeID
	shard  katakv.ShardID
	stream uint64
	// sent and left are bytes of the snapshot, guarded by Sender.mu. estimateAt is when left is computed again.
	sent, left uint64
	estimateAt time.Duration
	acks       chan *wire.SnapshotAck // has only the latest acknowledgement
}

// NewSender returns a sender whose streams share a rate limit.
func NewSender(host Host, bytesPerSecond int, log *slog.Logger) *Sender {
	s := &Sender{host: host, log: log, group: group.New()}
	s.mu.streams = make(map[uint64]*outgoing)
	s.mu.limiter.BytesPerSecond = bytesPerSecond
	return s
}

// reserve counts n bytes of a stream as sent, and returns how long the rate limit delays them.
func (s *Sender) reserve(o *outgoing, n int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.bytes += uint64(n)
	s.mu.rate.bytes += uint64(n)
	o.sent += uint64(n)
	return s.mu.limiter.Delay(clock.Monotonic(), n)
}

// Reserve charges n bytes of other transfers, such as search indexes, to the rate limit of snapshots. It returns how
// long to wait before sending them.
func (s *Sender) Reserve(n int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.limiter.Delay(clock.Monotonic(), n)
}

// Sent returns how many bytes of snapshots were sent.
func (s *Sender) Sent() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.bytes
}

// Stop ends all streams, and waits for them.
func (s *Sender) Stop() { s.group.Stop() }

// Start streams a Raft snapshot to a follower on a new goroutine, and then notifies the core c of success or failure.
// It takes ownership of send.View and closes it, also if the node is stopping and nothing is sent.
func (s *Sender) Start(c reactor.Core, send core.SnapshotSend) {
	o := s.register(send.To, send.Shard)
	started := s.group.Start(func() {
		err := s.stream(o, &send)
		err = errors.Join(err, send.View.Close())
		s.forget(o)
		if err != nil {
			s.log.Warn("cannot send a snapshot; retrying",
				"shard", uint64(send.Shard), "to", uint64(send.To), "error", err)
		}
		reactor.Sent(c, &send, err == nil)
	})
	if !started {
		s.forget(o)
		_ = send.View.Close() // a view of memory: nothing is lost
	}
}

// register creates an outgoing stream with a new number, by which acknowledgements find it.
func (s *Sender) register(to katakv.NodeID, shard katakv.ShardID) *outgoing {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.next++
	o := &outgoing{to: to, shard: shard, stream: s.mu.next, acks: make(chan *wire.SnapshotAck, 1)}
	s.mu.streams[o.stream] = o
	s.mu.rate.begin(clock.Monotonic())
	return o
}

func (s *Sender) forget(o *outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.streams, o.stream)
	s.mu.rate.end(clock.Monotonic())
}

// Acknowledged passes a follower's acknowledgement of snapshot chunks to the goroutine of its stream, which waits for
// it to send more chunks or to learn the outcome. It is ignored if the stream has ended or goes to another node.
func (s *Sender) Acknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	s.mu.Lock()
	o := s.mu.streams[ack.Stream]
	s.mu.Unlock()
	if o != nil && o.to == from {
		o.putAck(ack)
	}
}

// PeerDown aborts the streams to a node whose connection has broken. It injects a failing acknowledgement into each, so
// that the stream's goroutine need not wait for its timeout.
func (s *Sender) PeerDown(node katakv.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.mu.streams {
		if o.to == node {
			o.putAck(&wire.SnapshotAck{Stream: o.stream, Done: true, Error: "the connection broke"})
		}
	}
}

// LeadershipLost aborts the streams of a shard, since a follower ignores the snapshot of a former leader.
func (s *Sender) LeadershipLost(shard katakv.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.mu.streams {
		if o.shard == shard {
			o.putAck(&wire.SnapshotAck{Stream: o.stream, Done: true, Error: "the shard has another leader"})
		}
	}
}

// putAck passes an acknowledgement to the stream's goroutine without blocking. The channel holds one, and
// acknowledgements are cumulative, so an unread one is replaced. An unread final one (Done) is kept instead, or the
// stream would miss its outcome. The loop is needed because other goroutines may fill or empty the channel meanwhile.
func (o *outgoing) putAck(ack *wire.SnapshotAck) {
	for {
		select {
		case o.acks <- ack:
			return
		default:
		}
		select {
		case old := <-o.acks:
			if old.Done {
				ack = old
			}
		default:
		}
	}
}

// stream sends a snapshot to a follower chunk by chunk, with at most snapshotWindow chunks unacknowledged. It returns
// nil once the follower has confirmed the whole snapshot.
func (s *Sender) stream(o *outgoing, send *core.SnapshotSend) error {
	out, err := reactor.NewOutgoing(o.stream, send)
	if err != nil {
		return err
	}
	all := slices.Clone(out.Reader.Left())
	for acked := uint32(0); ; {
		s.updateLeft(o, all, out.Reader)
		chunk, err := out.Next(snapshotChunkBytes)
		if err != nil {
			return err
		}
		for chunk.Sequence-acked >= snapshotWindow {
			ack, err := s.await(o)
			if err != nil {
				return err
			}
			acked = max(acked, ack.Sequence)
		}
		if err := s.push(o, chunk); err != nil {
			return err
		}
		// After the last chunk, skip the acknowledgements of earlier chunks until the follower reports the outcome.
		for chunk.Final {
			if ack, err := s.await(o); err != nil || ack.Done {
				return err
			}
		}
	}
}

// push waits as long as the rate limit demands, and gives a chunk to the transport once its queue has capacity.
func (s *Sender) push(o *outgoing, chunk *wire.SnapshotChunk) error {
	if wait := s.reserve(o, len(chunk.Data)); wait > 0 && !clock.SleepUnless(s.group.Stopped(), wait) {
		return group.ErrStopping
	}
	for waited := time.Duration(0); !s.host.Send(o.to, chunk); waited += snapshotRetry {
		if waited >= snapshotTimeout {
			return errors.New("timed out on a full send queue")
		}
		if !clock.SleepUnless(s.group.Stopped(), snapshotRetry) {
			return group.ErrStopping
		}
	}
	return nil
}

// await waits for the follower's next acknowledgement. It returns an error if either end has aborted the stream.
func (s *Sender) await(o *outgoing) (*wire.SnapshotAck, error) {
	select {
	case ack := <-o.acks:
		if ack.Done && ack.Error != "" {
			return nil, fmt.Errorf("the stream was aborted: %s", ack.Error)
		}
		return ack, nil
	case <-clock.After(snapshotTimeout):
		return nil, fmt.Errorf("no answer within %v", snapshotTimeout)
	case <-s.group.Stopped():
		return nil, group.ErrStopping
	}
}
