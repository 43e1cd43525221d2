package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
)

const (
	// snapshotPatience is how long a sender waits for the acknowledgement after the last chunk, and a receiver for the
	// next chunk. It is far shorter than in a real node, so that lost streams are repeated within a run.
	snapshotPatience = 3 * time.Second
	// maxIncoming bounds the snapshots that a node receives at a time, as in a real node.
	maxIncoming = 8
)

// streamKey identifies a snapshot stream by its sender and the number that the sender gave it.
type streamKey struct {
	from   katakv.NodeID
	stream uint64
}

// sendSnapshot reads the whole view at once and begins to send its chunks. The network may lose or corrupt them.
func (n *Node) sendSnapshot(s core.SnapshotSend) {
	n.streams++
	stream := n.streams
	n.sending[stream] = &s
	n.cluster.witness.snapshotTaken(n, s)
	chunks, err := n.readChunks(stream, &s)
	if err = errors.Join(err, s.View.Close()); err != nil {
		n.cluster.fail(fmt.Errorf("%v: send snapshot of %v: %w", n.id, s.Shard, err))
		return
	}
	n.cluster.logf("%v sends a snapshot of %v at %d to %v",
		n.id, s.Shard, s.Message.GetSnapshot().GetMetadata().GetIndex(), s.To)
	n.after(0, kindStream, func() { n.sendChunks(s.To, chunks) })
	transfer := time.Duration(len(chunks)) * n.cluster.opts.ChunkInterval
	n.cluster.longestTransfer = max(n.cluster.longestTransfer, transfer)
	n.after(transfer+snapshotPatience, kindStream, func() { n.snapshotEnds(stream, false) })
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

// sendChunks sends the first chunk and schedules the next, so that a stream costs no more events once it has ended.
func (n *Node) sendChunks(to katakv.NodeID, chunks []*wire.SnapshotChunk) {
	if n.sending[chunks[0].Stream] == nil {
		return
	}
	n.cluster.network.send(n.id, to, chunks[0])
	if len(chunks) > 1 {
		n.after(n.cluster.opts.ChunkInterval, kindStream, func() { n.sendChunks(to, chunks[1:]) })
	}
}

// snapshotAcknowledged handles the receiver's result of a stream.
func (n *Node) snapshotAcknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	if out := n.sending[ack.Stream]; out != nil && out.To == from && ack.Done {
		n.snapshotEnds(ack.Stream, ack.Error == "")
	}
}

// snapshotEnds reports the end of a stream to the core, once.
func (n *Node) snapshotEnds(stream uint64, ok bool) {
	out := n.sending[stream]
	if out == nil {
		return
	}
	delete(n.sending, stream)
	reactor.Sent(host{n}, out, ok)
}

// streamsDown ends the streams from and to a node whose connection broke.
func (n *Node) streamsDown(peer katakv.NodeID) {
	for stream := uint64(1); stream <= n.streams; stream++ { // in a fixed order, unlike ranging over the map
		if out := n.sending[stream]; out != nil && out.To == peer {
			n.snapshotEnds(stream, false)
		}
	}
	for key := range n.staged { // the order does not matter
		if key.from == peer {
			n.dropStaged(key)
		}
	}
}

func (n *Node) dropStaged(key streamKey) {
	if in := n.staged[key]; in != nil {
		delete(n.staged, key)
		in.Abort()
	}
}

// receiveChunk adds a chunk to its snapshot. If it is not the next chunk, the stream fails.
func (n *Node) receiveChunk(from katakv.NodeID, chunk *wire.SnapshotChunk) {
	key := streamKey{from, chunk.Stream}
	in := n.staged[key]
	switch {
	case in != nil:
	case chunk.Sequence != 0:
		return // the stream has ended already
	case len(n.staged) >= maxIncoming:
		n.answerStream(key, fmt.Errorf("%d snapshots are being received", maxIncoming))
		return
	default:
		in = &reactor.Incoming{}
		n.staged[key] = in
		n.expireStaged(key, in)
	}
	err := in.Add(n.router.Topology(), n.disk.engine, chunk)
	if err == nil && chunk.Sequence == 0 && n.search != nil {
		n.search.indexer.ExpectSnapshot(chunk.Shard, in.Index())
	}
	if err == nil && !chunk.Final {
		return
	}
	delete(n.staged, key)
	if err == nil {
		if n.cluster.network.damaged[key] {
			n.cluster.fail(fmt.Errorf("%v takes a snapshot of %v from %v for whole that was damaged on its way",
				n.id, chunk.Shard, from))
		}
		n.reactor.Received(from, in)
	}
	n.answerStream(key, err)
}

// expireStaged drops a stream that receives no chunk for snapshotPatience.
func (n *Node) expireStaged(key streamKey, in *reactor.Incoming) {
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

func (n *Node) answerStream(key streamKey, err error) {
	ack := &wire.SnapshotAck{Stream: key.stream, Done: true}
	if err != nil {
		ack.Error = err.Error()
	}
	n.cluster.network.send(n.id, key.from, ack)
}
