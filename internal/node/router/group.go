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
	// memory has the slices that the splitter has filled, for reuse. It is empty if another group may refer to them.
	memory groupMemory

	origin   katakv.NodeID // the peer that forwarded it
	originID uint64        // the id that the peer gave the forward

	state  groupState
	ids    idSource
	wait   waitState
	writes bool
	// doubtful is set once the group is sent again after an attempt of unknown outcome. From then on no error may say
	// that nothing was changed.
	doubtful   bool
	leaderBusy bool // the leader has too much to do and wants these reads to be sent again
	timing

	served     katakv.Served
	staleAt    time.Duration // from when a disconnect of the client drops its writes
	retryAt    time.Duration // in state waiting: when it is sent again
	tried      katakv.NodeID // the node to which it was last sent
	hops       int           // how often a leader has refused it; see maxHops
	early      int           // how often a leader has ended the wait too early
	forward    uint64        // the id of the forward, in state forwarded
	load       *load         // that of the node that has the group; nil: none has
	replyBytes int           // the size of the replies to operations that were sent before these: see restOf
	// tailRead is the client's XREAD with the id $; nil for other commands. See learnLastIDs.
	tailRead *command.Operation
}

// groupState says where a group is. It alternates between waiting and the next two states until it is answered.
type groupState uint8

const (
	waiting   groupState = iota // for a leader, or for its next try
	submitted                   // to the local core
	forwarded                   // to a peer
	answered
	reusable // answered, and only deadlines.active refers to it
)

// idSource says who gave request ids to the operations of a group. With ids, a group may be sent again although it may
// have been executed.
type idSource uint8

const (
	clientIDs idSource = iota // the client, which may have sent the operations before
	noIDs                     // some operation has none. Reads never do: a repeated read could see later writes
	routerIDs                 // the router, when it forwarded the group; the client does not know them
)

// waitState is the state of a blocking command, such as BLPOP.
type waitState uint8

const (
	nonBlocking waitState = iota
	blocked               // it waits for elements until waitsUntil
	unblocked             // the leader was asked to end the wait, so any answer is final
)

func (g *group) ended() bool { return g.state >= answered }
func (g *group) waits() bool { return g.wait != nonBlocking }

// wasOnlySubmitted reports whether a client's write went straight to a local core. After its completion no queue,
// forward, wait or transaction has it.
func (g *group) wasOnlySubmitted() bool {
	return g.writes && !g.waits() && g.batch.request == nil && g.batch.Journey == nil && g.hops == 0 &&
		g.retryAt == 0 && g.forward == 0
}

// groupMemory holds the operations of a group, and their fragments.
type groupMemory struct {
	fragments  []fragment
	operations []command.Operation
}

// spareGroups are empty groups for reuse. A new group would be half of the memory that a small write allocates.
type spareGroups []*group

// maxSpareGroups is enough for the writes of a few log entries.
const maxSpareGroups = 256

// maxSpareOperations is the largest capacity that a spare group keeps, so that they all take a few megabytes at most.
const maxSpareOperations = 128

// take returns an empty group from the free list, or allocates one if the list is empty.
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
	if g.state == reusable && len(*s) < maxSpareGroups {
		m := g.memory
		if *g = (group{}); cap(m.operations) <= maxSpareOperations {
			clear(m.fragments)
			clear(m.operations)
			g.memory = groupMemory{m.fragments[:0], m.operations[:0]}
		}
		*s = append(*s, g)
	}
}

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
	if g.batch == nil && (g.waits() || g.request.Searches()) {
		delete(r.waiting, origin{g.origin, g.originID})
	}
	r.admission.loads.end(g, true)
	g.batch, g.fragments = nil, nil
	r.deadlines.end(g)
}
