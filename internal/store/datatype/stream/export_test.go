package stream

// LimitPassedBlocks sets maxPassedBlocks until the returned function is called.
func LimitPassedBlocks(n int) (restore func()) {
	before := maxPassedBlocks
	maxPassedBlocks = n
	return func() { maxPassedBlocks = before }
}

// GroupCount returns the number of groups.
func (s *Stream) GroupCount() int { return int(s.groups) }
