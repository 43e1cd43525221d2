package placement

import (
	"fmt"
	"strings"
	"time"
)

// SplitShards splits several shards in one change. No shard may be named twice.
type SplitShards struct {
	Splits []SplitShard `json:"splits"`
}

// maxSplitsNamed bounds how many splits String names, to keep it readable.
const maxSplitsNamed = 8

// String says what the step does.
func (s *SplitShards) String() string {
	if len(s.Splits) == 0 {
		return "split nothing: no shard is so large or so busy that it would help"
	}
	var parts []string
	for i := range s.Splits[:min(len(s.Splits), maxSplitsNamed)] {
		parts = append(parts, fmt.Sprintf("%v at slot %d", s.Splits[i].Shard, s.Splits[i].At))
	}
	if more := len(s.Splits) - maxSplitsNamed; more > 0 {
		parts = append(parts, fmt.Sprintf("%d more", more))
	}
	return "split " + strings.Join(parts, ", ")
}

// apply returns the map with all splits applied, or an error if any of them fails.
func (s *SplitShards) apply(m *Map) (*Map, error) {
	next := m
	for i := range s.Splits {
		after, err := s.Splits[i].apply(next)
		if err != nil {
			return nil, fmt.Errorf("%v: %w", &s.Splits[i], err)
		}
		next = after
	}
	if next == m {
		return nil, ErrNoChange
	}
	return next, nil
}

// SplitPause is how long to wait after a split before the next: until then the measured usage still includes the time
// before it.
const SplitPause = 75 * time.Second
