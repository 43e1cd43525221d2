package replica

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// noGrants is used where no node gives lease grants.
type noPromises struct{}

// Given returns none.
func (noPromises) Given(katakv.ReplicaID) wire.Session { return wire.Session{} }

// Received returns none.
func (noPromises) Received() map[katakv.NodeID]Promise { return nil }

// Node returns zero.
func (noPromises) Node(katakv.ReplicaID) katakv.NodeID { return 0 }

// Suspects returns false.
func (noPromises) Suspects(katakv.ReplicaID) bool { return false }

// Quiet returns false.
func (noPromises) Quiet() bool { return false }
