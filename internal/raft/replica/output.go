package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Output collects what replicas want done outside during one pass. The core hands it on and empties it.
type Output struct {
	// Updates go into the pass's one log batch, in order.
	Updates []raftlog.Update
	// Awaiting holds Raft messages to deliver, in order, once that batch is durable. If there is no update, they wait
	// for earlier batches.
	Awaiting []Awaiting
	// Messages go to other members of their shards.
	Messages []Outgoing
	// Sends are snapshots to stream to followers.
	Sends []SnapshotSend
	// Exhausted is set if a leader has evaluated so much that the pass should end.
	Exhausted bool
	Effects
}

// Effects is the part of an [Output] that the core passes on to its caller unchanged.
type Effects struct {
	// Completions answer requests.
	Completions []Completion
	// Written are the keys that leaders have written, while that is wanted. Send them before the completions, in order.
	// They may be lost.
	Written []wire.Written
	// Events are the key events to publish to clients, in order for each shard. Send them before the completions. They
	// may be lost.
	Events []keyevent.Event
	// Expired is how many expired keys leaders have deleted or replaced.
	Expired int
	// ClockStep is a step that a replica has just applied because a wall clock was wrong, or nil.
	ClockStep *layout.ClockStep
	// LongReads are requests to answer outside the core, because they take long.
	LongReads []*LongRead
	// WarmUps are requests whose data must be loaded outside the core.
	WarmUps []WarmUp
	// ExpirySearches look for expired keys, and must run outside the core; see [Replica.ExpirySearched].
	ExpirySearches []*expiry.Search
	// Measures are counts of what databases with a limit hold, to be made outside the core; see [Replica.Measured].
	Measures []*dbsize.Measure
	// Sizes are the sizes of such databases.
	Sizes []DatabaseSizes
	// Held are the shards whose leaders have begun to hold back writes. Call [WritePause.ResumeWrites] after [MaxHold].
	Held []katakv.ShardID
	// Pins are the states of shards for consistent snapshots. Store them before the completions are passed on.
	Pins []Pin
	// Unfinished are cross-shard transactions whose coordinator seems lost, and which this node must finish.
	Unfinished []Unfinished
	// Installs are received snapshots to be made durable in the engine.
	Installs []SnapshotInstall
	// Retentions are the disk work for retained log entries.
	Retentions []RetentionJob
	// Leaderships are the shards whose known leader changed.
	Leaderships []Leadership
	// Reconfigured are the changes of members that replicas have applied.
	Reconfigured []Reconfigured
	// Audits are states whose checksums are to be computed outside the core, at low priority. Verdicts are new results
	// of audits.
	Audits   []Audit
	Verdicts []Verdict
}

// refuse answers a request with an error.
func (o *Output) refuse(req *Request, err *katakv.Error) {
	o.Completions = append(o.Completions, Completion{Request: req, Err: err})
}

// Reconfigured describes the members of a shard from an index on.
type Reconfigured struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID // the one that has applied the change
	Index   katakv.Index
	Members *raftpb.ConfState // must not be changed
}

// Awaiting is a set of Raft messages that may be delivered once a batch is durable.
type Awaiting struct {
	Replica   *Replica
	Responses []*raftpb.Message
	stamp     ackStamp
}

// Outgoing is a message for another member of a shard.
type Outgoing struct {
	Shard   katakv.ShardID
	Message *raftpb.Message
	// Series is the series of the lease grant that covers the append which Message acknowledges; zero: none.
	Series wire.GrantSeries
}

// SnapshotSend asks for a shard's state to be streamed to a follower. Report the end with [Snapshots.Sent]. The
// receiver owns View and must close it.
type SnapshotSend struct {
	Shard   katakv.ShardID
	Message *raftpb.Message
	View    engine.Snapshot
}

// Installation is a received snapshot that is staged and verified, but not visible yet.
type Installation interface {
	// Slots returns the slots of the snapshot; nil for the meta shard.
	Slots() *slot.Range
	// Commit makes the snapshot the engine's state of the shard, and returns once that is durable. It blocks.
	Commit() (layout.Meta, error)
	// Abort discards the snapshot. It is safe after Commit.
	Abort()
}

// SnapshotInstall asks for a call of Installation.Commit. Report the end with [Replica.SnapshotInstalled].
type SnapshotInstall struct {
	Shard        katakv.ShardID
	Installation Installation
}

// Leadership is what a replica knows of its shard's leader.
type Leadership struct {
	Shard katakv.ShardID
	Term  katakv.Term
	// Leader is the leading replica, or zero while none is known. Leads says that it is this one.
	Leader katakv.ReplicaID
	Leads  bool
	// Left is true when this replica has left the shard. The other members may never have heard of its term.
	Left bool
}
