package core

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Effects is what the caller must do after a pass. It belongs to the caller. It is passed by value, since one write
// takes several passes on each node, and allocating it for each would be a quarter of the bytes that a write allocates.
type Effects struct {
	// Where the comments of these effects name a method of a replica, call the core's method instead: Measured,
	// ExpirySearched, ResumeWrites, SnapshotInstalled, RetentionFinished or Audited.
	replica.Effects
	// Log must be made durable, and then reported with LogDurable(LogSeq); nil: there is nothing to write.
	Log    *raftlog.Batch
	LogSeq uint64
	// Frames are messages to peers; they may be lost.
	Frames []Frame
	// Sends are snapshots to stream; report each with SnapshotSent.
	Sends []SnapshotSend
	// Destroyed are the replicas whose state was deleted. Make the engine durable, then report them with Forget.
	Destroyed []raftlog.ReplicaKey
	// Divided are the shards of which a split has made a replica here. Make the engine durable, then report them to all
	// cores with StartReplicas.
	Divided []katakv.ShardID
	// Freed says that slots may have become free for which some core waits to create a replica. Call StartReplicas
	// of all cores.
	Freed bool
	// Flush asks to make the engine durable soon. Nothing waits for that.
	Flush bool
	// Map is the new encoded cluster map, if this core applied a change to it.
	Map []byte
	// Findings are the map changes that follow from Verdicts. They are repeated until the map has them.
	Findings []placement.Change
	// Troubles has a report for each shard led here whose lagging voters or long-held locks have changed.
	Troubles []Trouble
	// More means that another pass should follow at once, since work is left.
	More bool
}

// Frame is one message for one peer.
type Frame struct {
	To      katakv.NodeID
	Message *wire.RaftBatch
}

// SnapshotSend is a snapshot to stream to a node.
type SnapshotSend struct {
	To katakv.NodeID
	replica.SnapshotSend
}

// effects ends a pass: it turns the output of all replicas into the I/O that the caller must do, and clears that
// output. The log updates become one numbered batch, and the Raft messages one frame for each peer and class of
// connection.
func (c *Core) effects() Effects {
	findings := c.takeFindings()
	fx := Effects{
		Effects:   c.out.Effects,
		Destroyed: c.destroyed,
		Divided:   c.divided,
		Freed:     c.freed,
		Flush:     c.writer.WantsFlush(),
		Map:       c.writer.MapChanged(),
		Findings:  findings,
		Troubles:  c.troubles,
		More:      len(c.dirty) > 0,
	}
	if len(c.out.Updates) > 0 {
		c.seq++
		fx.Log, fx.LogSeq = &raftlog.Batch{Updates: c.out.Updates}, c.seq
	}
	// If this pass has written nothing, the responses wait for the previous batch. It may still be on its way to the
	// disk, with the entries or the vote that they acknowledge.
	if len(c.out.Awaiting) > 0 {
		c.awaiting = append(c.awaiting, awaitingBatch{seq: c.seq, waiting: c.out.Awaiting})
	}
	c.streams += len(c.out.Sends)
	for i := range c.out.Sends {
		send := &c.out.Sends[i]
		fx.Sends = append(fx.Sends, SnapshotSend{
			To: c.nodeOf[katakv.ReplicaID(send.Message.GetTo())], SnapshotSend: *send,
		})
	}
	for _, m := range c.out.Messages {
		c.outboxes.add(c.nodeOf[katakv.ReplicaID(m.Message.GetTo())], m)
	}
	fx.Frames = c.outboxes.frames()
	c.out, c.destroyed, c.divided, c.freed, c.troubles = replica.Output{}, nil, nil, false, nil
	return fx
}

// maxReusedCompletions keeps one burst of requests from holding memory for good.
const maxReusedCompletions = 1024

// Reuse returns the slice [Effects.Completions] to the core, so that the next pass need not allocate one. Call it once
// nothing refers to the slice.
func (c *Core) Reuse(completions []replica.Completion) {
	if c.out.Completions == nil && cap(completions) <= maxReusedCompletions {
		clear(completions)
		c.out.Completions = completions[:0]
	}
}

// outboxes collects the messages of a pass by peer and class of connection, in order of first use.
type outboxes struct {
	boxes []outbox
}

// outbox holds the messages for one node, by class of connection.
type outbox struct {
	node         katakv.NodeID
	log, control []wire.RaftItem
}

// isControl reports whether Raft messages of a type are small and urgent, like heartbeats and votes. They travel on
// another connection than appends, so that large log entries cannot delay them.
func isControl(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp:
		return false
	default:
		return true
	}
}

// add queues a Raft message for a node, with either its control messages or its log messages. Each group becomes one
// frame, on its own connection.
func (o *outboxes) add(node katakv.NodeID, m replica.Outgoing) {
	if node == 0 {
		return // the map no longer has this member
	}
	i := 0
	for i < len(o.boxes) && o.boxes[i].node != node {
		i++
	}
	if i == len(o.boxes) {
		o.boxes = append(o.boxes, outbox{node: node})
	}
	item := wire.RaftItem{Shard: m.Shard, Message: m.Message, Series: m.Series}
	if isControl(m.Message.GetType()) {
		o.boxes[i].control = append(o.boxes[i].control, item)
	} else {
		o.boxes[i].log = append(o.boxes[i].log, item)
	}
}

// frames empties the outboxes into at most two frames for each node: one with control messages such as heartbeats and
// votes, and one with appends and their responses.
func (o *outboxes) frames() []Frame {
	var frames []Frame
	for i := range o.boxes {
		b := &o.boxes[i]
		if len(b.control) > 0 {
			frames = append(frames, Frame{To: b.node, Message: &wire.RaftBatch{Control: true, Items: b.control}})
		}
		if len(b.log) > 0 {
			frames = append(frames, Frame{To: b.node, Message: &wire.RaftBatch{Items: b.log}})
		}
		// The frames own these slices now, so their memory must not be reused.
		b.control, b.log = nil, nil
	}
	return frames
}
