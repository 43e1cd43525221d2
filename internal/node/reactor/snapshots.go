package reactor

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
)

// Outgoing divides a snapshot into the chunks of a stream.
type Outgoing struct {
	Reader *snapshot.Reader
	stream uint64
	send   *core.SnapshotSend
	next   uint32
}

// NewOutgoing returns the stream for a snapshot. This node must use each stream number only once.
func NewOutgoing(stream uint64, send *core.SnapshotSend) (*Outgoing, error) {
	reader, err := snapshot.NewReader(send.View, send.Shard)
	return &Outgoing{Reader: reader, stream: stream, send: send}, err
}

// Next returns the next chunk of a Raft snapshot for a follower, with at most maxBytes of data. Only the first chunk
// carries the Raft message with the snapshot's metadata.
func (o *Outgoing) Next(maxBytes int) (*wire.SnapshotChunk, error) {
	data, final, err := o.Reader.Next(maxBytes)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	c := &wire.SnapshotChunk{
		Stream: o.stream, Shard: o.send.Shard,
		From: katakv.ReplicaID(o.send.Message.GetFrom()), To: katakv.ReplicaID(o.send.Message.GetTo()),
		Sequence: o.next, Data: data, Final: final,
	}
	if o.next == 0 {
		c.Message = o.send.Message
	}
	o.next++
	return c, nil
}

// Sent tells a core whether one of its snapshots has arrived.
func Sent(c Core, send *core.SnapshotSend, ok bool) {
	c.Put(Event{Do: func(state *core.Core) error {
		state.SnapshotSent(send.Shard, katakv.ReplicaID(send.Message.GetTo()), ok)
		return nil
	}})
}

// HasReplica reports whether a cluster map still has the target of a snapshot. If not, its move was cancelled or its
// node removed, and both sides end the stream.
func HasReplica(m *placement.Map, shard katakv.ShardID, id katakv.ReplicaID) bool {
	s := m.Shard(shard)
	if s == nil {
		return false
	}
	_, found := s.Replica(id)
	return found
}

// Incoming stages the chunks of a Raft snapshot separately from the engine's data. The zero value is ready for the
// first chunk.
type Incoming struct {
	Next   uint32 // the number of the next chunk
	first  *wire.SnapshotChunk
	staged *snapshot.Installer
}

// Add adds a chunk. After an error the stream is over, and its data is deleted.
func (in *Incoming) Add(t *router.Topology, e engine.Engine, c *wire.SnapshotChunk) error {
	err := in.add(t, e, c)
	if err != nil {
		in.Abort()
	}
	return err
}

// add stages the next chunk of an incoming Raft snapshot. The first chunk opens the staging area, and the final one
// completes it. The caller must pass the chunks in order.
func (in *Incoming) add(t *router.Topology, e engine.Engine, c *wire.SnapshotChunk) (err error) {
	if c.Sequence != in.Next {
		return fmt.Errorf("received chunk %d instead of %d", c.Sequence, in.Next)
	}
	in.Next++
	if in.first == nil {
		if in.staged, err = openSnapshot(t, e, c); err != nil {
			return err
		}
		in.first = c
	}
	if err := in.staged.Add(c.Data); err != nil || !c.Final {
		return err
	}
	return in.staged.Complete()
}

// openSnapshot checks the first chunk of an incoming Raft snapshot, and returns an installer that stages its data. It
// refuses the snapshot unless the cluster map places the target replica on this node. The slot range comes from the
// snapshot if possible, because the shard may have been split since.
func openSnapshot(t *router.Topology, e engine.Engine, c *wire.SnapshotChunk) (*snapshot.Installer, error) {
	if c.Message == nil {
		return nil, errors.New("the first chunk has no message")
	}
	s := t.Map.Shard(c.Shard)
	if s == nil {
		return nil, fmt.Errorf("%v is not in the map of epoch %d", c.Shard, t.Map.Epoch)
	}
	if here, ok := s.ReplicaOn(t.Self); !ok || here.ID != c.To {
		return nil, fmt.Errorf("replica %v of %v is not on this node", c.To, c.Shard)
	}
	slots, err := layout.DecodeSlots(c.Message.GetSnapshot().GetData())
	if err != nil {
		return nil, err
	}
	if slots == nil { // the meta shard, or the sender is from before shards could be split
		slots = s.Slots
	}
	return snapshot.NewInstaller(e, c.Shard, c.To, slots)
}

// Index returns the log index of the snapshot, once a chunk has been added.
func (in *Incoming) Index() katakv.Index {
	return katakv.Index(in.first.Message.GetSnapshot().GetMetadata().GetIndex())
}

// Abort deletes what was collected.
func (in *Incoming) Abort() {
	if in.staged != nil {
		in.staged.Abort()
	}
}

// Received hands a completely staged Raft snapshot to the core that owns its shard. If that core has stopped, it
// deletes the staged data and returns false.
func (m *Reactor) Received(from katakv.NodeID, in *Incoming) bool {
	cores := m.host.Cores()
	ok := cores[CoreOf(in.first.Shard, len(cores))].Put(Event{Do: func(c *core.Core) error {
		c.SnapshotReceived(from, in.first.Shard, in.first.Message, in.staged)
		return nil
	}})
	if !ok {
		in.Abort()
	}
	return ok
}

// IndexSources returns the nodes from which this one may copy the search indexes of a shard. The leader is the last,
// because it answers the searches meanwhile.
func (m *Reactor) IndexSources(shard katakv.ShardID) (nodes []katakv.NodeID) {
	t := m.host.Topology()
	s := t.Map.Shard(shard)
	if s == nil || s.Slots == nil {
		return nil
	}
	suspects, _ := m.PeerStates()
	for _, r := range s.Replicas {
		if r.Node != t.Self && !r.Quarantined && !slices.Contains(suspects, r.Node) {
			nodes = append(nodes, r.Node)
		}
	}
	_, leader := t.ShardAt(s.Slots.First)
	if at := slices.Index(nodes, leader); at >= 0 {
		nodes = append(slices.Delete(nodes, at, at+1), leader)
	}
	return nodes
}
