package wire

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/quota"
	"github.com/katakv/katakv/internal/store/space"
)

// Class is the kind of connection on which a message travels, so that a large value never delays a heartbeat.
type Class uint8

// The classes, most urgent first.
const (
	ClassControl Class = iota // heartbeats, votes, read indexes, gossip: small and urgent
	ClassLog                  // log appends and their answers
	ClassBulk                 // forwarded requests, snapshots
	ClassCount
)

// String returns the class's name: "control", "log" or "bulk".
func (c Class) String() string {
	switch c {
	case ClassControl:
		return "control"
	case ClassLog:
		return "log"
	case ClassBulk:
		return "bulk"
	default:
		return fmt.Sprintf("class-%d", uint8(c))
	}
}

// Message is one of the pointer types of this package.
type Message interface {
	// Class returns the kind of connection on which the message travels.
	Class() Class
	// appendTo implements [Append].
	appendTo(dst []byte) []byte
}

// RaftBatch has the Raft messages of one pass of the core for one peer and one class.
type RaftBatch struct {
	Control bool // only heartbeats, votes and read indexes
	Items   []RaftItem
}

// RaftItem is one Raft message for one replica. Message.From and To are replica ids.
type RaftItem struct {
	Shard   katakv.ShardID
	Message *raftpb.Message
	// Series is set in the acknowledgement of an append: it identifies the lease grant to the leader's node that was
	// valid then; zero: none was.
	Series GrantSeries
}

// GrantSeries identifies one node's uninterrupted series of lease grants to another (see package liveness). The zero
// value means none.
type GrantSeries struct {
	Boot  katakv.BootID // of the granting node
	Count uint64        // number of the series since that boot
}

// Before reports whether the node opened s before other.
func (s GrantSeries) Before(other GrantSeries) bool {
	return s.Boot < other.Boot || (s.Boot == other.Boot && s.Count < other.Count)
}

// Class returns ClassControl or ClassLog.
func (b *RaftBatch) Class() Class {
	if b.Control {
		return ClassControl
	}
	return ClassLog
}

// Forward asks the node that leads a shard to execute operations on behalf of a client, in order and as a unit: either
// all are offered to the leader or none.
type Forward struct {
	ID    uint64 // chosen by the sender, unique among its forwards in flight
	Shard katakv.ShardID
	Epoch katakv.Epoch
	// Read is the consistency of operations that all read. Any replica that has applied Index may then answer them. For
	// operations that write, Index is the time until which they may be proposed, by the receiver's clock as its probes
	// show it; 0: at any time.
	Read  katakv.Consistency
	Index katakv.Index
	// Operations are empty to cancel the forward with the same id, because the client that waited for elements has
	// gone.
	Operations []command.Operation
	// Journey asks for a report of how the operations were executed.
	Journey bool
	// Waited is how long a write had waited at a leader that has refused it as overdue; zero: it has not.
	Waited time.Duration
	// Scripts is only set between the two [ScriptTable]s of a connection.
	Scripts []ScriptEntry
	// Invalid is set by the decoder if this program cannot execute one of the operations. The receiver must answer with
	// this error, and not use the operations. The connection, which other clients' requests share, stays usable.
	Invalid *katakv.Error
}

// Class returns ClassBulk.
func (*Forward) Class() Class { return ClassBulk }

// ForwardReply answers a Forward.
type ForwardReply struct {
	ID          uint64
	Index       katakv.Index    // as in replica.Completion
	Consistency katakv.Level    // the consistency of the replies
	Age         time.Duration   // how old the replies were at most when they were made; katakv.UnknownAge
	Replies     []command.Reply // one each operation, unless Err is set
	Err         *katakv.Error
	// Journey reports how the operations were executed, if the forward asked for it.
	Journey journey.Report
}

// Class returns ClassBulk.
func (*ForwardReply) Class() Class { return ClassBulk }

