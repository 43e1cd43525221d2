package journey

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
)

// Kind is the kind of a step. Nodes send kinds to each other, so their numbers never change meaning.
type Kind uint8

// Steps of a router. The comments continue the names.
const (
	Received  Kind = 1 + iota // from the client, or from Peer, which forwards it
	Routed                    // to Shard, which Peer leads as far as is known
	Waiting                   // for a leader, or for a retry
	Forwarded                 // to Peer
	Heard                     // Peer's answer to the forwarded request has arrived
	Queued                    // for the core of this node
	Refused                   // by Peer, with Code: a retry may follow
	Expired                   // no answer in time
	Answered                  // to the client, or to Peer
)

// Steps of the router that coordinates a transaction over several slots.
const (
	ParticipantLogged   Kind = Answered + 1 + iota // as the entry Index of Shard: the keys are locked
	ParticipantRecalled                            // an earlier attempt was committed
	ParticipantConflict                            // another transaction has locked a key, and goes first
	ParticipantChanged                             // a watched key has another revision
	ParticipantRefused                             // the transaction was already aborted
	Committed                                      // the transaction
)

// Steps of a replica.
const (
	Taken       Kind = 32 + iota // up by the core, in a pass that found it queued
	Proposed                     // as the entry Index of Term, and handed to the log
	Sent                         // the entry, to Peer
	Durable                      // on Peer's disk, timed when the leader learns of it
	Quorum                       // a majority has the entry Index on disk: it is committed
	Applied                      // the entry Index, to the state
	QuorumAsked                  // by a leader, to confirm its leadership
	LeaderAsked                  // by a follower, of Peer, for the read index
	Confirmed                    // by a quorum: this replica leads, and the shard is at Index
	Leased                       // like Confirmed, but by the lease, without any message
	Told                         // by the leader: the read index is Index
	Behind                       // waits until Index is applied here
	Read                         // from the state, with Index applied
	TooSlow                      // this replica passes the read on to the leader
	lastOfReplica
)

// kinds has, by kind, the name for programs, which never changes, and the text for people.
var kinds = [lastOfReplica]struct {
	name string
	text func(s *Step) string
}{
	Received:            {"received", (*Step).received},
	Routed:              {"routed", (*Step).routed},
	Waiting:             {"waiting", plain("waits for a leader or a retry")},
	Forwarded:           {"forwarded", withPeer("forwarded to %v")},
	Heard:               {"heard", withPeer("has the answer of %v")},
	Queued:              {"queued", plain("queued for the core")},
	Refused:             {"refused", (*Step).refused},
	Expired:             {"expired", plain("no answer in time")},
	Answered:            {"answered", plain("answered")},
	ParticipantLogged:   {"part-logged", withIndex("the shard has logged its part as entry %d: its keys are locked")},
	ParticipantRecalled: {"part-recalled", plain("the shard remembers an earlier attempt")},
	ParticipantConflict: {"part-conflict", plain("another transaction has a key, and goes first")},
	ParticipantChanged:  {"part-changed", plain("a watched key has changed")},
	ParticipantRefused:  {"part-refused", plain("too late, the transaction was aborted")},
	Committed:           {"committed", plain("committed")},
	Taken:               {"taken", plain("taken up by the core")},
	Proposed: {
		"proposed",
		func(s *Step) string { return fmt.Sprintf("proposed as entry %d of term %d", s.Index, s.Term) },
	},
	Sent:        {"sent", withPeer("sent to %v")},
	Durable:     {"durable", (*Step).durable},
	Quorum:      {"quorum", withIndex("quorum: entry %d is committed")},
	Applied:     {"applied", withIndex("entry %d applied")},
	QuorumAsked: {"quorum-asked", plain("asks a quorum whether it still leads")},
	LeaderAsked: {"leader-asked", withPeer("asks the leader, %v, for the read index")},
	Confirmed:   {"confirmed", withIndex("leadership confirmed by a quorum; read index %d")},
	Leased:      {"leased", withIndex("leadership confirmed by its lease; read index %d")},
	Told:        {"told", withIndex("the leader returned read index %d")},
	Behind:      {"behind", withIndex("waits until entry %d is applied here")},
	Read:        {"read", withIndex("read from the state at %d")},
	TooSlow:     {"too-slow", plain("cannot answer in time: falls back to the leader")},
}

// Valid reports whether this version knows the kind.
func (k Kind) Valid() bool { return k < lastOfReplica && kinds[k].name != "" }

// String returns the kind's name, such as "quorum".
func (k Kind) String() string {
	if k.Valid() {
		return kinds[k].name
	}
	return fmt.Sprintf("kind-%d", uint8(k))
}

// ParseKind returns the kind with that name, or zero for a name that this version does not know.
func ParseKind(name string) Kind {
	for k := range kinds {
		if kinds[k].name == name && name != "" {
			return Kind(k)
		}
	}
	return 0
}

// Role is the role in which a node performed a step.
type Role uint8

// The roles. Their numbers never change meaning.
const (
	Router Role = iota
	Leader
	Follower
	roleCount
)

var roleNames = [roleCount]string{"router", "leader", "follower"}

// Valid reports whether this version knows the role.
func (r Role) Valid() bool { return r < roleCount }

// String returns "router", "leader" or "follower".
func (r Role) String() string {
	if r.Valid() {
		return roleNames[r]
	}
	return fmt.Sprintf("role-%d", uint8(r))
}

// ParseRole returns the role with that name, or Router for a name that this version does not know.
func ParseRole(name string) Role {
	for r := range roleNames {
		if roleNames[r] == name {
			return Role(r)
		}
	}
	return Router
}

// Step is one thing that happened to a request. Fields that do not apply to its kind are zero.
type Step struct {
	Kind Kind
	Role Role
	// At is the time since the request was received. In a Leg and a Report it is the time since these began.
	At time.Duration
	// Margin is how much At may be wrong in either direction. It is zero if the node that the client asked has measured
	// At.
	Margin time.Duration
	Node   katakv.NodeID  // the node that did it
	Shard  katakv.ShardID // zero if the step concerns the whole request
	Peer   katakv.NodeID  // the other node, if two took part
	// Replica stands for Peer until the leg is joined, since replicas do not know node ids.
	Replica katakv.ReplicaID
	Term    katakv.Term
	Index   katakv.Index
	Code    katakv.Code
}

// Text describes the step for people, without the node that did it.
func (s *Step) Text() string {
	if s.Kind.Valid() {
		return kinds[s.Kind].text(s)
	}
	return s.Kind.String()
}

func plain(text string) func(*Step) string { return func(*Step) string { return text } }

func withPeer(format string) func(*Step) string {
	return func(s *Step) string { return fmt.Sprintf(format, s.Peer) }
}

func withIndex(format string) func(*Step) string {
	return func(s *Step) string { return fmt.Sprintf(format, s.Index) }
}

func (s *Step) received() string {
	if s.Peer == 0 {
		return "received from the client"
	}
	return "received the forward"
}

func (s *Step) routed() string {
	if s.Peer == 0 {
		return fmt.Sprintf("shard %v, leader unknown", s.Shard)
	}
	return fmt.Sprintf("shard %v, led by %v", s.Shard, s.Peer)
}

func (s *Step) refused() string {
	if s.Code == katakv.CodeUnknown {
		return fmt.Sprintf("no reply from %v: connection or leadership lost", s.Peer)
	}
	return fmt.Sprintf("refused by %v: %v", s.Peer, s.Code)
}

func (s *Step) durable() string {
	if s.Peer == s.Node {
		return "on its own disk"
	}
	return fmt.Sprintf("on the disk of %v", s.Peer)
}
