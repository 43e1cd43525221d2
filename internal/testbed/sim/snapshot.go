package sim

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// snapshotPatience is how long a sender waits for a stream to advance, and a receiver for the next chunk. It is far
	// shorter than in a real node, so that lost streams are repeated within a run.
	snapshotPatience = 3 * time.Second
	// snapshotWindow is larger than in a real node, and only each chunksPerAck-th chunk is acknowledged, because chunks
	// are tiny here.
	snapshotWindow, chunksPerAck = 512, 4
	// maxIncoming bounds the snapshots that a node receives at a time, as in a real node.
	maxIncoming = 8
)

// streamKey identifies a snapshot stream by its sender and the number that the sender gave it.
type streamKey struct {
	from   katakv.NodeID
	stream uint64
}

// chunkKey identifies a chunk of a stream.
type chunkKey struct {
	streamKey
	sequence uint32
}

// outgoingSnapshot is a stream that a node sends.
type outgoingSnapshot struct {
	core.SnapshotSend
	*reactor.Delivery
	// deliver begins the delivery of the chunks. They follow the bulk, if there is one.
	deliver func() *reactor.Delivery
	bulk    *bulk
	// timer counts the calls of pump that were scheduled. Only the last is made.
	timer int
	// readyAt is when the next chunk can have been read.
	readyAt time.Duration
}

// incomingSnapshot is a stream that a node receives.
type incomingSnapshot struct {
	reactor.Incoming
	hasDamage bool
}

// sendSnapshot reads the whole view at once and begins to send its chunks. The network may lose or corrupt them.
func (n *Node) sendSnapshot(s core.SnapshotSend) {
	n.streams++
	stream := n.streams
	n.cluster.witness.snapshotTaken(n, s)
	chunks, err := n.readChunks(stream, &s)
	if err = errors.Join(err, s.View.Close()); err != nil {
		n.cluster.fail(fmt.Errorf("%v: send snapshot of %v: %w", n.id, s.Shard, err))
		return
	}
	n.cluster.logf("%v sends a snapshot of %v at %d to %v",
		n.id, s.Shard, s.Message.GetSnapshot().GetMetadata().GetIndex(), s.To)
	transfer := time.Duration(len(chunks)) * n.cluster.opts.ChunkInterval
	n.cluster.longestTransfer = max(n.cluster.longestTransfer, transfer)
	read := func() (*wire.SnapshotChunk, error) {
		chunk := chunks[0]
		chunks = chunks[1:]
		return chunk, nil
	}
	limits := reactor.DeliveryLimits{
		Window: snapshotWindow, QueryAfter: snapshotPatience / 6, Timeout: snapshotPatience,
	}
	deliver := func() *reactor.Delivery { return reactor.NewDelivery(n.cluster.queue.now, stream, limits, read) }
	out := &outgoingSnapshot{SnapshotSend: s, Delivery: deliver(), deliver: deliver}
	out.bulk = n.newBulk(out)
	n.sending[stream] = out
	n.pumpAt(stream, n.cluster.queue.now)
}

// readChunks returns all chunks of a snapshot.
func (n *Node) readChunks(stream uint64, s *core.SnapshotSend) (chunks []*wire.SnapshotChunk, err error) {
	out, err := reactor.NewOutgoing(stream, s)
	if err != nil {
		return nil, err
	}
	for {
		chunk, err := out.Next(n.cluster.opts.ChunkBytes)
		if err != nil {
			return nil, err
		}
		if chunks = append(chunks, chunk); chunk.Final {
			return chunks, nil
		}
	}
}

// pumpAt schedules the next step of a stream, in place of any other.
func (n *Node) pumpAt(stream uint64, at time.Duration) {
	out := n.sending[stream]
	out.timer++
	timer := out.timer
	n.after(max(0, max(at, out.readyAt)-n.cluster.queue.now), kindStream, func() {
		if n.sending[stream] == out && out.timer == timer {
			n.pump(stream, out)
		}
	})
}

// pump sends the next message of a stream, if one is due.
func (n *Node) pump(stream uint64, out *outgoingSnapshot) {
	if out.bulk != nil && out.bulk.leftBytes > 0 {
		n.pumpBulk(stream, out)
		return
	}
	now, m := n.cluster.queue.now, n.router.Topology().Map
	message, err := out.Next(now, m.FeatureLevel)
	switch {
	case err != nil, !reactor.HasReplica(m, out.Shard, katakv.ReplicaID(out.Message.GetTo())):
		n.snapshotEnds(stream, false)
	case message == nil:
		n.pumpAt(stream, out.WakeAt())
	default:
		n.cluster.network.send(n.id, out.To, message)
		out.Sent(now, message)
		out.readyAt = now + n.cluster.opts.ChunkInterval
		n.pumpAt(stream, now)
	}
}

