package statetransfer

import (
	"fmt"
	"log/slog"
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
	// incomingTimeout is how long a receiver waits for the next chunk: longer than the sender waits for an
	// acknowledgement.
	incomingTimeout = 60 * time.Second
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
	}
	received atomic.Uint64
}

// incoming is one stream from one peer. Its channel has capacity for the sender's whole window, so that adding a chunk
// never blocks the connection. If a sender exceeds the window, its stream ends.
type incoming struct {
	key incomingKey
	// shard and term are those of the sending leader.
	shard katakv.ShardID
	term  uint64
	// chunks is never closed: a chunk may arrive while another goroutine ends the stream.
	chunks chan *wire.SnapshotChunk
	// ended is closed when no more chunks are accepted.
	ended chan struct{}
}

func newIncoming(key incomingKey) *incoming {
	return &incoming{key: key, chunks: make(chan *wire.SnapshotChunk, snapshotWindow+1), ended: make(chan struct{})}
}

// NewReceiver returns a receiver that gives complete snapshots to a machine's cores.
func NewReceiver(host Host, cores *reactor.Reactor, log *slog.Logger) *Receiver {
	r := &Receiver{host: host, reactor: cores, log: log, group: group.New()}
	r.mu.streams = make(map[incomingKey]*incoming)
	return r
}

// Stop ends all streams, and waits for them.
func (r *Receiver) Stop() { r.group.Stop() }

// Chunk queues a chunk of a Raft snapshot for the goroutine of its stream. The first chunk opens the stream. Chunk
// never blocks the peer's connection: the queue holds a whole flow control window, so a full queue means that the
// sender has violated the protocol, and the stream is aborted.
func (r *Receiver) Chunk(from katakv.NodeID, c *wire.SnapshotChunk) {
	in, err := r.stream(from, c)
	if err != nil {
		r.answer(incomingKey{from, c.Stream}, &wire.SnapshotAck{Done: true, Error: err.Error()})
		return
	}
	if in == nil {
		return // the stream has ended
	}
	select {
	case in.chunks <- c:
	default:
		r.log.Warn("aborted a snapshot: its sender exceeded the flow control window", "node", uint64(from))
		r.end(in)
	}
}

// stream returns the incoming stream to which a chunk belongs. For the first chunk (sequence 0), it creates the stream
// and starts its goroutine, unless too many are open. For a later chunk of a stream that has ended, it returns nil.
func (r *Receiver) stream(from katakv.NodeID, c *wire.SnapshotChunk) (*incoming, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := incomingKey{from, c.Stream}
	if in := r.mu.streams[key]; in != nil || c.Sequence > 0 {
		return in, nil
	}
	// A former leader abandons its stream without notice. Its data must not take disk space until the timeout.
	for _, old := range r.mu.streams {
		if old.shard == c.Shard && old.term < c.Message.GetTerm() {
			r.endLocked(old)
		}
	}
	if len(r.mu.streams) >= maxIncoming {
		return nil, fmt.Errorf("%d snapshots are being received: try again later", maxIncoming)
	}
	in := newIncoming(key)
	in.shard, in.term = c.Shard, c.Message.GetTerm()
	if !r.group.Start(func() { r.stage(in) }) {
		return nil, group.ErrStopping
	}
	r.mu.streams[key] = in
	return in, nil
}

// end removes and ends a stream, unless that has happened already.
func (r *Receiver) end(in *incoming) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.streams[in.key] == in {
		r.endLocked(in)
	}
}

func (r *Receiver) endLocked(in *incoming) {
	delete(r.mu.streams, in.key)
	close(in.ended)
}

// PeerDown aborts the snapshots that are arriving from a node whose connection has broken.
func (r *Receiver) PeerDown(node katakv.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, in := range r.mu.streams {
		if key.from == node {
			r.endLocked(in)
		}
	}
}

func (r *Receiver) answer(key incomingKey, ack *wire.SnapshotAck) {
	ack.Stream = key.stream
	r.host.Send(key.from, ack) // if it is lost, the sender's timeout ends the stream
}

// Received returns how many complete snapshots have arrived.
func (r *Receiver) Received() uint64 { return r.received.Load() }

// stage is the goroutine of one incoming snapshot. It writes the records to staging files beside the engine's, and
// hands the complete snapshot to the shard's core. Then it reports success or failure to the sender.
func (r *Receiver) stage(in *incoming) {
	var staged reactor.Incoming
	err := r.fill(in, &staged)
	r.end(in)
	if err != nil {
		r.log.Warn("cannot receive a snapshot; the leader will retry", "node", uint64(in.key.from), "error", err)
		r.answer(in.key, &wire.SnapshotAck{Done: true, Error: err.Error()})
		return
	}
	r.received.Add(1)
	if r.reactor.Received(in.key.from, &staged) {
		r.answer(in.key, &wire.SnapshotAck{Done: true})
	}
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
		r.answer(in.key, &wire.SnapshotAck{Sequence: staged.Next})
	}
}

// next waits for the next chunk of a stream. It fails if the stream is aborted, the sender stays silent for too long,
// or the node stops.
func (r *Receiver) next(in *incoming) (*wire.SnapshotChunk, error) {
	select {
	case c := <-in.chunks:
		return c, nil
	case <-in.ended:
		return nil, fmt.Errorf("the connection broke, the shard has another leader, or the sender ignored its window")
	case <-clock.After(incomingTimeout):
		return nil, fmt.Errorf("no chunk within %v", incomingTimeout)
	case <-r.group.Stopped():
		return nil, group.ErrStopping
	}
}
