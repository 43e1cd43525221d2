package core

import (
	"slices"

	"github.com/katakv/katakv"
)

// maxSlowTransfers is how many transfers a slow leader tries before it steps down. A transfer waits until the target
// has acknowledged the whole log, so it always times out in a busy shard whose round trips are long enough.
const maxSlowTransfers = 2

// slowTransfers counts the attempts to move a leader off a slow node within one term.
type slowTransfers struct {
	term  katakv.Term
	count int
}

// SetSlow sets whether the disk or network of a node, perhaps this one, is much slower than those of its peers. Such a
// node keeps replicating and voting, but gives up each shard that has a quorum without it.
func (c *Core) SetSlow(node katakv.NodeID, slow bool) {
	c.slow[node] = slow
}

func (c *Core) isFast(id katakv.ReplicaID) bool { return !c.slow[c.nodeOf[id]] }

// hasFastQuorum reports whether a shard has a quorum without any slow node. Voters that need a snapshot count: a slow
// leader may be the reason why they never catch up.
func (c *Core) hasFastQuorum(m *member) bool {
	voters, fast := m.Voters(), 0
	for _, id := range voters {
		if c.isFast(id) && !c.ineligible(c.nodeOf[id]) {
			fast++
		}
	}
	return 2*fast > len(voters)
}

// leaveSlowNode makes one attempt to move the leadership of a shard from this slow node to a fast one. After
// maxSlowTransfers transfers in one term have failed, the leader steps down instead and leaves the choice to an
// election.
func (c *Core) leaveSlowNode(m *member) {
	// A node whose disk is nearly full would hand the shard back.
	targets := slices.DeleteFunc(c.successors(m, m.ID()), func(id katakv.ReplicaID) bool {
		return !c.isFast(id) || !c.hasSpace(id)
	})
	if len(targets) == 0 {
		return
	}
	// So may one that is rebuilding search indexes.
	isReindexing := func(id katakv.ReplicaID) bool { return !c.isIndexed(c.nodeOf[id], m) }
	indexed := slices.DeleteFunc(slices.Clone(targets), isReindexing)
	if len(indexed) > 0 {
		targets = indexed
	}
	if term := m.Leadership().Term; m.slowTransfers.term != term {
		m.slowTransfers = slowTransfers{term: term}
	}
	if m.slowTransfers.count >= maxSlowTransfers {
		m.Handover.StepDown()
	} else if m.Handover.TransferAway(targets) {
		m.slowTransfers.count++
	}
}
