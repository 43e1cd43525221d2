package core

import (
	"slices"

	"github.com/katakv/katakv"
)

// Trouble is a leader's report of problems in its shard, for gossip and operators. If there are none, all fields but
// Shard are zero.
type Trouble struct {
	Shard katakv.ShardID
	// Lagging are the nodes whose voters lack log entries.
	Lagging []katakv.NodeID
	// LockedSince is when a transaction that has held its locks unusually long was first seen: see
	// [replica.Replica.LockedSince].
	LockedSince int64
}

// troubleReport is the last report for a shard.
type troubleReport struct {
	term        katakv.Term // zero: nothing was reported since this replica became leader
	lagging     []katakv.ReplicaID
	lockedSince int64
}

// any reports whether there is any trouble.
func (t *troubleReport) any() bool { return len(t.lagging) > 0 || t.lockedSince != 0 }

// reportTrouble adds a [Trouble] to the next effects if this replica leads, and its lagging voters or long-held
// transaction locks have changed since the last report. The first call in a term always reports, so that a report from
// an earlier term is replaced.
func (c *Core) reportTrouble(m *member) {
	known := m.Leadership()
	if !known.Leads {
		m.trouble = troubleReport{}
		return
	}
	before := m.trouble
	now := troubleReport{term: known.Term, lagging: m.Lagging(before.lagging), lockedSince: m.LockedSince()}
	if now.term == before.term && slices.Equal(now.lagging, before.lagging) && now.lockedSince == before.lockedSince {
		return
	}
	m.trouble = now
	t := Trouble{Shard: m.Shard(), LockedSince: now.lockedSince}
	for _, id := range now.lagging {
		if node := c.nodeOf[id]; node != 0 { // else the map has just removed the replica
			t.Lagging = append(t.Lagging, node)
		}
	}
	c.troubles = append(c.troubles, t)
}
