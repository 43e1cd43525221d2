package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

// Logs keeps a copy of every replica's log and checks log matching (Raft, section 5.3): if two logs ever hold an entry
// of the same index and term, the entries are the same, and so is everything before them.
//
// A chain is the hash of an entry and all entries before it, so equal chains mean equal logs up to there. Logs keeps
// everything that was ever seen at a position for the whole run, even if no replica holds it any more. The zero value
// is ready to use.
type Logs struct {
	shards  map[katakv.ShardID]*shardLog
	members map[Member]*log
}

// shardLog is everything that was ever seen of a shard's log. It is a tree, because each position has one predecessor.
type shardLog struct {
	begin Position
	seen  map[Position]link
}

// link is what was seen at a position of a shard's log.
type link struct {
	chain    uint64
	previous katakv.Term      // term of the entry before
	finder   katakv.ReplicaID // the first replica that held it
}

// log is the log of one replica.
type log struct {
	base  Position
	links []chainLink // at base, then one for each entry after it
}

// chainLink is an entry of one replica's log: its term, and the hash up to it.
type chainLink struct {
	term  katakv.Term
	chain uint64
}

// Begin records the position at which a shard's log begins, for a shard that was created with a state.
func (l *Logs) Begin(shard katakv.ShardID, at Position) {
	s := l.shard(shard)
	s.begin = at
	s.seen[at] = link{chain: beginning(at)}
}

func beginning(at Position) uint64 { return check.Mix(uint64(at.Index), uint64(at.Term)) }

// Append checks entries that m adds to its log. They replace all entries from the index of the first one on, and must
// follow what m holds.
func (l *Logs) Append(m Member, entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	shard, mirror := l.shard(m.Shard), l.member(m)
	first := entries[0].Index
	if first <= mirror.base.Index || first > mirror.last()+1 {
		return fmt.Errorf("%v appends from index %d to a log of indexes %d to %d",
			m, first, mirror.base.Index+1, mirror.last())
	}
	mirror.links = mirror.links[:first-mirror.base.Index]
	previous := mirror.links[len(mirror.links)-1]
	for i := range entries {
		e := &entries[i]
		if e.Index != first+katakv.Index(i) || e.Term < previous.term {
			return fmt.Errorf("%v appends %v after index %d of term %d", m, e.Position, mirror.last(), previous.term)
		}
		next := chainLink{term: e.Term, chain: check.Mix(check.Mix(previous.chain, uint64(e.Term)), e.Hash)}
		if err := shard.record(m, e.Position, link{next.chain, previous.term, m.Replica}); err != nil {
			return err
		}
		mirror.links = append(mirror.links, next)
		previous = next
	}
	return nil
}

// Sent checks entries that m sends as the leader of a term. They must be what the shard's logs hold at their positions,
// if any log does: otherwise memory was changed while a message still used it. A leader that is deposed in the pass in
// which it was elected sends an entry that it never keeps itself.
func (l *Logs) Sent(m Member, term katakv.Term, after Position, entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	shard := l.shard(m.Shard)
	at, known := shard.seen[after]
	if !known {
		return fmt.Errorf("%v sends entries after %v, which no log of the shard ever held", m, after)
	}
	chain, previous := at.chain, after
	for i := range entries {
		e := &entries[i]
		if e.Index != previous.Index+1 || e.Term < previous.Term || e.Term > term {
			return fmt.Errorf("%v sends %v after %v in term %d", m, e.Position, previous, term)
		}
		chain = check.Mix(check.Mix(chain, uint64(e.Term)), e.Hash)
		if err := shard.record(m, e.Position, link{chain, previous.Term, m.Replica}); err != nil {
			return fmt.Errorf("to send: %w", err)
		}
		previous = e.Position
	}
	return nil
}

// record records what m holds at a position, or compares it with what was seen there before.
func (s *shardLog) record(m Member, at Position, is link) error {
	was, known := s.seen[at]
	if !known {
		s.seen[at] = is
		return nil
	}
	if was.chain != is.chain || was.previous != is.previous {
		return fmt.Errorf("%v holds another entry or other entries before it at %v than %v "+
			"(terms %d and %d at the index before)",
			m, at, Member{m.Shard, was.finder}, is.previous, was.previous)
	}
	return nil
}

// Restart sets m's log after a restart, or after the installation of a snapshot: the entries after base. It is a
// violation if no log ever held base.
func (l *Logs) Restart(m Member, base Position, entries []Entry) error {
	at, known := l.shard(m.Shard).seen[base]
	if !known {
		return fmt.Errorf("%v begins after %v, which no log of the shard ever held", m, base)
	}
	l.members[m] = &log{base: base, links: []chainLink{{term: base.Term, chain: at.chain}}}
	return l.Append(m, entries)
}

// Last returns the position of m's last entry, or its base if there is none.
func (l *Logs) Last(m Member) Position {
	mirror := l.member(m)
	return Position{Index: mirror.last(), Term: mirror.links[len(mirror.links)-1].term}
}

// Holds reports whether the entry at a position is in m's log, or was there before a snapshot replaced it.
func (l *Logs) Holds(m Member, at Position) bool {
	is, ok := l.at(m, at.Index)
	return ok && is.term == at.Term
}

// Chain returns the hash of m's log up to an index, including entries that a snapshot has replaced. It returns false
// beyond the end of m's log, and before the beginning of the shard's log.
func (l *Logs) Chain(m Member, index katakv.Index) (uint64, bool) {
	is, ok := l.at(m, index)
	return is.chain, ok
}

// at returns what m's log has, or had, at an index.
func (l *Logs) at(m Member, index katakv.Index) (chainLink, bool) {
	mirror, shard := l.member(m), l.shard(m.Shard)
	switch {
	case index > mirror.last():
		return chainLink{}, false
	case index >= mirror.base.Index:
		return mirror.links[index-mirror.base.Index], true
	case index < shard.begin.Index:
		return chainLink{}, false
	}
	at := mirror.base
	for at.Index > index {
		at = Position{Index: at.Index - 1, Term: shard.seen[at].previous}
	}
	return chainLink{term: at.Term, chain: shard.seen[at].chain}, true
}

func (g *log) last() katakv.Index { return g.base.Index + katakv.Index(len(g.links)) - 1 }

func (l *Logs) shard(id katakv.ShardID) *shardLog {
	s := l.shards[id]
	if s == nil {
		if l.shards == nil {
			l.shards, l.members = map[katakv.ShardID]*shardLog{}, map[Member]*log{}
		}
		s = &shardLog{seen: map[Position]link{{}: {chain: beginning(Position{})}}}
		l.shards[id] = s
	}
	return s
}

// member returns the copy of m's log, which is empty for a new replica.
func (l *Logs) member(m Member) *log {
	mirror := l.members[m]
	if mirror == nil {
		l.shard(m.Shard)
		mirror = &log{links: []chainLink{{chain: beginning(Position{})}}}
		l.members[m] = mirror
	}
	return mirror
}
