package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Elections checks that a shard has at most one leader in each term (Raft, section 5.2). The zero value is ready to
// use.
type Elections struct {
	winners map[election]katakv.ReplicaID
}

// election is a term of a shard.
type election struct {
	shard katakv.ShardID
	term  katakv.Term
}

// Won records that m became leader in a term. It may be called again for the same replica.
func (e *Elections) Won(m Member, term katakv.Term) error {
	if e.winners == nil {
		e.winners = map[election]katakv.ReplicaID{}
	}
	key := election{m.Shard, term}
	winner, decided := e.winners[key]
	if decided && winner != m.Replica {
		return fmt.Errorf("%v became leader in term %d, which %v leads", m, term, Member{m.Shard, winner})
	}
	e.winners[key] = m.Replica
	return nil
}

// Claimed checks that m has won the term that it says it leads.
func (e *Elections) Claimed(m Member, term katakv.Term) error {
	if winner := e.Leader(m.Shard, term); winner != m.Replica {
		return fmt.Errorf("%v claims to lead term %d, which %v won", m, term, Member{m.Shard, winner})
	}
	return nil
}

// Leader returns the replica that won a term, 0 if none is known.
func (e *Elections) Leader(shard katakv.ShardID, term katakv.Term) katakv.ReplicaID {
	return e.winners[election{shard, term}]
}
