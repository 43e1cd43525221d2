package placement

import (
	"cmp"
	"fmt"

	"github.com/katakv/katakv"
)

// MapVersion is the version of the encoded form of [Map].
const MapVersion = 1

// Map is the cluster map. Nodes and Shards are sorted by id. It is immutable once published.
type Map struct {
	Version int              `json:"version"`
	Cluster katakv.ClusterID `json:"cluster,string"`
	// Continues is the cluster from whose surviving nodes this one was recovered, if any. Other nodes of that cluster
	// must stop.
	Continues katakv.ClusterID `json:"continues,string,omitempty"`
	Epoch     katakv.Epoch     `json:"epoch"`
	// FeatureLevel is a level that all nodes support. Check it before writing anything that older programs cannot read.
	FeatureLevel katakv.FeatureLevel `json:"featureLevel,omitempty"`

	Nodes    []Node   `json:"nodes"`
	Shards   []Shard  `json:"shards"` // Shards[0] is the meta shard
	Settings Settings `json:"settings"`
	// Affinity names the Sentinel master and the preferred node.
	Affinity Affinity `json:"affinity,omitzero"`
	// Growth is set if the cluster was created with one node, or has returned to one.
	Growth Growth `json:"growth,omitzero"`
	// Users are sorted by name. Unless one is called [katakv.DefaultUser], clients have all permissions without
	// authentication.
	Users []User `json:"users,omitempty"`
	// TokenKey signs the tokens that prove to one node which user has authenticated at another. It is also the cluster
	// key, by which members recognize each other. It is secret, and never changes once it is set.
	TokenKey []byte `json:"tokenKey,omitempty"`

	// The next ids to assign. Ids are never reused, so these only grow.
	NextNode    katakv.NodeID    `json:"nextNode"`
	NextShard   katakv.ShardID   `json:"nextShard"`
	NextReplica katakv.ReplicaID `json:"nextReplica"`
}

// Node is one process and its data directory.
type Node struct {
	ID     katakv.NodeID `json:"id"`
	Zone   string        `json:"zone,omitempty"`
	Weight int           `json:"weight"` // share of replicas relative to other nodes; at least 1
	State  NodeState     `json:"state,omitempty"`
	// Token is a random name that the node chose before it joined, so that a repeated request adds it only once. The
	// first nodes of a cluster have none.
	Token string `json:"token,omitempty"`
	// Addresses are where other nodes and clients reach this one ("host:port"). It may listen on other addresses.
	Addresses Addresses `json:"addresses"`
	// Sentinel is the advertised address of the Sentinel port, if any.
	Sentinel string `json:"sentinel,omitempty"`
	// FeatureLevel is the highest that the node's program supports, as reported at its last start.
	FeatureLevel katakv.FeatureLevel `json:"featureLevel,omitempty"`
}

// NodeState says whether a node should have replicas.
type NodeState string

// The states of a node.
const (
	NodeActive   NodeState = ""         // gets its share of the replicas
	NodeDraining NodeState = "draining" // works, but its replicas move to other nodes
	NodeDead     NodeState = "dead"     // counts as lost: its replicas are rebuilt on other nodes
)

// String returns the name of the state.
func (s NodeState) String() string { return cmp.Or(string(s), "active") }

// Addresses are a node's advertised addresses, one for each port.
type Addresses struct {
	Peer    string `json:"peer"`    // other nodes
	Cluster string `json:"cluster"` // Redis Cluster clients
	Plain   string `json:"plain"`   // every other Redis client
	HTTP    string `json:"http"`    // HTTP API, health
}

// PlainDatabase0 chooses what the plain port shows as database 0.
type PlainDatabase0 string

// The choices. An empty value means DatabaseSpread.
const (
	// DatabaseSpread is the same database 0 as on the cluster port, over HTTP and in the Go client. Its keys are spread
	// over all slots and shards.
	DatabaseSpread PlainDatabase0 = "spread"
	// DatabaseSingle is a database that only the plain port has. All its keys are in one slot, so that every command
	// works on any keys, as in a single Redis.
	DatabaseSingle PlainDatabase0 = "single"
)

// OrDefault returns d, or the default if d is empty.
func (d PlainDatabase0) OrDefault() PlainDatabase0 { return cmp.Or(d, DatabaseSpread) }

// StrongReads is the method by which strong reads are answered; see package liveness.
type StrongReads string

// The methods. An empty value means StrongReadsLease.
const (
	// StrongReadsLease lets a leader answer alone while it has a lease. It relies on clocks that run at nearly the same
	// rate.
	StrongReadsLease StrongReads = "lease"
	// StrongReadsIndex lets a leader ask a quorum each time. It needs no clock.
	StrongReadsIndex StrongReads = "read-index"
)

// OrDefault returns s, or the default if s is empty.
func (s StrongReads) OrDefault() StrongReads { return cmp.Or(s, StrongReadsLease) }

// MarshalText returns s.
func (s StrongReads) MarshalText() ([]byte, error) { return []byte(s), nil }

// UnmarshalText accepts the name of a method, or nothing.
func (s *StrongReads) UnmarshalText(text []byte) error {
	switch parsed := StrongReads(text); parsed {
	case "", StrongReadsLease, StrongReadsIndex:
		*s = parsed
		return nil
	default:
		return fmt.Errorf("strong reads by %q: choose %q or %q", text, StrongReadsLease, StrongReadsIndex)
	}
}

// Leases reports whether leaders answer strong reads under leases.
func (s *Settings) Leases() bool { return s.StrongReads != StrongReadsIndex }

// RequireLevel returns an error if the cluster has not reached the feature level that a feature, such as "users",
// needs.
func (m *Map) RequireLevel(feature string, level katakv.FeatureLevel) error {
	if m.FeatureLevel >= level {
		return nil
	}
	return fmt.Errorf("%s need feature level %d, but the cluster is at %d: upgrade all nodes, and check katakv "+
		"status", feature, level, m.FeatureLevel)
}
