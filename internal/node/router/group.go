package router

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// group is the operations of one batch, or of one forward from a peer, that concern one shard. A leader accepts or
// refuses a group as a whole.
type group struct {
	request   replica.Request // Caller is the group itself
	fragments []fragment      // parallel to request.Operations; nil for a peer's forward
	batch     *Batch          // nil for a peer's forward
	epoch     katakv.Epoch    // of the map by which the operations were assigned to the shard
	// first is memory for a single operation, which most groups have.
	first struct {
		fragment  [1]fragment
		operation [1]command.Operation
		submit    [1]*replica.Request // for [Effects.Submit]
	}

	origin   katakv.NodeID // the peer that forwarded it
	originID uint64        // the id that the peer gave the forward

	writes bool
	// unrepeatable is set unless all operations have a request id. With ids, a group may be sent again although it may
	// have been executed. Reads have none: a repeated read could see later writes.
	unrepeatable bool
	// identified is set once the router has given the operations request ids of its own, which the client does not
	// know. Then the group may be sent again as well.
	identified bool
	// doubtful is set once the group is sent again after an attempt of unknown outcome. From then on no error may say
	// that nothing was changed.
	doubtful   bool
	anyReplica bool // any replica may answer; cleared when one has refused
	served     katakv.Served
	deadline   time.Duration // when the group is answered at the latest
	sendBy     time.Duration // when it fails if no leader has accepted it
	extended   int           // how often the deadline was extended
	overtime   time.Duration // how far the deadline was moved because of large work
	retryAt    time.Duration // in state waiting: when it is sent again
	tried      katakv.NodeID // the node to which it was last sent
	hops       int           // how often a leader has refused it; see maxHops
	leaderBusy bool          // the leader has too much to do and wants these reads to be sent again
	readsAnew  bool          // the node that ran its long read was lost: the next one needs extra time, too
	state      groupState
	forward    uint64 // the id of the forward, in state forwarded
	load       *load  // that of the node that has the group; nil: none has
	replyBytes int    // the size of the replies to operations that were sent before these: see restOf

	// waits is set for a blocking command, such as BLPOP, which waits for elements until waitsUntil. named is set if
	// the client gave it a request id, and so may have sent it before.
	waits, named bool
	waitsUntil   time.Duration
	// unblocked is set once the leader was asked to end the wait. Any answer after that is final.
	unblocked bool
	early     int // how often a leader has ended the wait too early
	// pendingRead is the client's XREAD with the id $, while the group queries the streams' last ids: see learnLastIDs.
	pendingRead *command.Operation
	// began is set once those ids are known. From then on the client is blocked.
	began bool
	// reusable is set once only deadlines.active refers to the group.
	reusable bool
}

// wasOnlySubmitted reports whether a client's write went straight to a local core. After its completion no queue,
// forward, wait or transaction has it.
func (g *group) wasOnlySubmitted() bool {
	return g.writes && !g.waits && g.batch.request == nil && g.batch.Journey == nil && g.hops == 0 &&
		g.retryAt == 0 && g.forward == 0
}

// spareGroups are zeroed groups for reuse. A new group would be half of the memory that a small write allocates.
type spareGroups []*group

// maxSpareGroups is enough for the writes of a few log entries.
const maxSpareGroups = 256

// take returns a zeroed group from the free list, or allocates one if the list is empty.
func (s *spareGroups) take() *group {
	last := len(*s) - 1
	if last < 0 {
		return new(group)
	}
	g := (*s)[last]
	*s = (*s)[:last]
	return g
}

// put takes an answered group that has left deadlines.active.
func (s *spareGroups) put(g *group) {
	if g.reusable && len(*s) < maxSpareGroups {
		*g = group{}
		*s = append(*s, g)
	}
}

type groupState uint8

const (
	waiting   groupState = iota // for a leader, or for its next try
	submitted                   // to the local core
	forwarded                   // to a peer
	answered
)

// fragment says to which call an operation of a group belongs, and which of the call's keys it has.
type fragment struct {
	call int
	keys []int // nil: all of them
	// settled is the version that the shard was known to have reached before the call was sent. It is set for reads
	// that are validated: see views.go.
	settled command.Version
}

// endGroup marks a request to a shard (a group) as answered, so that later answers to it are ignored, and updates the
// counts of requests in flight. The group stays in the list of deadlines for a while, so it drops its references to the
// batch.
func (r *Router) endGroup(g *group) {
	g.state = answered
	if g.batch == nil && (g.waits || g.request.Searches()) {
		delete(r.waiting, origin{g.origin, g.originID})
	}
	r.admission.loads.end(g, true)
	g.batch, g.fragments = nil, nil
	r.deadlines.live--
}
