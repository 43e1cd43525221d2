package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Routes checks that a node that knows the winner of a term never takes another node for the leader in that term,
// whatever old messages say. It may forget the winner. The zero value is ready to use.
type Routes struct {
	known map[route]known
}

// route is a shard as a node knows it.
type route struct {
	at    katakv.NodeID
	shard katakv.ShardID
}

// known is the leader that a node knows, and its term.
type known struct {
	term   katakv.Term
	leader katakv.NodeID
}

// Knows records which node another one takes for a shard's leader in a term, 0 for none. winner is the node that won
// the term.
func (r *Routes) Knows(at katakv.NodeID, shard katakv.ShardID, term katakv.Term, leader, winner katakv.NodeID) error {
	if r.known == nil {
		r.known = map[route]known{}
	}
	key := route{at, shard}
	last := r.known[key]
	r.known[key] = known{term, leader}
	if last == (known{term, winner}) && winner != 0 && leader != 0 && leader != winner {
		return fmt.Errorf("%v takes %v for the leader of %v in term %d, though it knew that %v won it",
			at, leader, shard, term, winner)
	}
	return nil
}

// Restarted records that a node has forgotten all leaders.
func (r *Routes) Restarted(at katakv.NodeID) {
	for key := range r.known {
		if key.at == at {
			delete(r.known, key)
		}
	}
}
