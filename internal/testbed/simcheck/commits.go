package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Commits checks leader completeness and state machine safety (Raft, section 5.4). Once a replica considers an index
// committed, all replicas that ever consider it committed, or apply it, have the same log up to there. So has every
// later leader.
type Commits struct {
	logs   *Logs
	shards map[katakv.ShardID]*committed
}

// committed is what a shard has committed.
type committed struct {
	begin   katakv.Index
	entries []chainLink // by index from begin
	terms   []termCommit
}

// termCommit is the highest index that replicas considered committed while in a term, or an earlier one.
type termCommit struct {
	term katakv.Term
	upTo katakv.Index
}

// NewCommits returns a checker that uses the logs recorded in logs. logs must get every event first.
func NewCommits(logs *Logs) *Commits {
	return &Commits{logs: logs, shards: map[katakv.ShardID]*committed{}}
}

// Committed records that m, in a term, considers its log committed up to an index. The first replica to do so defines
// what is committed.
func (c *Commits) Committed(m Member, upTo katakv.Index, term katakv.Term) error {
	shard := c.shard(m.Shard)
	if err := c.agrees(m, shard, "committed", upTo); err != nil {
		return err
	}
	for next := shard.last() + 1; next <= upTo; next++ {
		entry, _ := c.logs.at(m, next)
		shard.entries = append(shard.entries, entry)
	}
	shard.recordCommit(term, upTo)
	return nil
}

// agrees checks that m's log reaches an index and agrees with what is committed up to there.
func (c *Commits) agrees(m Member, shard *committed, what string, upTo katakv.Index) error {
	if last := c.logs.Last(m).Index; upTo > last {
		return fmt.Errorf("%v %s index %d, but its log ends at index %d", m, what, upTo, last)
	}
	known := min(upTo, shard.last())
	if known < shard.begin {
		return nil // the index is part of the state that the shard was created with
	}
	if chain, ok := c.logs.Chain(m, known); !ok || chain != shard.entries[known-shard.begin].chain {
		return fmt.Errorf("%v %s index %d, but its log differs at or before index %d "+
			"from what the shard committed first",
			m, what, upTo, known)
	}
	return nil
}

// recordCommit records the highest committed index of a term. Calls come in no order of terms: a deposed leader may be
// the last to learn what it has committed.
func (s *committed) recordCommit(term katakv.Term, upTo katakv.Index) {
	for i := len(s.terms) - 1; i >= 0; i-- {
		if s.terms[i].term == term {
			s.terms[i].upTo = max(s.terms[i].upTo, upTo)
			return
		}
	}
	s.terms = append(s.terms, termCommit{term, upTo})
}

// Applied records that m applied the entry at an index.
func (c *Commits) Applied(m Member, index katakv.Index) error {
	shard := c.shard(m.Shard)
	if index > shard.last() {
		return fmt.Errorf("%v applied index %d, but its shard committed up to index %d only", m, index, shard.last())
	}
	return c.agrees(m, shard, "applied", index)
}

// Elected checks that a new leader's log has everything that replicas of its term or earlier terms considered
// committed. A replica that learns late of its election may lack entries of later terms.
func (c *Commits) Elected(m Member, term katakv.Term) error {
	shard := c.shard(m.Shard)
	for _, in := range shard.terms {
		if in.term > term {
			continue
		}
		if err := c.agrees(m, shard, fmt.Sprintf("leads in term %d, and in term %d the shard committed", term, in.term),
			in.upTo); err != nil {
			return err
		}
	}
	return nil
}

// Last returns the highest index that any replica of a shard considers committed.
func (c *Commits) Last(shard katakv.ShardID) katakv.Index { return c.shard(shard).last() }

// at returns the position of the committed entry at an index, or false if none is known there.
func (c *Commits) at(shard katakv.ShardID, index katakv.Index) (Position, bool) {
	s := c.shard(shard)
	if index < s.begin || index > s.last() {
		return Position{}, false
	}
	return Position{Index: index, Term: s.entries[index-s.begin].term}, true
}

func (c *Commits) shard(id katakv.ShardID) *committed {
	s := c.shards[id]
	if s == nil {
		begin := c.logs.shard(id).begin
		first := chainLink{term: begin.Term, chain: c.logs.shard(id).seen[begin].chain}
		s = &committed{begin: begin.Index, entries: []chainLink{first}}
		c.shards[id] = s
	}
	return s
}

func (s *committed) last() katakv.Index { return s.begin + katakv.Index(len(s.entries)) - 1 }