// snapshotAcknowledged handles the receiver's progress with a stream, or its result.
func (n *Node) snapshotAcknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	out := n.sending[ack.Stream]
	if out == nil || out.To != from {
		return
	}
	done, err := out.Acknowledge(n.cluster.queue.now, ack)
	if done || err != nil {
		n.snapshotEnds(ack.Stream, done)
		return
	}
	n.pumpAt(ack.Stream, n.cluster.queue.now)
}

// snapshotEnds reports the end of a stream to the core, once.
func (n *Node) snapshotEnds(stream uint64, ok bool) {
	out := n.sending[stream]
	if out == nil {
		return
	}
	delete(n.sending, stream)
	reactor.Sent(host{n}, &out.SnapshotSend, ok)
}

// streamsDown interrupts the streams to a node whose connection broke.
func (n *Node) streamsDown(peer katakv.NodeID) {
	for stream := uint64(1); stream <= n.streams; stream++ { // in a fixed order, unlike ranging over the map
		out := n.sending[stream]
		if out == nil || out.To != peer {
			continue
		}
		err := out.Interrupt(n.cluster.queue.now, n.router.Topology().Map.FeatureLevel)
		if err != nil {
			n.snapshotEnds(stream, false)
		} else {
			n.pumpAt(stream, n.cluster.queue.now)
		}
	}
}

func (n *Node) dropStaged(key streamKey) {
	if in := n.staged[key]; in != nil {
		delete(n.staged, key)
		in.Abort()
	}
}

// receiveChunk adds a chunk to its snapshot. It ignores all but the next chunk.
func (n *Node) receiveChunk(from katakv.NodeID, chunk *wire.SnapshotChunk) {
	key := streamKey{from, chunk.Stream}
	in := n.staged[key]
	switch {
	case in != nil && chunk.Sequence != in.Next:
		return
	case in != nil:
	case chunk.Sequence != 0:
		return // the stream has ended already
	case len(n.staged) >= maxIncoming:
		n.answerStream(key, fmt.Errorf("%d snapshots are being received", maxIncoming))
		return
	default:
		in = &incomingSnapshot{}
		n.staged[key] = in
		n.expireStaged(key, in)
	}
	sound, wasDamaged := n.cluster.network.damaged[chunkKey{key, chunk.Sequence}]
	in.hasDamage = in.hasDamage || wasDamaged && !bytes.Equal(chunk.Data, sound)
	err := in.Add(n.router.Topology(), n.disk.engine, chunk)
	if err == nil && chunk.Sequence == 0 && n.search != nil {
		n.search.indexer.ExpectSnapshot(chunk.Shard, in.Index())
	}
	if err == nil && !chunk.Final {
		if in.Next%chunksPerAck == 0 {
			n.cluster.network.send(n.id, from, &wire.SnapshotAck{Stream: key.stream, Sequence: in.Next})
		}
		return
	}
	delete(n.staged, key)
	if err == nil {
		if in.hasDamage {
			n.cluster.fail(fmt.Errorf("%v takes a snapshot of %v from %v for whole that was damaged on its way",
				n.id, chunk.Shard, from))
		}
		n.reactor.Received(from, &in.Incoming)
	}
	n.answerStream(key, err)
}

// expireStaged drops a stream that receives no chunk for snapshotPatience.
func (n *Node) expireStaged(key streamKey, in *incomingSnapshot) {
	seen := in.Next
	n.after(snapshotPatience, kindStream, func() {
		switch {
		case n.staged[key] != in:
		case in.Next == seen:
			n.dropStaged(key)
		default:
			n.expireStaged(key, in)
		}
	})
}

// answerQuery tells the sender of a stream where to resume, or how the stream has ended.
func (n *Node) answerQuery(key streamKey) {
	ack := &wire.SnapshotAck{Stream: key.stream, AnswersQuery: true}
	if in := n.staged[key]; in != nil {
		ack.Sequence, ack.Wanted = in.Next, in.Next
	} else if outcome := n.outcomes[key]; outcome != nil {
		ack = outcome
	}
	n.cluster.network.send(n.id, key.from, ack)
}

func (n *Node) answerStream(key streamKey, err error) {
	ack := &wire.SnapshotAck{Stream: key.stream, Done: true}
	if err != nil {
		ack.Error = err.Error()
	}
	n.outcomes[key] = ack
	n.cluster.network.send(n.id, key.from, ack)
}