// Gossip is what a node regularly reports to all others about itself: the epoch of its cluster map, so that nodes with
// an older map can request it, the shards that it leads, and its condition.
type Gossip struct {
	GossipVersion uint64 // rises with each change; the receiver's answers to probes confirm it
	Epoch         katakv.Epoch
	Leading       []Leading
	// Peer is the address of the sender, which the map may not have yet.
	Peer string
	// Stopping says that the sender has disconnected its clients, and is about to stop. See [Gossip.Leaves].
	Stopping bool
	// Suspects are the nodes from which the sender hears nothing.
	Suspects []katakv.NodeID
	Measured Measured
	// Version is the version of the sender's program.
	Version string
	// DiskNearlyFull says that the sender should not get leaderships while other nodes have space.
	DiskNearlyFull bool
	// DiskReserve is what is left on a nearly full disk.
	DiskReserve space.Reserve
	// Usages are the sizes of the shards that the sender leads, if all databases share a limit.
	Usages []quota.Usage
	// Lagging are voters of shards that the sender leads whose logs are not complete yet.
	Lagging []Lagging
	// ArchivedUntil is set if the cluster's archive is behind: it lacks changes, after that time, of shards that the
	// sender leads. In seconds since 1970.
	ArchivedUntil uint64
	// ArchiveProblem says why.
	ArchiveProblem string
	// SameMeasured says that Measured is left out, since the receiver has it from an earlier gossip.
	SameMeasured bool
	// Locked are the shards, of those that the sender leads, in which a transaction has locked keys for long.
	Locked []Locked
	// Clients describes the sender's client ports and their traffic.
	Clients Clients
	// CertificateExpiry is when the sender's TLS certificate expires, in seconds since 1970; zero: it has none.
	CertificateExpiry uint64
	// FullDatabases has a bit for each database that has recently rejected writes of the sender's clients with OOM.
	FullDatabases uint64
	// Latency says how fast the sender's disk and network are.
	Latency Latency
	// Busy says that a core of the sender has large work, which delays requests.
	Busy bool
	// Indexes describes the sender's search indexes.
	Indexes Indexes
	// Reindexing are the shards whose search indexes the sender is rebuilding. Other nodes should lead them.
	Reindexing []katakv.ShardID
	// Refusals describe limits that the sender's clients have recently run into.
	Refusals []string
	// HistoryBudget is how much change history the sender's disk has space for.
	HistoryBudget int64
	// Pressure is that of the sender's state engine.
	Pressure engine.Pressure
}

// MaxRefusals bounds [Gossip.Refusals] to what a status can show for one node.
const MaxRefusals = 3

// Indexes describes the search indexes of a node.
type Indexes struct {
	// Stamp identifies the definitions that the node has read; zero: there are none.
	Stamp uint64
	// Building is the number of indexes that the node is building, and Percent their mean progress.
	Building, Percent uint64
}

// Locked says since when a transaction has locked keys of a shard.
type Locked struct {
	Shard katakv.ShardID
	Since uint64 // in milliseconds since 1970
}

// Lagging is a node whose replica of a shard lacks log entries.
type Lagging struct {
	Shard katakv.ShardID
	Node  katakv.NodeID
}

// Measured has the measurements of a node.
type Measured struct {
	// Usages has a row for each replica, by shard.
	Usages []Usage
	// Copies has a row for each replica that a leader on this node is copying, by shard.
	Copies []Copy
	// CopyRate is how many bytes a second the node recently sent while it copied replicas; 0: not enough data.
	CopyRate uint64
	// Disk is zero if the node cannot measure it. It is at least as recent as the sizes in Usages.
	Disk Disk
}

// Disk has the fields of [placement.Disk].
type Disk struct{ DataBytes, FreeBytes, ReserveBytes, CapacityBytes int64 }

// Usage has a node's measurements of its replica of one shard.
type Usage struct {
	Shard katakv.ShardID
	// Bytes is about how much disk space the replica's state takes.
	Bytes uint64
	// Reads and Writes are how many operations the replica recently answered, over a period that package usage defines.
	Reads, Writes uint64
	// HalfBytes and HalfLoad are the slots at which a split would halve size and load; see [placement.Usage].
	HalfBytes, HalfLoad katakv.Slot
}

