package reactor

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/expiry"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// Host is the process around a reactor. None of its methods blocks.
type Host interface {
	// Cores returns the cores of the node, always in the same order. Before the node belongs to a cluster there are
	// none.
	Cores() []Core

	// Monotonic reads the clock of the router. Boot reads the clock that also runs while the computer is suspended, for
	// all times that concern other nodes.
	Monotonic() time.Duration
	Boot() time.Duration
	// Time reads the clocks for a core.
	Time() replica.Time

	// Send queues a message for a node; false: the queue is full, or there is no connection.
	Send(to katakv.NodeID, message wire.Message) bool
	// Read answers a peer's forward with [Reactor.Reply] if it only reads and read leases allow that; false: the caller
	// must give the forward to the router. If Read has accepted a forward and then cannot answer it, it calls
	// [Reactor.Forward].
	Read(from katakv.NodeID, f *wire.Forward) bool
	// Chunk and Queried handle the messages of a snapshot that arrives, and Acknowledged those of one that is sent.
	Chunk(from katakv.NodeID, chunk *wire.SnapshotChunk)
	Queried(from katakv.NodeID, query *wire.SnapshotQuery)
	Acknowledged(from katakv.NodeID, ack *wire.SnapshotAck)

	// Run carries out a task concurrently, and then calls its Done.
	Run(e *Task)
	// Answer notifies the caller of a batch that all replies have arrived.
	Answer(batch *router.Batch)
	// Publish stores a new view of the cluster, and Topology returns the newest.
	Publish(t *router.Topology)
	Topology() *router.Topology
	// Answered returns how many operations the replicas of this node have answered.
	Answered() uint64
	// SetGrants stores the lease grants of other nodes, and Grants returns them.
	SetGrants(grants map[katakv.NodeID]replica.Grant)
	Grants() map[katakv.NodeID]replica.Grant
	// Judged is called when a node becomes suspected, or answers again.
	Judged(v liveness.Verdict)
	// ClockChanged is called when the node's wall clock steps, and when that step is followed or reverted.
	ClockChanged(change ClockChange)
	// SetDozing says whether periodic calls may be as rare as [DozeInterval]. Once they may not, they are due at once.
	// It is called under the lock of the router.
	SetDozing(dozing bool)

	// Adopt makes a cluster map durable if it is newer than the current one, and then calls [Reactor.SetMap] and
	// [Reactor.ApplyMap].
	Adopt(encoded []byte)
	// AdoptMap does the same with a map that is decoded already.
	AdoptMap(m *placement.Map)
	// Own returns the part of this node's gossip that only the process knows. If Epoch is set, the node confirms no
	// newer map, because it does not enforce one yet.
	Own() wire.Gossip
}

// Core is the queue of a core, and the work that is done for it outside.
type Core interface {
	// Put queues an event for the next pass; false: the core has ended. For an event from a peer it may block until the
	// queue has capacity.
	Put(e Event) bool
	// PutLater puts an event after a time.
	PutLater(after time.Duration, e Event)
	// Submit queues requests, in order.
	Submit(requests []*replica.Request)
	// WaitingSince returns since when, by Boot, the oldest event waits for a pass; zero: none waits.
	WaitingSince() time.Duration
	// Busy reports whether the core has reported large work within the last [replica.BusyGrace].
	Busy() bool
	// Wake requests a pass.
	Wake()

	// Passed sees the effects of a pass before they are carried out.
	Passed(fx core.Effects)
	// Write makes a log batch durable, after all earlier ones, and then puts an [Event] with its number.
	Write(batch *raftlog.Batch, seq uint64)
	// Do carries out work concurrently, and then calls [Reactor.Finished].
	Do(w *Work)
	// Stream sends a snapshot, and then calls [Sent].
	Stream(s core.SnapshotSend)
	// Retain runs a job concurrently, and then calls [core.Core.RetentionFinished].
	Retain(job replica.RetentionJob)
	// RunLongRead answers a read outside the core, because it may take long.
	RunLongRead(c *replica.LongRead)
	// WarmUp loads data outside the core, and then submits the request that needs it, if there is one.
	WarmUp(w replica.WarmUp)
	// SearchExpired runs a search concurrently, and then puts the event of [Searched].
	SearchExpired(s *expiry.Search)
	// Measure counts what databases hold for [core.Core.Measured].
	Measure(m *dbsize.Measure)
	// Audit computes a checksum for [core.Core.Audited].
	Audit(a *replica.Audit)
	// Stalled reports whether the log's disk has made no progress for longer than limit.
	Stalled(limit time.Duration) bool
}

// Locks allow several goroutines to use a reactor. Without them only one may.
type Locks struct{ Router, Watch Locker }

// Locker is [sync.Locker].
type Locker interface {
	Lock()
	Unlock()
}

type unlocked struct{}

func (unlocked) Lock()   {}
func (unlocked) Unlock() {}
