package node

import (
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
)

// fullMemory is how long a database counts as full after it has rejected a write. It spans several metric scrapes.
const fullMemory = time.Minute

// fullDatabases has, by the number that clients use, the monotonic time until which a database counts as full.
type fullDatabases [slot.Single]atomic.Int64

// note records the calls that were rejected with OOM.
func (f *fullDatabases) note(calls []router.Call) {
	for i := range calls {
		if err := calls[i].Reply.Err; err != nil && err.Code == katakv.CodeFull {
			f[calls[i].Operation.DB%slot.Single].Store(int64(clock.Monotonic() + fullMemory))
		}
	}
}

// bits returns the value for this node's gossip.
func (f *fullDatabases) bits() (bits uint64) {
	for db := range f {
		if f[db].Load() > int64(clock.Monotonic()) {
			bits |= 1 << db
		}
	}
	return bits
}

// FullDatabasesOf returns the databases that have recently rejected writes of a node's clients with OOM.
func (n *Node) FullDatabasesOf(id katakv.NodeID) (databases []int) {
	var bits uint64
	if id == n.Topology().Self {
		bits = n.fullDatabases.bits()
	} else if gossip := n.machine.LastGossip(id); gossip != nil {
		bits = gossip.FullDatabases
	}
	for db := range n.fullDatabases {
		if bits&(1<<db) != 0 {
			databases = append(databases, db)
		}
	}
	return databases
}
