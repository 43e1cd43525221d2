package katakv

import "fmt"

// NodeID identifies one node: a process and its data directory. Zero is no node. Never reused.
type NodeID uint64

// ShardID identifies a shard: a set of slots served by one Raft group. Never reused. [MetaShard] holds the cluster map.
type ShardID uint64

// ReplicaID identifies one replica of one shard; it is also its Raft id. Zero is no replica. Never reused: a node that
// has lost its disk must not return as a voter that has forgotten its vote.
type ReplicaID uint64

// Term is a Raft election number.
type Term uint64

// Index is a position in one shard's log.
type Index uint64

// Epoch is the version of the cluster map; every change of the map increments it.
type Epoch uint64

// Slot is CRC16(key or its hash tag) mod [SlotCount], as in Redis Cluster.
type Slot uint16

// ClusterID identifies a cluster. Nodes of different clusters refuse each other's connections.
type ClusterID uint64

// TimelineID identifies the part of a shard's log that one leader wrote. It is random, so it does not repeat after a
// rollback to a disk snapshot, as terms and indexes do. Zero stands for the log before the first timeline.
type TimelineID uint64

// BootID counts the starts of one node's data directory.
type BootID uint64

// Numbers returns where the numbers of this start begin, for messages and others that must differ from those before a
// restart. There are 2^40 for each start.
func (id BootID) Numbers() uint64 { return uint64(id) << 40 }

// DefaultUser is the user of clients that have not signed in as another one.
const DefaultUser = "default"

// MetaShard is the shard whose state is the cluster map. It owns no slots.
const MetaShard ShardID = 0

// String returns "n7".
func (id NodeID) String() string { return fmt.Sprintf("n%d", uint64(id)) }

// String returns "s7", which commands such as "katakv split" read.
func (id ShardID) String() string { return fmt.Sprintf("s%d", uint64(id)) }

// String returns "r7".
func (id ReplicaID) String() string { return fmt.Sprintf("r%d", uint64(id)) }

// String returns 16 hexadecimal digits.
func (id ClusterID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// String returns 16 hexadecimal digits.
func (id TimelineID) String() string { return fmt.Sprintf("%016x", uint64(id)) }
