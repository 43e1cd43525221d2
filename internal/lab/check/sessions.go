package check

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
)

// Sessions checks the guarantees of sessions, for every read in a session at LevelSession or above:
//
//   - read your writes: it sees what the session wrote before, or something newer;
//   - monotonic reads: it sees nothing older than what the session saw before;
//   - writes follow reads: a write takes effect after everything that the session has seen.
//
// The indexes of writes determine what is older. The same must hold for the indexes that replies claim to reflect. An
// earlier operation of a session counts once it has returned. Terry et al., Session Guarantees for Weakly Consistent
// Replicated Data, 1994.
func Sessions(h History) error {
	byKey := versionsOf(h)
	bySession := map[int][]*Operation{}
	var order []int
	for i := range h {
		op := &h[i]
		if op.Session == 0 || op.Outcome != katakv.OutcomeApplied {
			continue
		}
		if bySession[op.Session] == nil {
			order = append(order, op.Session)
		}
		bySession[op.Session] = append(bySession[op.Session], op)
	}
	var found Findings
	for _, id := range order {
		checkSession(&found, bySession[id], byKey)
	}
	return found.Err()
}

// minimum is the lowest log index that a session's later reads must reflect, and the operation that requires it.
type minimum struct {
	index katakv.Index
	by    *Operation
}

func (f *minimum) raise(index katakv.Index, by *Operation) {
	if index > f.index {
		f.index, f.by = index, by
	}
}

// session is what one session has written and seen up to some moment.
type session struct {
	found  *Findings
	byKey  map[string]*versions
	shards map[katakv.ShardID]*minimum
	keys   map[string]*minimum
}

// checkSession checks read-your-writes, monotonic reads and writes-follow-reads for the operations of one client
// session. It visits them in the order of their calls. An earlier operation constrains a later one only if it returned
// before that was called, so the operations of one pipeline do not constrain each other.
func checkSession(found *Findings, ops []*Operation, byKey map[string]*versions) {
	s := session{found, byKey, map[katakv.ShardID]*minimum{}, map[string]*minimum{}}
	returned := slices.Clone(ops)
	slices.SortStableFunc(ops, func(a, b *Operation) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortStableFunc(returned, func(a, b *Operation) int { return cmp.Compare(a.Return, b.Return) })
	for _, op := range ops {
		for ; len(returned) > 0 && returned[0].Return <= op.Call; returned = returned[1:] {
			s.recordReturned(returned[0])
		}
		s.check(op)
	}
}

// recordReturned records what a session has written or seen by a completed operation. It raises the lowest log index
// that the session's later operations must reflect: for the shard, to the index of the reply, and for each key, to the
// index of the version that was read or written.
func (s *session) recordReturned(op *Operation) {
	s.shard(op.Served.Shard).raise(op.Served.Index, op)
	for _, l := range op.keyReads(s.byKey) {
		if seen, known := s.byKey[l.key].find(l); known {
			s.key(l.key).raise(seen.index, op)
		}
	}
	if !op.Kind.Writes() {
		return
	}
	for i, key := range op.Keys {
		if _, _, wrote := op.valueAfter(i); wrote {
			s.key(key).raise(op.Served.Index, op)
		}
	}
}

func (s *session) shard(id katakv.ShardID) *minimum {
	if s.shards[id] == nil {
		s.shards[id] = &minimum{}
	}
	return s.shards[id]
}

func (s *session) key(key string) *minimum {
	if s.keys[key] == nil {
		s.keys[key] = &minimum{}
	}
	return s.keys[key]
}

// check verifies the session guarantees for one operation. It must not be served at a lower log index than the session
// has already seen of its shard, and a write that changed something must have a higher one. The values that it read
// must not be older than those seen before. Operations at levels weaker than LevelSession, or without an index, are
// exempt.
func (s *session) check(op *Operation) {
	least := s.shard(op.Served.Shard)
	switch {
	case op.Served.Level > katakv.LevelSession || op.Served.Index == 0:
		return
	case op.Kind.Writes() && op.changed() && op.Served.Index <= least.index:
		s.found.Add("session %d: a write took effect at index %d, though %d had been seen: %v; before: %v",
			op.Session, op.Served.Index, least.index, op, least.by)
	case op.Served.Index < least.index:
		s.found.Add("session %d: answered at index %d, though %d had been seen: %v; before: %v",
			op.Session, op.Served.Index, least.index, op, least.by)
	}
	for _, l := range op.keyReads(s.byKey) {
		s.checkKeyRead(l)
	}
}

// checkKeyRead checks read-your-writes and monotonic reads for one key of a read. The value must not be an older
// version than the session has written or seen of that key. A missing key is legal only if a delete may have followed
// that version.
func (s *session) checkKeyRead(l keyRead) {
	least, v := s.key(l.key), s.byKey[l.key]
	if least.index == 0 {
		return
	}
	seen, known := v.find(l)
	switch {
	case known && seen.index < least.index:
		s.found.Add("session %d, key %q: saw what was written at index %d, "+
			"though it had seen or written %d: %v; before: %v",
			l.Session, l.key, seen.index, least.index, l.Operation, least.by)
	case !l.present && !v.mayBeAbsent(least.index, l):
		s.found.Add("session %d, key %q: absent, though it had seen or written index %d: %v; before: %v",
			l.Session, l.key, least.index, l.Operation, least.by)
	}
}
