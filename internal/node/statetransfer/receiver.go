package statetransfer

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/group"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// maxIncoming limits the snapshots that are received at a time; each has a directory for its data.
	maxIncoming = 8
	// incomingTimeout is how long a receiver keeps an incomplete snapshot without getting a chunk: longer than its
	// sender tries to resume.
	incomingTimeout = snapshotTimeout + 15*time.Second
	// removalInterval is how often a receiver that gets no chunks checks whether its replica is still wanted.
	removalInterval = time.Second
	// maxOutcomes is how many ended streams are remembered, for senders that have missed the last acknowledgement.
	maxOutcomes = 8 * maxIncoming
)

// incomingKey identifies a stream. The sender has chosen its number.
type incomingKey struct {
	from   katakv.NodeID
	stream uint64
}

// Receiver receives snapshots from peers, each in its own goroutine.
type Receiver struct {
	host    Host
	reactor *reactor.Reactor
	log     *slog.Logger
	group   *group.Group

	mu struct {
		sync.Mutex
		streams map[incomingKey]*incoming
		// outcomes are those of the last streams, oldest first.
		outcomes []outcome
	}
	received atomic.Uint64
}

// incoming is one stream from one peer. Its channel has capacity for the sender's whole window, so that adding a chunk
// never blocks the connection. If a sender exceeds the window, its stream ends.
type incoming struct {
	key incomingKey
	// shard and term are those of the sending leader, and replica is the target.
	shard   katakv.ShardID
	term    uint64
	replica katakv.ReplicaID
	// wanted is the first chunk that has not arrived, guarded by Receiver.mu. staged is the first that is not staged.
	wanted uint32
	staged atomic.Uint32
	// chunks is never closed: a chunk may arrive while another goroutine ends the stream.
	chunks chan *wire.SnapshotChunk
	// ended is closed when no more chunks are accepted.
	ended chan struct{}
}

func newIncoming(key incomingKey, first *wire.SnapshotChunk) *incoming {
	return &incoming{
		key: key, shard: first.Shard, term: first.Message.GetTerm(), replica: first.To,
		chunks: make(chan *wire.SnapshotChunk, snapshotWindow+1), ended: make(chan struct{}),
	}
}

// outcome is how a stream has ended: problem is empty if the snapshot was complete.
type outcome struct {
	key     incomingKey
	problem string
}

// NewReceiver returns a receiver that gives complete snapshots to a machine's cores.
func NewReceiver(host Host, cores *reactor.Reactor, log *slog.Logger) *Receiver {
	r := &Receiver{host: host, reactor: cores, log: log, group: group.New()}
	r.mu.streams = make(map[incomingKey]*incoming)
	return r
}

// Stop ends all streams, and waits for them.
func (r *Receiver) Stop() { r.group.Stop() }

// Chunk queues a chunk of a Raft snapshot for the goroutine of its stream. The first chunk opens the stream. A chunk
// that is a duplicate or follows a lost one is ignored. Chunk never blocks the peer's connection.
func (r *Receiver) Chunk(from katakv.NodeID, c *wire.SnapshotChunk) {
	key := incomingKey{from, c.Stream}
	err := r.enqueue(key, c)
	if err != nil {
		r.answer(key, &wire.SnapshotAck{Done: true, Error: err.Error()})
	}
}

func (r *Receiver) enqueue(key incomingKey, c *wire.SnapshotChunk) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	in := r.mu.streams[key]
	// A sender of the previous release uses its numbers again after a restart, but then leads in another term.
	isNew := c.Sequence == 0 && (in == nil || in.shard != c.Shard || in.term != c.Message.GetTerm())
	if isNew {
		in = newIncoming(key, c)
		err := r.openLocked(in)
		if err != nil {
			return err
		}
	}
	if in == nil || c.Sequence != in.wanted {
		return nil
	}
	select {
	case in.chunks <- c:
		in.wanted++
		return nil
	default:
		r.endLocked(in)
		return errors.New("the sender exceeded the flow control window")
	}
}

// openLocked starts the goroutine of a new stream, unless too many are open.
func (r *Receiver) openLocked(in *incoming) error {
	// A leader abandons a stream without notice. Its data must not take disk space until the timeout.
	for _, old := range r.mu.streams {
		isReplaced := old.key == in.key || old.shard == in.shard && old.term <= in.term
		if isReplaced {
			r.endLocked(old)
		}
	}
	if len(r.mu.streams) >= maxIncoming {
		return fmt.Errorf("%d snapshots are being received: try again later", maxIncoming)
	}
	if !r.group.Start(func() { r.stage(in) }) {
		return group.ErrStopping
	}
	r.mu.streams[in.key] = in
	return nil
}

