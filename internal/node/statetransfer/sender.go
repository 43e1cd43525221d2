package statetransfer

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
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
	// snapshotTimeout is how long a sender keeps a snapshot that does not advance. It covers a reconnect with the
	// longest backoff, and the restart of a proxy or switch. Meanwhile the snapshot pins overwritten data, and counts
	// toward core.Config.MaxSnapshots.
	snapshotTimeout = time.Minute
	// queryInterval is how long a receiver may be silent before it is asked for its position.
	queryInterval = 500 * time.Millisecond
	// snapshotRetry is how long a sender waits when the transport's queue is full, or there is no connection.
	snapshotRetry = 20 * time.Millisecond
	// maxUnreadAcks covers the acknowledgements of a window, and the answers to some queries. Only a stream with
	// queries can have more, and that recovers from their loss.
	maxUnreadAcks = 2 * snapshotWindow
)

// Reasons to end a stream.
var (
	errLeadershipLost = errors.New("the shard has another leader")
	errReplicaRemoved = errors.New("the replica is no longer in the cluster map")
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
		// attempts outlive their streams, so that a copy which keeps starting again is noticed.
		attempts map[target]*attempts
		limiter  ratelimit.Limiter // of all streams together
		bytes    uint64
		rate     copyRate
	}
}

// target is a replica that needs a snapshot.
type target struct {
	to    katakv.NodeID
	shard katakv.ShardID
}

// outgoing is one stream to one follower.
type outgoing struct {
	target
	stream uint64
	// sent and left are bytes of the snapshot, guarded by Sender.mu. A chunk that is sent again counts once.
	// estimateAt is when left is computed again.
	sent, left uint64
	estimateAt time.Duration
	attempts   *attempts // guarded by Sender.mu

	acks chan *wire.SnapshotAck
	// broken and deposed have capacity 1. An element says that the connection broke, or that leadership was lost.
	broken, deposed chan struct{}
}

// NewSender returns a sender whose streams share a rate limit.
func NewSender(host Host, bytesPerSecond int, log *slog.Logger) *Sender {
	s := &Sender{host: host, log: log, group: group.New()}
	// A receiver may still have the streams from before this node's restart, so their numbers must not be used again.
	var first [8]byte
	_, _ = rand.Read(first[:]) // it never fails
	s.mu.next = binary.BigEndian.Uint64(first[:])
	s.mu.streams = make(map[uint64]*outgoing)
	s.mu.attempts = make(map[target]*attempts)
	s.mu.limiter.BytesPerSecond = bytesPerSecond
	return s
}

// reserve counts n more bytes of a snapshot as sent, and returns how long the rate limit delays them.
func (s *Sender) reserve(o *outgoing, n int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := clock.Monotonic()
	s.mu.rate.bytes += uint64(n)
	o.sent += uint64(n)
	wait := s.mu.limiter.Delay(now, n)
	o.attempts.excuse(now, wait)
	return wait
}

// Reserve charges n bytes of other transfers, such as search indexes, to the rate limit of snapshots. It returns how
// long to wait before sending them.
func (s *Sender) Reserve(n int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.limiter.Delay(clock.Monotonic(), n)
}

// Sent returns how many bytes of snapshots were sent, including those that were sent again.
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
		s.forget(o, err)
		if err != nil {
			s.log.Warn("cannot send a snapshot; retrying",
				"shard", uint64(send.Shard), "to", uint64(send.To), "error", err)
		}
		reactor.Sent(c, &send, err == nil)
	})
	if !started {
		s.forget(o, group.ErrStopping)
		_ = send.View.Close() // a view of memory: nothing is lost
	}
}

// register creates an outgoing stream with a new number, by which acknowledgements find it.
func (s *Sender) register(to katakv.NodeID, shard katakv.ShardID) *outgoing {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.next++
	o := &outgoing{
		target: target{to, shard}, stream: s.mu.next, acks: make(chan *wire.SnapshotAck, maxUnreadAcks),
		broken: make(chan struct{}, 1), deposed: make(chan struct{}, 1),
	}
	o.attempts = s.mu.attempts[o.target]
	if o.attempts == nil {
		o.attempts = &attempts{advancedAt: clock.Monotonic()}
		s.mu.attempts[o.target] = o.attempts
	}
	s.mu.streams[o.stream] = o
	s.mu.rate.begin(clock.Monotonic())
	return o
}

// forget removes a stream that has ended with err.
func (s *Sender) forget(o *outgoing, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := clock.Monotonic()
	delete(s.mu.streams, o.stream)
	s.mu.rate.end(now)
	isRetried := err != nil && !errors.Is(err, errLeadershipLost) && !errors.Is(err, errReplicaRemoved)
	if isRetried {
		o.attempts.fail(now, errors.Is(err, reactor.ErrStreamRefused))
	} else {
		delete(s.mu.attempts, o.target)
	}
}

