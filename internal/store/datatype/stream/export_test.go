package stream

// LimitPassedBlocks sets maxPassedBlocks until the returned function is called.
func LimitPassedBlocks(n int) (restore func()) {
	before := maxPassedBlocks
	maxPassedBlocks = n
	return func() { maxPassedBlocks = before }
}