// Queried tells the sender of a stream where to resume, or how the stream has ended.
func (r *Receiver) Queried(from katakv.NodeID, query *wire.SnapshotQuery) {
	key := incomingKey{from, query.Stream}
	r.answer(key, r.position(key))
}

// position returns the answer to a query. Of an unknown stream, the first chunk is wanted.
func (r *Receiver) position(key incomingKey) *wire.SnapshotAck {
	r.mu.Lock()
	defer r.mu.Unlock()
	if in := r.mu.streams[key]; in != nil {
		return &wire.SnapshotAck{Sequence: in.staged.Load(), AnswersQuery: true, Wanted: in.wanted}
	}
	for _, o := range slices.Backward(r.mu.outcomes) {
		if o.key == key {
			return &wire.SnapshotAck{Done: true, Error: o.problem}
		}
	}
	return &wire.SnapshotAck{AnswersQuery: true}
}

// finish ends a stream with err, and reports that to its sender. A stream that was ended earlier needs no report, and
// its number may be that of another by now.
func (r *Receiver) finish(in *incoming, err error) {
	o := outcome{key: in.key}
	if err != nil {
		o.problem = err.Error()
	}
	r.mu.Lock()
	isOpen := r.mu.streams[in.key] == in
	if isOpen {
		r.endLocked(in)
		r.mu.outcomes = append(r.mu.outcomes[max(0, len(r.mu.outcomes)+1-maxOutcomes):], o)
	}
	r.mu.Unlock()
	if isOpen {
		r.answer(in.key, &wire.SnapshotAck{Done: true, Error: o.problem})
	}
}

func (r *Receiver) endLocked(in *incoming) {
	delete(r.mu.streams, in.key)
	close(in.ended)
}

func (r *Receiver) answer(key incomingKey, ack *wire.SnapshotAck) {
	ack.Stream = key.stream
	r.host.Send(key.from, ack) // if it is lost, the sender asks again or times out
}

// Received returns how many complete snapshots have arrived.
func (r *Receiver) Received() uint64 { return r.received.Load() }

// stage is the goroutine of one incoming snapshot. It writes the records to staging files beside the engine's, and
// hands the complete snapshot to the shard's core. Then it reports success or failure to the sender.
func (r *Receiver) stage(in *incoming) {
	var staged reactor.Incoming
	err := r.fill(in, &staged)
	if err != nil {
		r.log.Warn("cannot receive a snapshot; the leader will retry", "node", uint64(in.key.from), "error", err)
		r.finish(in, err)
		return
	}
	r.received.Add(1)
	if !r.reactor.Received(in.key.from, &staged) {
		err = group.ErrStopping
	}
	r.finish(in, err)
}

// fill adds the chunks of a stream to the staged snapshot until the final one, and acknowledges each so that the
// sender's window advances. The caller acknowledges the final chunk, once the core has the snapshot. After an error,
// the staged data is deleted.
func (r *Receiver) fill(in *incoming, staged *reactor.Incoming) error {
	for {
		c, err := r.next(in)
		if err != nil {
			staged.Abort()
			return err
		}
		if err := staged.Add(r.host.Topology(), r.host.Engine(), c); err != nil {
			return err
		}
		// The shard's search indexes must count as out of date before the leader sees this replica as caught up.
		if c.Sequence == 0 {
			r.host.ExpectSnapshot(c.Shard, staged.Index())
		}
		if c.Final {
			return nil
		}
		in.staged.Store(staged.Next)
		r.answer(in.key, &wire.SnapshotAck{Sequence: staged.Next})
	}
}

// next waits for the next chunk of a stream, also across broken connections. It fails if the stream is replaced, the
// replica is removed, the sender stays silent for too long, or the node stops.
func (r *Receiver) next(in *incoming) (*wire.SnapshotChunk, error) {
	for waited := time.Duration(0); waited < incomingTimeout; waited += removalInterval {
		select {
		case c := <-in.chunks:
			return c, nil
		case <-in.ended:
			return nil, errors.New("the leader has begun another snapshot, or has ignored its window")
		case <-r.group.Stopped():
			return nil, group.ErrStopping
		case <-clock.After(removalInterval):
		}
		if !reactor.HasReplica(r.host.Topology().Map, in.shard, in.replica) {
			return nil, errReplicaRemoved
		}
	}
	return nil, fmt.Errorf("no chunk within %v", incomingTimeout)
}
