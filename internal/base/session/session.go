package session

import (
	"slices"

	"github.com/katakv/katakv"
)

// MaxEntries bounds the shards that a session lists. It is more than a small cluster has, and small enough for a token
// to fit into an HTTP header.
const MaxEntries = 128

// Session is what a client has written and read. The zero value is an empty session.
type Session struct {
	// seen has the highest applied index of each shard, the last shard used first.
	seen []entry
	// dropped is set once a shard was dropped. Then a shard that is not listed may have been seen up to any index.
	dropped bool
	// epoch is that of the newest cluster map by which the session was served.
	epoch katakv.Epoch
}

type entry struct {
	shard katakv.ShardID
	index katakv.Index
}

// Seen returns the highest applied index of a shard that the session has written or read, or 0 for none. If known is
// false, it may have been any index.
func (s *Session) Seen(shard katakv.ShardID) (index katakv.Index, known bool) {
	if i := s.find(shard); i >= 0 {
		return s.seen[i].index, true
	}
	return 0, !s.dropped
}

// See records the shard and applied index at which a request of the session was served, so that later reads see nothing
// older. It keeps the shards in most-recently-used order, because a full session drops the least recently used one.
func (s *Session) See(a katakv.Served) {
	i := s.find(a.Shard)
	switch {
	case i == 0:
		s.seen[0].index = max(s.seen[0].index, a.Index)
	case i > 0:
		e := entry{a.Shard, max(s.seen[i].index, a.Index)}
		copy(s.seen[1:], s.seen[:i])
		s.seen[0] = e
	case s.dropped && a.Level != katakv.LevelStrong:
		// An unlisted shard may have been dropped with a higher index than a.Index, so it must stay unknown. Only a
		// reply at LevelStrong reflects everything that the session saw before, and may list the shard again.
	default:
		s.add(entry{a.Shard, a.Index})
	}
}

// SeeEpoch records the epoch of the cluster map by which the session was served.
func (s *Session) SeeEpoch(epoch katakv.Epoch) { s.epoch = max(s.epoch, epoch) }

// Epoch returns the epoch of the newest cluster map by which the session was served.
func (s *Session) Epoch() katakv.Epoch { return s.epoch }

func (s *Session) find(shard katakv.ShardID) int {
	for i := range s.seen {
		if s.seen[i].shard == shard {
			return i
		}
	}
	return -1
}

// add puts a shard at the front of the list. If the list is full, it drops the shard that was used longest ago.
func (s *Session) add(e entry) {
	if len(s.seen) == MaxEntries {
		s.seen = s.seen[:MaxEntries-1]
		s.dropped = true
	}
	s.seen = slices.Insert(s.seen, 0, e)
}

// Merge adds what another session has seen, for example one from a client's token, so that this session keeps the
// read-your-writes and monotonic-read guarantees of both. A shard gets the higher of the two indexes. If either session
// may have dropped the shard, its index becomes unknown.
func (s *Session) Merge(other *Session) {
	if other.dropped {
		// The other session may have seen more of the shards that only this one lists, so they are not known any more.
		s.seen = slices.DeleteFunc(s.seen, func(e entry) bool { return other.find(e.shard) < 0 })
	}
	// add inserts at the front, so iterating backward keeps the other session's most-recently-used order.
	for _, e := range slices.Backward(other.seen) {
		switch i := s.find(e.shard); {
		case i >= 0:
			s.seen[i].index = max(s.seen[i].index, e.index)
		case s.dropped: // this session may have seen more of that shard
		default:
			s.add(e)
		}
	}
	s.dropped = s.dropped || other.dropped
	s.SeeEpoch(other.epoch)
}
