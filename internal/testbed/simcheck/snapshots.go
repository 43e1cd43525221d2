package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Snapshots checks that an installed snapshot equals the state that it was taken of, including what clients cannot see:
// expiries, remembered requests, the epoch. The zero value is ready to use.
type Snapshots struct {
	taken States
}

// Taken records the checksum of the state of which m took a snapshot.
func (s *Snapshots) Taken(m Member, index katakv.Index, value uint64) error {
	return s.taken.Compare(m, index, value, "snapshot taken")
}

// Installed checks the state that m has after it installed a snapshot.
func (s *Snapshots) Installed(m Member, index katakv.Index, value uint64) error {
	want, known := s.taken.sum(m.Shard, index)
	switch {
	case !known:
		return fmt.Errorf("%v installed a snapshot at index %d, which nobody took", m, index)
	case want != value:
		return fmt.Errorf("%v installed a snapshot at index %d: checksum %016x, but %016x was taken",
			m, index, value, want)
	}
	return nil
}
