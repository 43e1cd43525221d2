package wire

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// Versions of the protocol. A node supports all versions from OldestVersion to Version, and two nodes use the highest
// that both support, see [CommonVersion]. New fields at the end of a message need no new version: see the package
// comment.
const (
	Version       = 6
	OldestVersion = 6
)

// CommonVersion returns the protocol version that two nodes use with each other, from their Hellos; ok is false if
// there is none.
func CommonVersion(a, b *Hello) (version uint32, ok bool) {
	version = min(a.Version, b.Version)
	return version, version >= max(a.Oldest, b.Oldest)
}

// Magic opens every connection between nodes, in both directions, before the first frame. A client that uses HTTP, TLS
// or Redis on this port is recognized by its different first bytes.
const Magic = "KataPeer"

// Purpose is what a connection is for.
type Purpose uint8

// The purposes. Their numbers never change meaning.
const (
	// PurposePeer carries the messages of one class from one node to another, in one direction.
	PurposePeer Purpose = 0
	// PurposeAdmin carries requests and answers in turn. It needs no cluster.
	PurposeAdmin Purpose = 1
)

// Hello is the first frame in each direction. The side that opened the connection says who it is and which node it
// expects. The other side answers with its own identity, or sets Error and closes the connection.
type Hello struct {
	Version, Oldest uint32 // range of protocol versions that the sender supports
	Cluster         katakv.ClusterID
	From            katakv.NodeID // the sender; zero while it is in no cluster
	To              katakv.NodeID // the node that the sender expects the receiver to be
	Boot            katakv.BootID // number of this start of From
	Carries         Class         // class of the messages that follow; PurposePeer only
	Purpose         Purpose
	Error           string // answers only: why the connection is refused

	// Marks are those of From's last starts, the newest first, by which other nodes recognize an old copy of its data
	// directory (see datadir.Start). Empty from a version without marks and from a node that is in no cluster.
	Marks string
	// Outdated is set with Error if the receiver's data directory is an old copy: the receiver must stop.
	Outdated bool

	// FeatureLevel and Epoch are those of the sender's cluster map; zero: it has none. MaxFeatureLevel is the highest
	// level that the sender's program supports.
	FeatureLevel, MaxFeatureLevel katakv.FeatureLevel
	Epoch                         katakv.Epoch

	// Authenticates is set by a dialer that has a credential. The other side may then send a [Challenge] first.
	Authenticates bool
}

// Class returns ClassControl.
func (*Hello) Class() Class { return ClassControl }

// Challenge asks the side that has opened a connection for its [Login].
type Challenge struct {
	KeyID    string // identifies the sender's cluster key; empty: it has none
	Required bool   // a process without that key must log in as a user
}

// Class returns ClassControl.
func (*Challenge) Class() Class { return ClassControl }

// Login answers a [Challenge]. All fields are empty if the sender has nothing to offer.
type Login struct {
	// Member says that the sender has the same cluster key, which both sides now prove by a TLS handshake.
	Member         bool
	User, Password string
}

// Class returns ClassControl.
func (*Login) Class() Class { return ClassControl }

// NodeStatusRequest asks a node for its identity and state. It travels on admin connections.
type NodeStatusRequest struct{}

// Class returns ClassControl.
func (*NodeStatusRequest) Class() Class { return ClassControl }

// NodeStatus answers a NodeStatusRequest.
type NodeStatus struct {
	Cluster   katakv.ClusterID // zero while the node waits to be made part of a cluster
	Node      katakv.NodeID    // likewise
	Empty     bool             // nothing was ever stored in its data directory
	Active    bool             // it takes part in its cluster; false between the two steps of a bootstrap
	Zone      string
	Addresses placement.Addresses // as the node advertises itself
	Map       []byte              // its encoded cluster map, if it has one; shares memory with the frame
	Version   string              // of the program
	// FeatureLevel is the highest that the program supports.
	FeatureLevel katakv.FeatureLevel
	// Starting is a random name of the process until it has opened its data. Addresses are empty meanwhile.
	Starting string
	// Files is set if an empty node has files of Redis that it is to load, or is loading.
	Files bool
	// Snapshot is the cluster of which an empty node has a snapshot that it does not load, or zero.
	Snapshot katakv.ClusterID
	// Process is a random name of the process, which tells apart the nodes behind one host name.
	Process string
	// LastWrite is the time of the last write in the log, in milliseconds since 1970, or zero if there is none. It is
	// set only with Starting, by a node that can serve alone.
	LastWrite int64
}

// Class returns ClassControl.
func (*NodeStatus) Class() Class { return ClassControl }

// BootstrapRequest makes an empty node a member of a new cluster: Node in Map. It is sent twice. First each node stores
// its place. When all have done so, it is sent again with Activate set, and the nodes take part. Both steps can be
// repeated. With Node zero, the node only says whether it would accept the map.
type BootstrapRequest struct {
	Node     katakv.NodeID
	Map      []byte // an encoded placement.Map; shares memory with the frame
	Activate bool
}

// Class returns ClassControl.
func (*BootstrapRequest) Class() Class { return ClassControl }

// BootstrapReply answers a BootstrapRequest.
type BootstrapReply struct {
	Error string // why the node refused; empty when the map is durable on it
}

// Class returns ClassControl.
func (*BootstrapReply) Class() Class { return ClassControl }

// JoinRequest asks a member of a cluster to add the sender, whose data directory is empty. It can be repeated with the
// same token: the answer has the same node id. Without a token the sender is a member already, and asks only for the
// addresses of the others.
type JoinRequest struct {
	Token     string // random, and stored in the sender's data directory; empty: see above
	Zone      string
	Weight    uint32
	Addresses placement.Addresses // as the sender advertises itself
	// FeatureLevel is the highest that the sender's program supports.
	FeatureLevel katakv.FeatureLevel
}

// Class returns ClassControl.
func (*JoinRequest) Class() Class { return ClassControl }

// JoinReply answers a JoinRequest: the sender is Node in Map, unless Error is set. A member gets only a map, with the
// current addresses of the nodes. It must not replace its own map with that one.
type JoinReply struct {
	Node  katakv.NodeID
	Map   []byte // an encoded placement.Map; shares memory with the frame
	Error string // why the sender was not added, or not yet
	Again bool   // with Error: the reason is temporary, so ask again
}

// Class returns ClassControl.
func (*JoinReply) Class() Class { return ClassControl }

// AdminError answers an admin request that the node does not know or could not carry out.
type AdminError struct{ Error string }

// Class returns ClassControl.
func (*AdminError) Class() Class { return ClassControl }