// Copy is the progress of a learner, or of a voter that is catching up.
type Copy struct {
	Shard katakv.ShardID
	// Sent and Left are how many bytes of the snapshot were sent and remain; Left is an estimate. Both are 0 when the
	// snapshot is complete.
	Sent, Left uint64
	// Behind is how many log entries it lacks.
	Behind uint64

	Node katakv.NodeID
	// LogBytes is about the size of the entries that it lacks, or will lack after the snapshot.
	LogBytes uint64
	// Seconds is the estimated time until it has caught up; zero: unknown.
	Seconds uint64
	// Stalled is set while the snapshot does not advance, or keeps starting again.
	Stalled bool
}

// Leading says that the sender leads a shard in a term.
type Leading struct {
	Shard katakv.ShardID
	Term  katakv.Term
}

// Class returns ClassControl.
func (*Gossip) Class() Class { return ClassControl }

// Probe asks a node for a sign of life, and for a lease grant: not to vote against leaders on the sender for a while.
type Probe struct {
	Boot katakv.BootID // of the sender
	Sent time.Duration // by the sender's clock, which only the sender can interpret
}

// Class returns ClassControl.
func (*Probe) Class() Class { return ClassControl }

// ProbeAnswer answers a Probe and carries the lease grant.
type ProbeAnswer struct {
	Series GrantSeries   // of the grant; its boot is that of the sender of the answer
	Boot   katakv.BootID // copied from the probe
	Sent   time.Duration // the probe's
	// Grant is how long a lease may rely on the grant, counted from the arrival of the probe; 0: not at all.
	Grant time.Duration
	// GossipVersion is the version of the receiver's gossip that the sender of the answer has; 0: none.
	GossipVersion uint64
	// Wall is the sender's wall clock without a step that it holds back, in milliseconds since 1970.
	Wall       int64
	ClockSteps ClockSteps
}

// ClockSteps describes the steps of a node's wall clock. Steps back are negative.
type ClockSteps struct {
	// Held is a step that the node does not follow yet, and Recent the latest step of the last minutes.
	Held, Recent time.Duration
}

// Class returns ClassControl.
func (*ProbeAnswer) Class() Class { return ClassControl }

// MapRequest asks for the cluster map if it is newer than Epoch.
type MapRequest struct {
	Epoch katakv.Epoch
	// Differences says that differences from the map at Epoch will do.
	Differences bool
}

// Class returns ClassControl.
func (*MapRequest) Class() Class { return ClassControl }

// MapReply carries an encoded placement.Map, or differences that lead to it.
type MapReply struct {
	Map []byte
	// Differences are each an encoded placement.Difference. They are sent only to nodes that ask for them.
	Differences [][]byte
}

// Class returns ClassBulk: a map can be large.
func (*MapReply) Class() Class { return ClassBulk }

// SnapshotChunk is one chunk of a shard's state that is sent to a follower. Sequence counts from 0. The first chunk has
// the Raft message (MsgSnap), the last has Final set. Data is a sequence of kv snapshot records.
type SnapshotChunk struct {
	Stream   uint64 // chosen by the sender, unique among its streams
	Shard    katakv.ShardID
	From, To katakv.ReplicaID
	Sequence uint32
	Message  *raftpb.Message // first chunk only
	Data     []byte
	Final    bool
}

// Class returns ClassBulk.
func (*SnapshotChunk) Class() Class { return ClassBulk }

// SnapshotAck tells the sender how many chunks of a stream the receiver has staged, for flow control, and how the
// stream ended.
type SnapshotAck struct {
	Stream   uint64
	Sequence uint32 // chunks below this one are staged
	Done     bool   // the stream is over
	Error    string // why the stream was refused or failed; empty if it was not

	// AnswersQuery marks the answer to a [SnapshotQuery]. Wanted is then the first chunk that has not arrived.
	AnswersQuery bool
	Wanted       uint32
}

// Class returns ClassBulk.
func (*SnapshotAck) Class() Class { return ClassBulk }

// SnapshotQuery asks the receiver of a stream where to resume. It needs feature.ResumedSnapshots.
type SnapshotQuery struct{ Stream uint64 }

// Class returns ClassBulk, so that the query arrives after the chunks that were sent before it.
func (*SnapshotQuery) Class() Class { return ClassBulk }
