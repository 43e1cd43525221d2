package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// States checks that a shard's state at an index is the same wherever it is seen: on different replicas and in the
// snapshots that they send. The zero value is ready to use.
type States struct {
	sums map[moment]sum
}

// moment is a shard's state after an index.
type moment struct {
	shard katakv.ShardID
	index katakv.Index
}

// sum is the checksum of a state, and the first replica that had it.
type sum struct {
	value   uint64
	replica katakv.ReplicaID
	where   string
}

// Compare returns an error if the checksum of m's state at an applied index differs from the first one at that index.
// where names the source of the checksum, for the message.
func (s *States) Compare(m Member, index katakv.Index, value uint64, where string) error {
	if s.sums == nil {
		s.sums = map[moment]sum{}
	}
	at := moment{m.Shard, index}
	first, known := s.sums[at]
	if !known {
		s.sums[at] = sum{value, m.Replica, where}
		return nil
	}
	if first.value != value {
		return fmt.Errorf("%v at applied index %d: checksum %016x (%s), but %016x of %v (%s)", m, index, value, where,
			first.value, Member{m.Shard, first.replica}, first.where)
	}
	return nil
}

// sum returns the known checksum of a shard at an index.
func (s *States) sum(shard katakv.ShardID, index katakv.Index) (uint64, bool) {
	first, known := s.sums[moment{shard, index}]
	return first.value, known
}
