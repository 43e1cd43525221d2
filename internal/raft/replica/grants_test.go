package replica

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// noGrants is used where no node gives lease grants.
type noGrants struct{}

// Given returns none.
func (noGrants) Given(katakv.ReplicaID) wire.GrantSeries { return wire.GrantSeries{} }

// Received returns none.
func (noGrants) Received() map[katakv.NodeID]Grant { return nil }

// Node returns zero.
func (noGrants) Node(katakv.ReplicaID) katakv.NodeID { return 0 }

// Suspects returns false.
func (noGrants) Suspects(katakv.ReplicaID) bool { return false }

// OldGrantsMayHold returns false.
func (noGrants) OldGrantsMayHold() bool { return false }

func (noGrants) Busy(katakv.ReplicaID) bool { return false }