// Acknowledged passes a follower's acknowledgement of snapshot chunks to the goroutine of its stream, which waits for
// it to send more chunks or to learn the outcome. It is ignored if the stream has ended or goes to another node.
func (s *Sender) Acknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	s.mu.Lock()
	o := s.mu.streams[ack.Stream]
	s.mu.Unlock()
	if o != nil && o.to == from {
		offer(o.acks, ack)
	}
}

// PeerDown interrupts the streams to a node whose connection has broken.
func (s *Sender) PeerDown(node katakv.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.mu.streams {
		if o.to == node {
			offer(o.broken, struct{}{})
		}
	}
}

// LeadershipLost aborts the streams of a shard, since a follower ignores the snapshot of a former leader.
func (s *Sender) LeadershipLost(shard katakv.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.mu.streams {
		if o.shard == shard {
			offer(o.deposed, struct{}{})
		}
	}
}

// offer sends a value unless the channel is full.
func offer[T any](c chan<- T, value T) {
	select {
	case c <- value:
	default:
	}
}

// stream sends a snapshot to a follower, as a [reactor.Delivery] decides. It returns nil once the follower has
// confirmed the whole snapshot.
func (s *Sender) stream(o *outgoing, send *core.SnapshotSend) error {
	out, err := reactor.NewOutgoing(o.stream, send)
	if err != nil {
		return err
	}
	all := slices.Clone(out.Reader.Left())
	limits := reactor.DeliveryLimits{Window: snapshotWindow, QueryAfter: queryInterval, Timeout: snapshotTimeout}
	d := reactor.NewDelivery(clock.Monotonic(), o.stream, limits, func() (*wire.SnapshotChunk, error) {
		s.updateLeft(o, all, out.Reader)
		return s.read(o, out)
	})
	for done := false; !done; {
		m := s.host.Topology().Map
		if !reactor.HasReplica(m, o.shard, katakv.ReplicaID(send.Message.GetTo())) {
			return errReplicaRemoved
		}
		wait, err := s.push(o, d, m.FeatureLevel)
		if err != nil {
			return err
		}
		done, err = s.await(o, d, wait)
		if err != nil {
			return err
		}
	}
	return nil
}

// read returns the next chunk of a snapshot, once the rate limit allows it.
func (s *Sender) read(o *outgoing, out *reactor.Outgoing) (*wire.SnapshotChunk, error) {
	chunk, err := out.Next(snapshotChunkBytes)
	if err != nil {
		return nil, err
	}
	wait := s.reserve(o, len(chunk.Data))
	if wait > 0 && !clock.SleepUnless(s.group.Stopped(), wait) {
		return nil, group.ErrStopping
	}
	return chunk, nil
}

// push gives the next message of a stream to the transport, if one is due. It returns how long to wait for the next.
func (s *Sender) push(o *outgoing, d *reactor.Delivery, level katakv.FeatureLevel) (time.Duration, error) {
	message, err := d.Next(clock.Monotonic(), level)
	switch {
	case err != nil:
		return 0, err
	case message == nil:
		return d.WakeAt() - clock.Monotonic(), nil
	case !s.host.Send(o.to, message):
		return snapshotRetry, nil
	}
	d.Sent(clock.Monotonic(), message)
	if chunk, ok := message.(*wire.SnapshotChunk); ok {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.bytes += uint64(len(chunk.Data))
	}
	return 0, nil
}

// await handles the events of a stream: it waits at most so long for one, and then takes all that have happened. done
// is set once the follower has the whole snapshot.
func (s *Sender) await(o *outgoing, d *reactor.Delivery, wait time.Duration) (done bool, err error) {
	timer := clock.NewTimer(wait)
	defer timer.Stop()
	for !done && err == nil {
		select {
		case ack := <-o.acks:
			done, err = s.acknowledge(o, d, ack)
		case <-o.broken:
			err = d.Interrupt(clock.Monotonic(), s.host.Topology().Map.FeatureLevel)
		case <-o.deposed:
			err = errLeadershipLost
		case <-s.group.Stopped():
			err = group.ErrStopping
		case <-timer.C:
		}
		if len(o.acks)+len(o.broken)+len(o.deposed) == 0 {
			break
		}
	}
	return done, err
}

// acknowledge gives an acknowledgement to a stream, and records its progress.
func (s *Sender) acknowledge(o *outgoing, d *reactor.Delivery, ack *wire.SnapshotAck) (done bool, err error) {
	now, before := clock.Monotonic(), d.Staged()
	done, err = d.Acknowledge(now, ack)
	if d.Staged() > before {
		s.mu.Lock()
		defer s.mu.Unlock()
		o.attempts.advance(now, d.Staged())
	}
	return done, err
}
